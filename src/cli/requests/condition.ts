/** The conditions of `wait` and `check`. */

import { Argument, type Command } from "commander";
import { withNewer, type Weakness } from "../../api/diagnosis/tolerance.ts";
import { obstacleToStop } from "../../api/diagnosis/weaknesses.ts";
import { problemsOf, type View } from "../../api/diagnosis/cluster.ts";
import { clientsCheckName } from "../../api/diagnosis/member.ts";
import type { Cluster } from "../../api/types.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { errorFromResponse } from "../../client/errors.ts";
import { TransportError } from "../../client/cluster/transport.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { askThroughMember } from "./ask-through.ts";
import { reasonOf, type Connection } from "./http.ts";
import { failureInWords } from "./refusals.ts";
import { survey } from "./survey.ts";

/** Each condition, and how to say that it does not hold. */
export const conditions = {
  ready: "Not ready",
  leader: "No leader",
  "can-stop": "Not safe to stop",
} as const;
export type Condition = keyof typeof conditions;

/** `up` is a condition only of `wait`. */
export function addConditionArguments(command: Command, { hasUp = false } = {}): Command {
  const choices = [...Object.keys(conditions), ...(hasUp ? ["up"] : [])];
  const meanings =
    "ready: a member is ready. leader: it knows a leader. can-stop: the others would go on without the member";
  const member = "for can-stop: the member to stop (default: the only one in --server)";
  const condition = new Argument(
    `<${choices.join("|")}>`,
    hasUp ? `${meanings}. up: instances are up` : meanings,
  );
  command.addArgument(condition.choices(choices));
  return hasUp
    ? command.argument("[name]", `${member}. For up: the service`)
    : command.argument("[member]", member);
}

/** A member that is silent for longer is not ready, milliseconds. */
const responseMs = 2_000;

/** The same for a member that first tries its connections. */
const probedResponseMs = 4_000;

export interface Finding {
  readonly isMet: boolean;
  /** The response of the first member where the condition holds, or else of every member. */
  readonly words: string;
  /** Waiting does not help. */
  readonly isFinal?: boolean;
  readonly warnings?: readonly string[];
}

export function findingJson({ warnings = [] }: Finding): object {
  return { ok: true, ...(warnings.length > 0 && { warnings }) };
}

/** `member`: only for `can-stop`. Throws a CommandFailure if it is missing, or if the cluster does not have it. */
export function find(connection: Connection, condition: Condition, member?: string): Promise<Finding> {
  if (condition === "can-stop") return findCanStop(connection, member);
  if (member === undefined) return findAtAny(connection, condition);
  throw new CommandFailure(
    exitCodes.usage,
    `${condition} takes no name. To ask one member, give its --server URL.`,
  );
}

/** The member with the newest term decides, because a leader that is cut off may not have noticed yet. */
async function findCanStop(connection: Connection, named: string | undefined): Promise<Finding> {
  const { servers, timeoutMs } = connection;
  if (named === undefined && servers.length > 1)
    throw new CommandFailure(
      exitCodes.usage,
      `Name the member to stop, as in: ${rollcall} check can-stop n1`,
    );
  // An operator often restarts members just after a change, which their regular probes have not met yet.
  const probe = { "rollcall-probe": "now" };
  const reached = await survey(connection, Math.min(probedResponseMs, timeoutMs), probe);
  const seen = await askThroughMember(connection, reached, probe);
  const { cluster, views } = seen;
  const id = named ?? views[0]?.cluster?.member;
  if (cluster === null || id === undefined) return { isMet: false, words: problemsOf(seen)[0]!.problem };
  const member = cluster.members.find((one) => one.id === id);
  if (member === undefined)
    throw new CommandFailure(
      exitCodes.notFound,
      `The cluster has no member ${id}. ${rollcall} members lists all.`,
    );
  const obstacle = obstacleToStop(member, withOwnProbes(cluster, views));
  if (obstacle !== null) {
    const isFinal = member.voter && cluster.members.length < 3;
    return { isMet: false, isFinal, words: `Writes may stop without ${id}: ${obstacle}.` };
  }
  const restarted = views.find(
    ({ cluster: own }) => own?.member !== id && own?.checks.some(({ name }) => name === clientsCheckName),
  )?.cluster?.member;
  if (restarted !== undefined)
    return { isMet: false, words: `Clients are still connecting after the restart of ${restarted}.` };
  // It may be stopped for good, so this is no obstacle.
  const warnings = problemsOf(seen)
    .filter((one) => (one.code === "start_fails" || one.code === "file_lost") && one.member === id)
    .map(({ problem }) => problem);
  if (seen.notAsked.length > 0)
    warnings.push(
      `Not asked: ${seen.notAsked.join(", ")}. Their addresses do not work from here, and no other member could ask them. A new fault there may not show yet.`,
    );
  return {
    isMet: true,
    warnings,
    words: [`${id} can be stopped: the others go on without it.`, ...warnings].join("\n"),
  };
}

/** Each member has just checked its own disk and connections, and the leader learns of that only with the next report. */
function withOwnProbes(cluster: Cluster, views: readonly View[]): Cluster {
  const own = views.flatMap(({ cluster: one }) =>
    one?.clusterId === cluster.clusterId
      ? one.weaknesses.filter(
          ({ member, peer, cause }) => member === one.member && (peer !== null || cause === "disk"),
        )
      : [],
  );
  // A member that is slow to respond may be waiting for a probe that fails.
  const silent = cluster.members
    .filter(({ clientUrl }) =>
      views.some((view) => view.url === clientUrl && view.cluster === null && view.kind === "silent"),
    )
    .map(({ id }): Weakness => ({
      member: id,
      peer: null,
      cause: "unknown",
      detail: `${id} does not answer`,
    }));
  return { ...cluster, weaknesses: withNewer(cluster.weaknesses, [...own, ...silent]) };
}

/** Asks all members at once. One where the condition holds is enough. */
async function findAtAny(connection: Connection, condition: Condition): Promise<Finding> {
  const questions = connection.servers.map(async (server) => {
    const finding = await findAt(connection, server, condition);
    if (!finding.isMet) throw new Error(finding.words);
    return finding;
  });
  try {
    return await Promise.any(questions);
  } catch (error) {
    const refusals = (error as AggregateError).errors as readonly Error[];
    return { isMet: false, words: refusals.map(({ message }) => message).join("\n") };
  }
}

async function findAt(connection: Connection, server: string, condition: Condition): Promise<Finding> {
  const path = condition === "ready" ? "/readyz" : "/v1/cluster";
  const timeoutMs = Math.min(responseMs, connection.timeoutMs);
  try {
    const exchange = { server, method: "GET", path, headers: {}, timeoutMs } as const;
    const response = await connection.transport.request(exchange);
    const { status, body } = response;
    if (status === 401 || status === 403)
      return { isMet: false, words: failureInWords(errorFromResponse(response, path, server, false)) };
    if (status !== 200) return { isMet: false, words: `${server} is not ready:\n${body.trim()}` };
    if (condition === "ready") return { isMet: true, words: `${server} is ready.` };
    const { leader } = JSON.parse(body) as Cluster;
    if (leader === null) return { isMet: false, words: `${server} knows no leader.` };
    return { isMet: true, words: `${leader} leads.` };
  } catch (error) {
    if (!(error instanceof TransportError)) throw error;
    return { isMet: false, words: `${server} does not answer: ${reasonOf(error)}.` };
  }
}
