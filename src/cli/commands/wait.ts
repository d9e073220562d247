import { timeInWords } from "../../base/lib/in-words.ts";
import type { Command } from "commander";
import { setTimeout as sleep } from "node:timers/promises";
import { duration } from "../arguments.ts";
import {
  addConditionArguments,
  conditions,
  find,
  findingJson,
  type Condition,
} from "../requests/condition.ts";
import { contextOf } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";

const pollMs = 100;
const waitMsDefault = 60_000;
/** The last attempt, too, must leave a member the time to respond. */
const attemptMsMin = 500;

export function define(command: Command): void {
  addConditionArguments(command)
    .option("--for <time>", "how long to wait (default: --timeout if it is given, otherwise 60s)", duration)
    .action(async (condition: Condition, member: string | undefined, options: { readonly for?: number }) => {
      const { connection, printDone } = contextOf(command);
      // ROLLCALL_TIMEOUT does not count: it is set for other commands.
      const isTimeoutTyped = command.getOptionValueSourceWithGlobals("timeout") === "cli";
      const waitMs = options.for ?? (isTimeoutTyped ? connection.timeoutMs : waitMsDefault);
      const deadline = performance.now() + waitMs;
      for (;;) {
        // A member that hangs must not prolong the wait.
        const leftMs = Math.max(attemptMsMin, Math.ceil(deadline - performance.now()));
        const timeoutMs = Math.min(connection.timeoutMs, leftMs);
        const finding = await find({ ...connection, timeoutMs }, condition, member);
        const { isMet, isFinal, words } = finding;
        if (isMet) return printDone(words, findingJson(finding));
        if (isFinal === true) throw new CommandFailure(exitCodes.unavailable, words);
        if (performance.now() >= deadline) {
          const what = conditions[condition];
          throw new CommandFailure(exitCodes.unavailable, `${what} after ${timeInWords(waitMs)}. ${words}`);
        }
        await sleep(pollMs);
      }
    });
}
