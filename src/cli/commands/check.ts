import type { Command } from "commander";
import { addConditionArguments, find, findingJson, type Condition } from "../requests/condition.ts";
import { contextOf } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";

export function define(command: Command): void {
  addConditionArguments(command).action(async (condition: Condition, member: string | undefined) => {
    const { connection, printDone } = contextOf(command);
    const finding = await find(connection, condition, member);
    const { isMet, words } = finding;
    if (!isMet) throw new CommandFailure(exitCodes.failed, words);
    printDone(words, findingJson(finding));
  });
}
