import type { Command } from "commander";
import { addConditionArguments, find, type Condition } from "../condition.ts";
import { contextOf } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";

export function define(command: Command): void {
  addConditionArguments(command).action(async (condition: Condition, member: string | undefined) => {
    const { connection, printDone } = contextOf(command);
    const { isMet, words } = await find(connection, condition, member);
    if (!isMet) throw new CommandFailure(exitCodes.failed, words);
    printDone(words, { ok: true });
  });
}
