import { timeInWords } from "../../base/lib/in-words.ts";
import { Option, type Command } from "commander";
import { setTimeout as sleep } from "node:timers/promises";
import { duration } from "../arguments.ts";
import { conditionArgument, find, type Condition } from "../condition.ts";
import { contextOf } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";

const pollMs = 100;

export function define(command: Command): void {
  command
    .addArgument(conditionArgument())
    .addOption(new Option("--for <time>", "how long to wait").argParser(duration).default(60_000, "60s"))
    .action(async (condition: Condition, options: { readonly for: number }) => {
      const { connection, printDone } = contextOf(command);
      const deadline = performance.now() + options.for;
      for (;;) {
        const { holds, words } = await find(connection, condition);
        if (holds) return printDone(words, { ok: true });
        if (performance.now() >= deadline) {
          const what = condition === "ready" ? "Not ready" : "No leader";
          throw new CommandFailure(
            exitCodes.unavailable,
            `${what} after ${timeInWords(options.for)}. ${words}`,
          );
        }
        await sleep(pollMs);
      }
    });
}
