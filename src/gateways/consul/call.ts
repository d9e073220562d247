/**
 * Consul's conventions: where the token is, how a read waits for a change, and what errors look like.
 * https://developer.hashicorp.com/consul/api-docs
 */

import { setTimeout } from "node:timers/promises";
import { json, text, type Answer, type AnswerHeaders } from "../../ports/answer.ts";
import type { PathNames } from "../../ports/endpoint.ts";
import type { Exchange } from "../../ports/exchange.ts";
import type { Policy } from "../../serving/policy.ts";
import { invalidArgument } from "../../serving/input/invalid.ts";
import { timeouts } from "../../serving/timeouts.ts";
import { problemKinds } from "../../ports/problem.ts";
import type { ServerState } from "../../ports/server-state.ts";
import { holdUntil } from "../../ports/hold-until.ts";
import type { Changing } from "../../ports/legacy.ts";
import { RollcallError } from "../../lib/errors.ts";
import { answerOr, awaitLevel, openCall, queryOf, useToken, type GatewayCall } from "../call.ts";
import { durationMs } from "./duration.ts";
import { filterFor, type Filter } from "./filter.ts";
import { namespace, nodesPlace } from "./kept.ts";

export interface ConsulCall extends GatewayCall {
  /** The name of the data center, which is an option. */
  readonly datacenter: string;
  /** From the parameter `filter`. */
  readonly isKept: Filter;
}

export type Handler = (call: ConsulCall) => Promise<Answer> | Answer;

interface ConsulEndpoint {
  readonly names: PathNames;
  readonly policy: Policy;
  readonly datacenter: string;
  readonly handle: Handler;
}

export async function answerCall(
  server: ServerState,
  exchange: Exchange,
  { names, policy, datacenter, handle }: ConsulEndpoint,
): Promise<Answer> {
  return answerOr(refusal, async () => {
    const query = queryOf(exchange);
    useToken(exchange, String(exchange.request.headers["x-consul-token"] ?? query.get("token") ?? ""));
    const call = await openCall(server, exchange, { policy, names, touched: { namespace, ...names } });
    checkPlace(query, datacenter);
    if (exchange.isRead) await awaitLevel(call, isLocal(call) ? "local" : "linearizable");
    // The cluster has no peers, so they have nothing.
    const isKept = query.get("peer") ? () => false : filterFor(query.get("filter") ?? "");
    return handle({ ...call, datacenter, isKept });
  });
}

function checkPlace(query: URLSearchParams, datacenter: string): void {
  checkDatacenter(datacenter, query.get("dc") ?? "");
  for (const [name, only] of Object.entries({ ns: namespace, partition: "default" }))
    if (![null, "", only].includes(query.get(name)))
      throw invalidArgument([{ pointer: name, detail: `must be ${only}` }]);
}

/** Throws unless a request means this data center. */
export function checkDatacenter(datacenter: string, given: string): void {
  if (!["", datacenter].includes(given)) throw new RollcallError("unavailable", "No path to datacenter");
}

/**
 * Consul's agents answer without a leader, too. Here the whole cluster is one agent, so it asks the leader if there
 * is one.
 */
function isLocal(call: GatewayCall): boolean {
  const isOfAgent = /^\/v1\/(?:agent|status|event)\//.test(call.exchange.request.url ?? "");
  return levelOf(call) === "stale" || (isOfAgent && call.member.leader() === null);
}

/** `leader` is Consul's default: the leader confirms that nothing newer is committed. */
function levelOf(call: Pick<GatewayCall, "query">): "leader" | "consistent" | "stale" {
  const isStale = hasFlag(call, "stale");
  if (!hasFlag(call, "consistent")) return isStale ? "stale" : "leader";
  if (isStale) throw invalidArgument([{ pointer: "stale", detail: "cannot be used with consistent" }]);
  return "consistent";
}

/** Errors are plain text. Clients try again only after a 500. */
function refusal({ code, message }: RollcallError): Answer {
  const { status } = problemKinds[code];
  if (code === "no_leader") return text(500, "No cluster leader");
  return text(status === 401 ? 403 : Math.min(status, 500), message);
}

/** Whether a flag is set: `?passing`, `?passing=1` and `?passing=true`. */
export function hasFlag({ query }: Pick<GatewayCall, "query">, name: string): boolean {
  return query.has(name) && !["false", "0"].includes(query.get(name) ?? "");
}

const waitDefaultMs = 300_000;

/**
 * Changes of all services come often. A client that waits for any of them gets all changes within this time together.
 */
const gatherMs = 250;

/** Answers with the items of a list, or the values of an object, that the client wants. See `answerWhole`. */
export function answerList(
  call: ConsulCall,
  service: string,
  list: () => object,
  machine = "",
): Promise<Answer> {
  return answerWhole(call, service, () => filtered(list(), call.isKept), machine);
}

function filtered(list: object, isKept: Filter): object {
  if (Array.isArray(list)) return list.filter(isKept);
  return Object.fromEntries(Object.entries(list).filter(([, item]) => isKept(item)));
}

/**
 * Answers with something that is encoded once for each revision. An empty `service` stands for all. Give
 * `machine` if it differs between machines.
 *
 * With `index` it is a blocking query: the answer comes when the service has changed since then, or after
 * `wait`. The index stands for the revision of the service, so other services do not wake it.
 */
export async function answerWhole(
  call: ConsulCall,
  service: string,
  make: () => object | null,
  machine = "",
): Promise<Answer> {
  const { exchange, query, member } = call;
  const isNewer = (seen: number): boolean => revisionOf(call, service) > seen;
  const spellings = member.registry.spellings(namespace, service);
  const awaited = [...new Set([service, ...spellings])].map((name) => ({ namespace, service: name }));
  const hasWaited = await waitForChange(call, [...awaited, nodesPlace], isNewer);
  if (hasWaited && service === "") await setTimeout(gatherMs);

  const revision = revisionOf(call, service);
  const [path] = exchange.request.url?.split("?") ?? [];
  const parameters = ["tag", "node-meta", "filter", "peer"].map((name) => query.getAll(name));
  const key = JSON.stringify(["consul", path, hasFlag(call, "passing"), parameters, machine]);
  const { body, headers: encoding } = call.answers.answer(exchange.request, key, revision, () =>
    JSON.stringify(make()),
  );
  const headers = { ...encoding, ...queryHeaders(call, revision) };
  return { kind: "whole", status: 200, headers, content: { mediaType: "application/json", body } };
}

/** The same for answers that are quick to make, or that change without a revision. */
export function answerNow(call: ConsulCall, value: object): Answer {
  return json(200, filtered(value, call.isKept), queryHeaders(call, call.member.registry.revision));
}

/** The headers of a read. The client then waits for changes after this revision. */
export function queryHeaders(call: Pick<GatewayCall, "member" | "query">, revision: number): AnswerHeaders {
  const { member } = call;
  const level = levelOf(call);
  return {
    "X-Consul-Index": String(toIndex(revision)),
    "X-Consul-KnownLeader": String(member.leader() !== null),
    // Go's client reads it as a duration, which must not overflow.
    "X-Consul-LastContact": String(
      level === "stale" ? Math.min(Math.round(member.staleMs()), 86_400_000) : 0,
    ),
    "X-Consul-Effective-Consistency": level,
  };
}

/** The newest revision of a service, whatever the case of its name, and of its nodes. */
function revisionOf({ member: { registry } }: GatewayCall, service: string): number {
  if (service === "") return registry.revision;
  const names = registry.spellings(namespace, service);
  const nodes = registry.service(nodesPlace.namespace, nodesPlace.service);
  const revisions = (names.length > 0 ? names : [service]).map(
    (name) => registry.service(namespace, name).revision,
  );
  return Math.max(...revisions, nodes.revision);
}

/** Clients take the index 0 for an error, so an index is one more than the revision. */
export function toIndex(revision: number): number {
  return revision + 1;
}

/** The index 0 means no revision, and so does the revision 0. */
export function fromIndex(index: number): number {
  return Math.max(0, index - 1);
}

/** The revision that the client has seen; null if it does not want to wait. */
export function seenRevision({ query }: Pick<GatewayCall, "query">): number | null {
  const index = Number(query.get("index") ?? 0);
  if (!Number.isSafeInteger(index) || index < 0)
    throw invalidArgument([{ pointer: "index", detail: "must be a whole number" }]);
  return index === 0 ? null : fromIndex(index);
}

/**
 * Waits until `isNewer` holds for the revision that the client has seen, or for as long as it wants. Looks again
 * at each change of these. Resolves with whether it had to wait.
 */
async function waitForChange(
  call: GatewayCall,
  awaited: readonly Changing[],
  isNewer: (seen: number) => boolean,
): Promise<boolean> {
  const seen = seenRevision(call);
  if (seen === null || isNewer(seen)) return false;
  await waitUntil(call, awaited, () => isNewer(seen));
  return true;
}

/** How long the client wants to wait, from the parameter `wait`. */
export function waitMsOf({ query }: Pick<GatewayCall, "query">): number {
  return Math.min(durationMs(query.get("wait") ?? "", "wait") ?? waitDefaultMs, timeouts.waitMsMax);
}

/** Waits for up to the time in `wait`. `lookEveryMs`: for state that can change without an event. */
export async function waitUntil(
  call: GatewayCall,
  awaited: readonly Changing[],
  isMet: () => boolean,
  lookEveryMs = Infinity,
): Promise<void> {
  await holdUntil(call, { awaited, waitMs: waitMsOf(call), lookEveryMs }, isMet);
}
