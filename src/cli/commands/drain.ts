import type { Json } from "../../api/types.ts";
import { problemsOf, type Survey } from "../../api/diagnosis/cluster.ts";
import { connectionRefused } from "../../base/lib/connection-failure.ts";
import { timeInWords } from "../../base/lib/in-words.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { writeInstance } from "../../base/lib/written-names.ts";
import { Option, type Command } from "commander";
import { instancePath, type InstanceName } from "../../client/paths.ts";
import { duration } from "../arguments.ts";
import { contextOf, type Context } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { addInstanceArguments, namedInstance } from "../instance-arguments.ts";
import { note } from "../output.ts";
import { existingInstance, overrideWins } from "../registry.ts";
import { addSelectionOptions, changeSelected, selects, type SelectionOptions } from "../selection.ts";
import { survey } from "../survey.ts";

/** How long the members have to say how they are, milliseconds. */
const surveyMs = 500;

interface Options extends SelectionOptions {
  readonly reason?: string;
  readonly wait: number;
}

export function define(command: Command): void {
  addInstanceArguments(command)
    .option("--reason <text>", "recorded in the history")
    .addOption(
      new Option("--wait <time>", "how long to wait until all subscribers of the service know")
        .argParser(duration)
        .default(5_000, "5s"),
    );
  addSelectionOptions(command)
    .addHelpText("after", help)
    .action(async (first: string | undefined, second: string | undefined, options: Options) => {
      const context = contextOf(command);
      if (selects(options))
        return changeSelected(context, [first, second], options, {
          done: "drained",
          takesOut: true,
          // One that is down by its checks may come back at any time.
          concerns: ({ status, statusReason }) =>
            status === "up" || status === "starting" || (status === "down" && statusReason !== undefined),
          make: (target) => drain(context, target, options),
          missing: (responses) => lateMembers(context, responses, options),
        });
      const name = { namespace: context.namespace, ...namedInstance(command, first, second) };
      const drained = await drain(context, name, options);
      const written = writeInstance(name);
      const late = await lateMembers(context, [drained], options);
      if (late.length > 0) {
        if (context.isJson) context.printDone("", drained);
        throw new CommandFailure(
          exitCodes.failed,
          `${written} is draining, but not all subscribers know yet. ${late.join(" ")}`,
        );
      }
      const known = drained.propagated ? ", and all subscribers know" : "";
      context.printDone(`${written} is draining${known} (revision ${drained.revision}).`, drained, [written]);
    });
}

async function drain(
  { api }: Context,
  name: InstanceName,
  { reason, wait: waitMs }: Options,
): Promise<Json<"drained">> {
  const instance = await existingInstance(api, name);
  // Clients would go on calling it, so the command must not report that its process can be stopped.
  if (instance.override?.status === "up") throw overrideWins(name.service, instance);
  return api.write<Json<"drained">>("POST", `${instancePath(name)}/drain`, { reason, waitMs }, waitMs);
}

/**
 * The members that have not notified all their watchers, in sentences. One without a process has none: its clients have
 * lost their connection, and learn the change from another member. One that only cannot be reached may still run.
 */
async function lateMembers(
  { connection }: Context,
  responses: readonly Json<"drained">[],
  { wait: waitMs }: Options,
): Promise<readonly string[]> {
  const waitingFor = new Set(responses.flatMap(({ waitingFor: ids = [] }) => ids));
  if (waitingFor.size === 0) return [];
  const seen = await survey(connection, surveyMs);
  const problems = problemsOf(seen);
  return [...waitingFor].flatMap((id) => {
    const known = problems.find(({ member }) => member === id);
    if (known?.code === "member_down" && refusesConnections(seen, id)) {
      note(`${known.problem} Its subscribers are notified when they fail over to another member.`);
      return [];
    }
    const why = known === undefined ? "" : ` ${known.problem}`;
    return `${id} could not notify all its subscribers within ${timeInWords(waitMs)}.${why} To wait longer: ${rollcall} drain SERVICE/ID --wait 1m`;
  });
}

function refusesConnections({ views, cluster }: Survey, id: string): boolean {
  const url = cluster?.members.find((member) => member.id === id)?.clientUrl;
  return views.some((view) => view.url === url && view.cluster === null && view.why === connectionRefused);
}

const help = `
When the command returns, no subscriber sends new calls to the instance, so you can stop its process.
The drain outlasts reconnects. It ends with undrain, or when the process deregisters.
  ${rollcall} drain web/a1 --reason "deploy 7"
  ${rollcall} drain --host 10.0.0.7`;
