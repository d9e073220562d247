import type { Json } from "../../api/types.ts";
import { writeInstance } from "../../base/lib/written-names.ts";
import { Option, type Command } from "commander";
import { instancePath, type InstanceName } from "../../client/cluster/paths.ts";
import { collect, duration, wholeNumber } from "../arguments.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { contextOf, type Context } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { addInstanceArguments, namedInstance } from "../instances/instance-arguments.ts";
import {
  addSelectionOptions,
  changeSelected,
  selects,
  type SelectionOptions,
} from "../instances/selection.ts";

interface Options extends SelectionOptions {
  readonly status?: string;
  readonly weight?: number;
  readonly tag?: readonly string[];
  readonly reason?: string;
  readonly for?: number;
  readonly clear?: true;
}

export function define(command: Command): void {
  addInstanceArguments(command)
    .addOption(
      new Option("--status <status>", "the status that callers see").choices([
        "up",
        "starting",
        "draining",
        "down",
      ]),
    )
    .option("--weight <n>", "its share of the calls; 0 for none", wholeNumber)
    .option("--tag <tag>", "replaces its tags; may be repeated", collect)
    .option("--reason <text>", "shown with the instance; required, except with --clear")
    .option("--for <time>", "how long the override lasts, such as 1h (default: until --clear)", duration)
    .addOption(
      new Option("--clear", "removes the override: the instance's own values apply again").conflicts([
        "status",
        "weight",
        "tag",
        "for",
        "reason",
      ]),
    );
  addSelectionOptions(command)
    .addHelpText("after", help)
    .action(async (first: string | undefined, second: string | undefined, options: Options) => {
      const context = contextOf(command);
      const { status, weight, tag, reason, clear } = options;
      const isClear = clear === true;
      if (!isClear && status === undefined && weight === undefined && tag === undefined)
        command.error("error: give --status, --weight or --tag, or --clear");
      if (!isClear && reason === undefined)
        command.error("error: --reason is missing: it is shown with the instance");
      if (selects(options))
        return changeSelected(context, [first, second], options, {
          done: isClear ? "freed of their overrides" : "overridden",
          takesOut: !isClear && ((status ?? "up") !== "up" || weight === 0),
          concerns: ({ override }) => !isClear || override !== undefined,
          make: (target) => change(context, target, options),
        });
      const name = { namespace: context.namespace, ...namedInstance(command, first, second) };
      const response = await change(context, name, options);
      const { instance } = response;
      const written = writeInstance(name);
      context.printDone(
        isClear
          ? `${written} has no override; it is ${instance.status}.`
          : `${written} is ${instance.status} with weight ${instance.weight}, whatever it declares. To remove the override: ${rollcall} override ${written} --clear`,
        response,
        [written],
      );
    });
}

/** A new weight must not end a status that keeps the instance out, so the fields that are not named stay. */
async function change(
  { api }: Context,
  name: InstanceName,
  options: Options,
): Promise<Json<"changedInstance">> {
  const path = `${instancePath(name)}/override`;
  if (options.clear === true) return api.write<Json<"changedInstance">>("DELETE", path);
  const { status, weight, tag: tags, reason, for: endsInMs } = options;
  try {
    return await api.write<Json<"changedInstance">>("PATCH", path, {
      status,
      weight,
      tags,
      reason,
      endsInMs,
    });
  } catch (error) {
    if (!(error instanceof CommandFailure && error.refusal?.code === "method_not_allowed")) throw error;
    return replaceMerged(api, name, options);
  }
}

/** A member of 1.4.0 only replaces an override whole. */
async function replaceMerged(
  api: Context["api"],
  name: InstanceName,
  options: Options,
): Promise<Json<"changedInstance">> {
  const path = `${instancePath(name)}/override`;
  const present = await api
    .get<Json<"singleInstance">>(`${instancePath(name)}?consistency=linearizable`)
    .then(
      ({ instance }) => instance.override,
      (error: unknown) => {
        if (error instanceof CommandFailure && error.exitCode === exitCodes.notFound) return undefined;
        throw error;
      },
    );
  const { status = present?.status, weight = present?.weight, tag: tags = present?.tags, reason } = options;
  const keepsField = status !== options.status || weight !== options.weight || tags !== options.tag;
  const endsInMs =
    options.for ?? (keepsField && options.status === undefined ? present?.endsInMs : undefined);
  return api.write<Json<"changedInstance">>("PUT", path, { status, weight, tags, reason, endsInMs });
}

const help = `
A second override keeps the fields that it does not name, and with them the end of the first, unless it sets a status.
An override survives restarts of the instance. Use it to take an instance out of service that would otherwise register again:
  ${rollcall} override pay/a1 --status down --reason "bad disk, ticket 4711"
  ${rollcall} override --host 10.0.0.7 --status down --reason "bad disk, ticket 4711"`;
