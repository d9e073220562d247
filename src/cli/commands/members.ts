import type { Cluster } from "../../api/types.ts";
import { isWiped } from "../../api/diagnosis/cluster.ts";
import { readStart } from "../../api/diagnosis/member.ts";
import type { Command } from "commander";
import { setTimeout as sleep } from "node:timers/promises";
import { contextOf, type Context } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { TransportError } from "../../client/cluster/transport.ts";
import { reasonOf } from "../requests/http.ts";
import { note } from "../output/output.ts";
import { memberTable } from "../output/member-table.ts";
import { examine } from "../requests/examine.ts";
import { show, watchOption, type WatchOptions } from "../output/show.ts";
import { rollcall } from "../../base/lib/own-command.ts";

interface Urls {
  readonly peerUrl: string;
  readonly clientUrl: string;
}

export function define(member: Command): void {
  member.helpCommand(false);
  const list = member
    .command("list")
    .description("lists the members")
    .argument("[member]", "only this member")
    .addOption(watchOption())
    .action(async (id: string | undefined, options: WatchOptions) => {
      const context = contextOf(list);
      await show(context, options, async () => {
        const { cluster, problems } = await examine(context.connection);
        if (id === undefined) return memberTable(cluster, problems);
        const members = cluster.members.filter((one) => one.id === id);
        if (members.length === 0)
          throw new CommandFailure(
            exitCodes.notFound,
            `The cluster has no member ${id}. ${rollcall} members lists all.`,
          );
        return memberTable({ ...cluster, members }, problems);
      });
    });
  const add = member
    .command("add")
    .argument("<id>")
    .description("adds a learner: it replicates the log and does not vote until it is promoted")
    .requiredOption("--peer-url <url>", "the member's peer URL")
    .requiredOption("--client-url <url>", "the member's client URL")
    .action(async (id: string, urls: Urls) => {
      const { api, printDone } = contextOf(add);
      await api.get<Cluster>("/v1/cluster");
      try {
        await api.writeOnce("POST", "/v1/cluster/members", { id, ...urls });
      } catch (error) {
        if (!(error instanceof CommandFailure) || error.exitCode !== exitCodes.conflict) throw error;
        const known = (await api.get<Cluster>("/v1/cluster")).members.find((one) => one.id === id);
        // One that the leader does not reach may have lost its data, and needs `replace`.
        const isSame = known?.peerUrl === urls.peerUrl && known.clientUrl === urls.clientUrl;
        if (!isSame || known.reachable !== true) throw error;
        return printDone(`${id} is a ${known.voter ? "voter" : "learner"} already.`, { id, ...urls });
      }
      printDone(`${id} was added as a learner; ${rollcall} members promote ${id} makes it a voter.`, {
        id,
        ...urls,
      });
    });
  const promoted = member
    .command("promote")
    .argument("<member>")
    .description("makes a learner a voter, once it has caught up")
    .action(async (id: string) => {
      const context = contextOf(promoted);
      const { members } = await context.api.get<Cluster>("/v1/cluster");
      // Promoting a voter is a conflict, and `promote` would wait for it to pass.
      const isVoter = members.some((one) => one.id === id && one.voter);
      if (!isVoter) await promote(context, id);
      context.printDone(isVoter ? `${id} is a voter already.` : `${id} is a voter now.`, { id });
    });
  const remove = member
    .command("remove")
    .argument("<member>")
    .description("removes a member from the cluster permanently")
    .action(async (id: string) => {
      const { api, printDone } = contextOf(remove);
      const { members } = await api.get<Cluster>("/v1/cluster");
      await api.writeOnce("DELETE", memberPath(id)).catch((error: unknown) => {
        const isConflict = error instanceof CommandFailure && error.exitCode === exitCodes.conflict;
        if (!isConflict || members.some((one) => one.voter && one.id !== id)) throw error;
        throw new CommandFailure(
          exitCodes.conflict,
          `${id} is the only voter, and a cluster needs one. Add and promote another member first.`,
        );
      });
      printDone(`${id} was removed.`, { id });
    });
  const replaced = member
    .command("replace")
    .argument("<member>")
    .description(
      "replaces a member that lost its data with a new, empty member, and waits until that has caught up",
    )
    .option("--peer-url <url>", "the member's peer URL, if it changed")
    .option("--client-url <url>", "the member's client URL, if it changed")
    .option("--force", "even if the member is reachable and healthy")
    .action(async (id: string, options: Partial<Urls> & { readonly force?: true }) => {
      await replace(contextOf(replaced), id, options);
    });
}

/**
 * Waits for the new incarnation, removes the old one, adds the new one as a learner, and promotes it when it has caught
 * up. May be repeated after a failure.
 */
async function replace(
  context: Context,
  id: string,
  { force, ...urls }: Partial<Urls> & { readonly force?: true },
): Promise<void> {
  const { api } = context;
  const { members } = await api.get<Cluster>("/v1/cluster");
  const known = members.find((one) => one.id === id);
  const { peerUrl, clientUrl } = { ...known, ...urls };
  if (peerUrl === undefined || clientUrl === undefined) {
    throw new CommandFailure(
      exitCodes.notFound,
      `The cluster has no member ${id}. To add it, give --peer-url and --client-url.`,
    );
  }
  // A learner that the leader reaches is the new one: an earlier attempt has added it.
  const isAdded = known?.reachable === true && !known.voter && force !== true;
  if (!isAdded) {
    if (force !== true) {
      const newOneWaits = async (): Promise<void> => {
        // Through a tunnel, only the other members reach the new one.
        const isInPlace = peerUrl === known?.peerUrl && clientUrl === known.clientUrl;
        if (isInPlace && isWiped(id, await api.get<Cluster>("/v1/cluster"))) return;
        await mustWaitForCluster(context, id, clientUrl);
      };
      const early = [exitCodes.unavailable];
      // The leader notices only after a moment that a voter was lost, so what runs there now decides.
      if (known?.reachable === true)
        await patiently(newOneWaits, early, noticedMs).catch(() => refuseToReplace(id));
      else await patiently(newOneWaits, early);
    }
    // A conflict here is not waited for: it says what the operator has to do first, such as starting another
    // member.
    if (known !== undefined)
      await patiently(() => api.writeOnce("DELETE", memberPath(id)), [exitCodes.unavailable]);
    await patiently(() => api.writeOnce("POST", "/v1/cluster/members", { id, peerUrl, clientUrl }));
  }
  await promote(context, id);
  const outcome =
    known === undefined
      ? "was added: it has caught up and votes"
      : "was replaced: it has caught up and votes again";
  context.printDone(`${id} ${outcome}.`, { id, peerUrl, clientUrl });
}

function refuseToReplace(id: string): never {
  throw new CommandFailure(
    exitCodes.conflict,
    `${id} is reachable and votes: replacing it would discard its data. To replace it anyway, add --force.`,
  );
}

/**
 * Throws a CommandFailure unless a member with an empty folder runs there. Without the old member and without a new one
 * the cluster would have a voter less.
 */
async function mustWaitForCluster({ connection }: Context, id: string, clientUrl: string): Promise<void> {
  const tooEarly = (why: string): CommandFailure =>
    new CommandFailure(
      exitCodes.unavailable,
      `The new ${id} ${why}. Start it with an empty data folder; the cluster stays as it is until then. If it runs, and only this machine cannot reach it: --force`,
    );
  const exchange = {
    server: clientUrl,
    method: "GET",
    path: "/readyz",
    headers: {},
    timeoutMs: responseMs,
  } as const;
  const { body: text } = await connection.transport.request(exchange).catch((error: unknown) => {
    throw error instanceof TransportError
      ? tooEarly(`does not answer at ${clientUrl}: ${reasonOf(error)}`)
      : error;
  });
  const start = readStart(text);
  if (start === "member")
    throw new CommandFailure(
      exitCodes.conflict,
      `The member at ${clientUrl} has data, so it does not need to be replaced. If you do not need its data, start it with an empty folder.`,
    );
  if (start === "starting") throw tooEarly(`is not ready to join at ${clientUrl}`);
}

/** A member that is silent for longer is not there, milliseconds. */
const responseMs = 2_000;
/** How long a change may wait for an earlier change or for a learner to catch up, milliseconds. */
const patienceMs = 120_000;
/** Within this time the leader notices that a member was lost, milliseconds. */
const noticedMs = 10_000;

function promote({ api }: Context, id: string): Promise<void> {
  return patiently(() => api.writeOnce("POST", `${memberPath(id)}/promote`));
}

/**
 * Repeats a change that is too early: another one is under way, the learner has not caught up, or there is no
 * leader.
 */
async function patiently(
  change: () => Promise<unknown>,
  early: readonly number[] = [exitCodes.conflict, exitCodes.unavailable],
  longestMs = patienceMs,
): Promise<void> {
  const startedAt = performance.now();
  let isReported = false;
  for (;;) {
    try {
      await change();
      return;
    } catch (error) {
      const isEarly = error instanceof CommandFailure && early.includes(error.exitCode);
      const waitedMs = performance.now() - startedAt;
      if (!isEarly || waitedMs > longestMs) throw error;
      if (!isReported && waitedMs > reportAfterMs) {
        note(`Retrying for up to ${longestMs / 1_000} s. The last answer was: ${error.message}`);
        isReported = true;
      }
      await sleep(200);
    }
  }
}

/** A wait that takes longer is explained, milliseconds. */
const reportAfterMs = 1_000;

function memberPath(id: string): string {
  return `/v1/cluster/members/${encodeURIComponent(id)}`;
}
