import type { Json } from "../../api/types.ts";
import { problemsOf, type Survey } from "../../api/diagnosis/cluster.ts";
import { isUnfinished, pollingGaps } from "../../api/diagnosis/polling.ts";
import { connectionRefused } from "../../base/lib/connection-failure.ts";
import { timeInWords } from "../../base/lib/in-words.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { writeInstance } from "../../base/lib/written-names.ts";
import { Option, type Command } from "commander";
import { instancePath, type InstanceName } from "../../client/cluster/paths.ts";
import { duration } from "../arguments.ts";
import { contextOf, type Context } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { addInstanceArguments, namedInstance } from "../instances/instance-arguments.ts";
import { note } from "../output/output.ts";
import { PollWaiter, serviceTitle } from "../instances/polls.ts";
import { existingInstance, overrideWins } from "../requests/registry.ts";
import {
  addSelectionOptions,
  changeSelected,
  selects,
  type SelectionOptions,
} from "../instances/selection.ts";
import { survey } from "../requests/survey.ts";

/** How long the members have to say how they are, milliseconds. */
const surveyMs = 500;

/** Without `--wait`, milliseconds. A subscriber is notified at once, or something is wrong. */
const defaultWaitMs = { subscribers: 5_000, polls: 60_000 } as const;
/** The longest `waitMs` that a member takes. */
const subscribersMsMax = 60_000;

interface Options extends SelectionOptions {
  readonly reason?: string;
  readonly until?: string;
  readonly wait?: number;
}

/** The wait brings `polling` up to date. */
type Drained = Omit<Json<"drained">, "polling"> & { polling?: Json<"drained">["polling"] };

export function define(command: Command): void {
  addInstanceArguments(command)
    .option("--reason <text>", "recorded in the history")
    .addOption(
      new Option("--until <end>", "when the drain ends (default: undrain)").choices(["undrain", "restart"]),
    )
    .option(
      "--wait <time>",
      "how long to wait until all consumers of the service know (default: 5s for subscribers, 1m for consumers that poll)",
      duration,
    );
  addSelectionOptions(command)
    .addHelpText("after", help)
    .action(async (first: string | undefined, second: string | undefined, options: Options) => {
      const context = contextOf(command);
      const drains = new Map<InstanceName, Drained>();
      const make = async (name: InstanceName): Promise<Drained> => {
        const drained = await drain(context, name, options);
        if (drains.size === 0 && options.until === undefined)
          note(
            `A restart does not end a drain, if all members run 2.0 or later: run \`${rollcall} undrain\` afterwards. For a deployment, add --until restart.`,
          );
        drains.set(name, drained);
        return drained;
      };
      const missing = async (): Promise<readonly string[]> => {
        const late = await lateMembers(context, [...drains.values()], options);
        return late.length > 0 ? late : latePollers(context, drains, options);
      };
      if (selects(options))
        return changeSelected(context, [first, second], options, {
          done: "drained",
          takesOut: true,
          concerns: () => true,
          make,
          settle: async () => ({
            missing: await missing(),
            isKnownToAll: drains.size > 0 && drains.values().every(isKnownToAll),
          }),
        });
      const name = { namespace: context.namespace, ...namedInstance(command, first, second) };
      const drained = await make(name);
      const written = writeInstance(name);
      const late = await missing();
      if (late.length > 0) {
        if (context.isJson) context.printDone("", drained);
        throw new CommandFailure(
          exitCodes.failed,
          `${written} is draining, but not all consumers know yet. ${late.join(" ")}`,
        );
      }
      const known = isKnownToAll(drained) ? ", and all consumers know" : "";
      context.printDone(`${written} is draining${known} (revision ${drained.revision}).`, drained, [written]);
    });
}

async function drain({ api }: Context, name: InstanceName, options: Options): Promise<Drained> {
  const instance = await existingInstance(api, name);
  // Clients would go on calling it, so the command must not report that its process can be stopped.
  if (instance.override?.status === "up") throw overrideWins(name.service, instance);
  const waitMs = subscribersMs(options);
  const send = (until: string | undefined): Promise<Drained> =>
    api.write("POST", `${instancePath(name)}/drain`, { reason: options.reason, until, waitMs }, { waitMs });
  return send(options.until).catch((error: unknown) => {
    // The flag takes only valid values, so a member that refuses the field does not know it.
    const faults = error instanceof CommandFailure ? (error.refusal?.errors ?? []) : [];
    if (!faults.some(({ pointer }) => pointer === "/until")) throw error;
    // A deployment needs one command that works before, during and after the upgrade.
    if (options.until === "restart") return send(undefined);
    throw new CommandFailure(
      exitCodes.conflict,
      "Nothing was changed. A member runs a release before 2.0, in which every drain ends with its process. Upgrade all members, or use an override.",
    );
  });
}

function isKnownToAll({ propagated, polling }: Drained): boolean {
  return propagated && polling?.allKnow === true;
}

function subscribersMs({ wait = defaultWaitMs.subscribers }: Options): number {
  return Math.min(wait, subscribersMsMax);
}

/** Waits for the consumers that poll. Returns those that are still awaited or not known, in sentences, and notes the others. */
async function latePollers(
  { api }: Context,
  drains: ReadonlyMap<InstanceName, Drained>,
  { wait = defaultWaitMs.polls }: Options,
): Promise<readonly string[]> {
  const waiter = new PollWaiter(api, wait);
  const [late, doubts] = [new Set<string>(), new Set<string>()];
  for (const [name, drained] of drains) {
    if (drained.polling !== undefined) drained.polling = await waiter.wait(name, drained.polling);
    const { polling } = drained;
    for (const gap of pollingGaps(polling, serviceTitle(name)))
      (isUnfinished(polling) || polling?.unknownAt.length !== 0 ? late : doubts).add(gap);
  }
  for (const doubt of doubts) if (!late.has(doubt)) note(doubt);
  return late.size === 0
    ? []
    : [...late, `To try again, and wait longer: ${rollcall} drain SERVICE/ID --wait 10m`];
}

/**
 * The members that have not notified all their watchers, in sentences. One without a process has none: its clients have
 * lost their connection, and learn the change from another member. One that only cannot be reached may still run.
 */
async function lateMembers(
  { connection }: Context,
  responses: readonly Json<"drained">[],
  options: Options,
): Promise<readonly string[]> {
  const waitMs = subscribersMs(options);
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
The command waits until all subscribers know, and until each consumer that polls has read again. If it says that all
consumers know, you can stop the process. Otherwise it names those that may not know. The exit status is 1 if the time
ran out while one of them was still expected to read, or if a member cannot tell who its consumers are.
Only undrain ends the drain, even if the program restarts with a new id. For a deployment, add --until restart: that drain
also ends with the process.
  ${rollcall} drain web/a1 --reason "bad disk"
  ${rollcall} drain web/a1 --until restart
  ${rollcall} drain web --version v2
  ${rollcall} drain --host 10.0.0.7 --all-namespaces`;
