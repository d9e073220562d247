import type { Json, SettingsJson } from "../../api/types.ts";
import { servicePath } from "../../client/cluster/paths.ts";
import type { CheckDeclaration } from "../../client/types.ts";
import { timeInWords } from "../../base/lib/in-words.ts";
import { Option, type Command } from "commander";
import { readName } from "../../base/lib/written-names.ts";
import { duration, wholeNumber } from "../arguments.ts";
import { addCheckOptions, checksOf, writeCheck, type CheckOptions } from "../instances/check-options.ts";
import { contextOf } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { mustKnowService } from "../requests/registry.ts";

interface Options extends CheckOptions {
  readonly clearCheck?: true;
  readonly minInstances?: number;
  readonly maxExpired?: number;
  readonly window?: number;
  readonly hold?: number;
  readonly create?: true;
}

export function define(command: Command): void {
  command
    .argument("<service>", "", readName)
    .option("--min-instances <n>", "protects the service if it has at least this many instances", wholeNumber)
    .option(
      "--max-expired <percent>",
      "the share that may expire within the window; 100 turns protection off",
      wholeNumber,
    )
    .option("--window <time>", "the length of the window", duration)
    .option("--hold <time>", "how long protection keeps an overdue instance", duration)
    .option("--create", "also for a service that does not exist yet");
  addCheckOptions(command, "a health check for every instance of the service")
    .addOption(new Option("--clear-check", "removes that check").conflicts("check"))
    .addHelpText("after", help)
    .action(async (service: string, options: Options) => {
      const context = contextOf(command);
      const [check, second] = checksOf(options);
      if (second !== undefined) command.error("error: a service has only one check");
      if (options.create === undefined) {
        const advice = "To set something before its first instance registers, add --create.";
        await mustKnowService(context.api, context.namespace, service, advice);
      }
      const path = `${servicePath(context.namespace, service)}/settings`;
      const stored =
        check &&
        (await context.api.get<Json<"serviceSettings">>(`${path}?consistency=linearizable`)).settings.check;
      const changes = {
        protectionMinInstances: options.minInstances,
        protectionMaxExpiredPercent: options.maxExpired,
        protectionWindowMs: options.window,
        protectionHoldMs: options.hold,
        check: options.clearCheck === true ? null : check && stored ? changed(stored, check) : check,
      };
      const isChange = Object.values(changes).some((value) => value !== undefined);
      const response = isChange
        ? await context.api.write<Json<"serviceSettings">>("PUT", path, changes)
        : await context.api.get<Json<"serviceSettings">>(path);
      const { settings } = response;
      context.printTable({
        rows: [
          ["--min-instances", settings.protectionMinInstances],
          ["--max-expired", `${settings.protectionMaxExpiredPercent}%`],
          ["--window", timeInWords(settings.protectionWindowMs)],
          ["--hold", timeInWords(settings.protectionHoldMs)],
          ...checkRows(settings),
        ],
        columns: [
          { title: "SETTING", of: ([name]) => name },
          { title: "VALUE", of: ([, value]) => value },
        ],
        json: response,
      });
    });
}

/** The API replaces a check whole, and never shows the values of its headers. */
function changed(stored: NonNullable<SettingsJson["check"]>, given: CheckDeclaration): CheckDeclaration {
  const lost = (stored.headerNames ?? []).filter(
    (name) => !Object.keys(given.headers ?? {}).some((one) => one.toLowerCase() === name.toLowerCase()),
  );
  if (given.kind === "http" && lost.length > 0)
    throw new CommandFailure(
      exitCodes.conflict,
      `Nothing was changed. The check would lose its headers ${lost.join(", ")}. Repeat them with --check-header, or run --clear-check first.`,
    );
  return {
    ...given,
    intervalMs: given.intervalMs ?? stored.intervalMs,
    timeoutMs: given.timeoutMs ?? stored.timeoutMs,
    successesBeforePassing: given.successesBeforePassing ?? stored.successesBeforePassing,
    deregisterAfterMs: given.deregisterAfterMs ?? stored.deregisterAfterMs,
    ...(given.failuresBeforeCritical === undefined && {
      failuresBeforeWarning: stored.failuresBeforeWarning,
      failuresBeforeCritical: stored.failuresBeforeCritical,
    }),
    ...(given.tls === true && {
      serverName: stored.serverName,
      skipVerify: given.skipVerify ?? stored.skipVerify,
    }),
  };
}

function checkRows({ check }: SettingsJson): (readonly [string, string])[] {
  if (check === undefined) return [];
  return [
    ["--check", writeCheck(check)],
    ["--check-interval", timeInWords(check.intervalMs)],
    ["--check-timeout", timeInWords(check.timeoutMs)],
    ["--check-failures", String(check.failuresBeforeCritical)],
    ["--check-successes", String(check.successesBeforePassing)],
    ...(check.skipVerify === true ? [["--check-skip-verify", "yes"] as const] : []),
    ...(check.deregisterAfterMs === undefined
      ? []
      : [["--deregister-after", timeInWords(check.deregisterAfterMs)] as const]),
  ];
}

const help = `
A second --check keeps the options of the first that it does not name. For the defaults, run --clear-check first.

Mass-expiry protection: when more than the given share of a service falls silent within the window, the rest is held, because the
cause may be the network between the service and the registry. With the default of --hold, they stay for five minutes at most, and
for a minute or their TTL once any instance of the service is heard. Any other --hold applies exactly.

A hold of the namespace lasts no longer than --hold, and skips a service with --max-expired 100.`;
