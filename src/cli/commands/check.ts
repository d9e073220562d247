import type { Command } from "commander";
import { conditionArgument, find, type Condition } from "../condition.ts";
import { contextOf } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";

export function define(command: Command): void {
  command.addArgument(conditionArgument()).action(async (condition: Condition) => {
    const { connection, printDone } = contextOf(command);
    const { isMet, words } = await find(connection, condition);
    if (!isMet) throw new CommandFailure(exitCodes.failed, words);
    printDone(words, { ok: true });
  });
}
