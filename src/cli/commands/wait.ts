import { counted, timeInWords } from "../../base/lib/in-words.ts";
import type { Command } from "commander";
import { setTimeout as sleep } from "node:timers/promises";
import { duration, numberBetween } from "../arguments.ts";
import {
  addConditionArguments,
  conditions,
  find,
  findingJson,
  type Condition,
  type Finding,
} from "../requests/condition.ts";
import { contextOf } from "../context.ts";
import { CommandFailure, exitCodes, usageFailure } from "../exit-codes.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { writeName } from "../../base/lib/written-names.ts";
import { Api } from "../requests/api.ts";
import { instancesOf } from "../requests/registry.ts";
import { refuseTyped } from "../unused-options.ts";

interface Options {
  readonly for?: number;
  readonly count?: number;
  readonly release?: string;
}

const pollMs = 100;
const waitMsDefault = 60_000;
/** The last attempt, too, must leave a member the time to respond. */
const attemptMsMin = 500;

export function define(command: Command): void {
  addConditionArguments(command, { hasUp: true })
    .option("--for <time>", "how long to wait (default: --timeout if it is given, otherwise 60s)", duration)
    .option("--count <n>", "for up: at least this many instances (default: 1)", numberBetween(1, 1_000_000))
    .option("--version, --release <version>", "for up: only instances of this version count")
    .action(async (condition: Condition | "up", name: string | undefined, options: Options) => {
      if (condition !== "up") refuseTyped(command, ["namespace", "count", "release"], `on wait ${condition}`);
      const { connection, namespace, printDone } = contextOf(command);
      // ROLLCALL_TIMEOUT does not count: it is set for other commands.
      const isTimeoutTyped = command.getOptionValueSourceWithGlobals("timeout") === "cli";
      const waitMs = options.for ?? (isTimeoutTyped ? connection.timeoutMs : waitMsDefault);
      const deadline = performance.now() + waitMs;
      for (;;) {
        // A member that hangs must not prolong the wait.
        const leftMs = Math.max(attemptMsMin, Math.ceil(deadline - performance.now()));
        const timeoutMs = Math.min(connection.timeoutMs, leftMs);
        const attempt = { ...connection, timeoutMs };
        const finding = await (condition === "up"
          ? findUp(new Api(attempt), namespace, name, options)
          : find(attempt, condition, name));
        const { isMet, isFinal, words } = finding;
        if (isMet) return printDone(words, findingJson(finding));
        if (isFinal === true) throw new CommandFailure(exitCodes.unavailable, words);
        if (performance.now() >= deadline) {
          const what = condition === "up" ? "Too few instances" : conditions[condition];
          throw new CommandFailure(exitCodes.unavailable, `${what} after ${timeInWords(waitMs)}. ${words}`);
        }
        await sleep(pollMs);
      }
    });
}

/** A suspect instance is still listed as up, but its process may have died. */
async function findUp(
  api: Api,
  namespace: string,
  service: string | undefined,
  { count = 1, release: version }: Options,
): Promise<Finding> {
  if (service === undefined) throw usageFailure(`Name the service, as in: ${rollcall} wait up orders`);
  try {
    const { instances } = await instancesOf(api, namespace, service, {
      status: "up",
      version,
      consistency: "linearizable",
    });
    const up = instances.filter(({ suspect }) => suspect !== true).length;
    const which = version === undefined ? "" : ` of version ${version}`;
    return {
      isMet: up >= count,
      words: `${writeName(service)} has ${counted(up, "instance")}${which} up, and needs ${count}.`,
    };
  } catch (error) {
    if (!(error instanceof CommandFailure) || error.exitCode !== exitCodes.unavailable) throw error;
    return { isMet: false, words: error.message };
  }
}
