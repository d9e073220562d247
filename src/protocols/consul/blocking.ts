/**
 * Indexes and blocking queries: https://developer.hashicorp.com/consul/api-docs/features/blocking. A list is encoded
 * once for each index.
 */

import { setTimeout } from "node:timers/promises";
import { LRUCache } from "lru-cache";
import { joinNames } from "../../base/lib/names.ts";
import { json, type HttpResponse, type ResponseHeaders } from "../../serving/listeners/http/response.ts";
import { encodedOnce, type Piece } from "../../serving/listeners/http/encoded-lists.ts";
import { waitFor, type Changing } from "../../serving/follow/wait.ts";
import { anyInstance, type Selection } from "../../serving/follow/selection.ts";
import { nodesPlace, type Instance } from "../../state/registry/model.ts";
import { invalidArgument } from "../../serving/input/invalid.ts";
import { timeouts } from "../../serving/limits.ts";
import { instancesNamed } from "../common/services.ts";
import { silenceMsOf } from "../common/regions.ts";
import { type LongText } from "../../base/lib/long-text.ts";
import type { ConsulCall } from "./call.ts";
import { CurrentOverview, type Overview } from "./catalog/overview.ts";
import type { Server } from "./members/servers.ts";
import { factsOf } from "./translation/facts.ts";
import { durationMs } from "./go-formats/values.ts";
import { nodeRecord, withNodeSnapshot, nodesRevision } from "./services/lookup.ts";
import { ServerLists, serversEveryMs, type ServerList } from "./members/server-list.ts";

const waitMsDefault = 300_000;

/**
 * An index above the present one comes from a member that is ahead of this one, or from the cluster that the client
 * used before. This member has this long to catch up. Then the client gets the lower index, and starts over.
 */
const catchUpMs = 1_000;

/** Changes of all services come often. A client that waits for any of them gets all changes within this time together. */
const gatherMs = 250;

/** The parameters that change what a list has. */
export function parametersOfList({ query }: ConsulCall): readonly (readonly string[])[] {
  const names = ["passing", "tag", "node-meta", "filter", "peer", "near", "stored-weights"];
  return names.map((name) => query.getAll(name));
}

/** Reads the services in its first step. Through this call it finds the nodes as they were then. */
export type MakeList = (call: ConsulCall, piece: Piece) => LongText;

/** Responds with what `make` says about one service. Only a change of it, or of its nodes, ends a blocking query. */
export async function respondForService(
  call: ConsulCall,
  service: string,
  make: MakeList,
): Promise<HttpResponse> {
  const { namespace, caller } = call;
  const revision = (): number => serviceRevision(call, service);
  const awaited = (): Changing[] => {
    const spellings = caller.view.spellings(namespace, service);
    const names = [...new Set([service, ...spellings])].map((name) => ({ namespace, service: name }));
    return [...names, ...spellings.map((name) => nodesOf(call, name))];
  };
  await waitForChange(call, awaited, revision);
  return encoded(call, revision, call.query.has("near") ? call.machine : "", make);
}

/** By the instances of a service, which are the same array until the service changes. */
const nodeSelections = new WeakMap<readonly Instance[], Selection<null>>();

/** The changes of the nodes that the service is on now. */
function nodesOf({ caller: { view }, namespace }: ConsulCall, service: string): Selection<null> {
  const instances = view.instances(namespace, service);
  return nodeSelections.getOrInsertComputed(instances, () => {
    const id = joinNames(namespace, service, String(view.service(namespace, service).revision));
    return anyInstance(
      id,
      nodesPlace,
      instances.map((instance) => factsOf(instance).node),
    );
  });
}

/** Responds with what `make` says about all services or nodes. Give `machine` if that differs between machines. */
export async function respondForAll(
  call: ConsulCall,
  make: MakeList,
  machine = "",
  changes?: Changes,
): Promise<HttpResponse> {
  const revision = (): number => call.directory.servicesRevision;
  const isNarrow = changes !== undefined && seenRevision(call) !== null;
  if (isNarrow) await call.caller.core.shared(CurrentOverview).catchUp();
  const awaitedRevision =
    isNarrow && revision() === seenRevision(call) ? narrowed(call, revision, changes) : revision;
  if (await waitForChange(call, () => anyChange(call), awaitedRevision)) await setTimeout(gatherMs);
  return encoded(call, revision, machine, make);
}

/** Numbers of the overview. A list stays the same while they do. */
type Changes = (overview: Overview) => readonly number[];

/**
 * All members must agree on an index, so every service raises it. But as in Consul, not every service ends a wait. This
 * revision stays at its present value until one of `changes` differs.
 */
function narrowed({ caller }: ConsulCall, present: () => number, changes: Changes): () => number {
  const overview = caller.core.shared(CurrentOverview);
  const [first, atFirst] = [overview.now(), present()];
  const before = changes(first);
  // After a snapshot the wait ends, so that the overview is built again in turns.
  const isSame = (): boolean =>
    !overview.hasMissedEvents &&
    overview.now() === first &&
    changes(first).every((change, i) => change === before[i]);
  return () => (isSame() ? atFirst : present());
}

/** What a list depends on, beside the members. Without either, that is every service. */
interface Sources {
  readonly service?: string;
  /** See `Changes`. */
  readonly changes?: (overview: Overview, servers: readonly Server[]) => readonly number[];
}

/** Like `respondForAll`, for a list that also shows the members, which `make` finds in its call. */
export async function respondWithServers(
  call: ConsulCall,
  make: MakeList,
  machine: string,
  { service = "", changes }: Sources = {},
): Promise<HttpResponse> {
  if (call.region !== undefined) return respondForAll(call, make, machine);
  const lists = call.caller.core.shared(ServerLists);
  const present = (): number =>
    service === ""
      ? call.directory.servicesRevision
      : Math.max(serviceRevision(call, service), nodesRevision(call));
  let ofServices = present;
  const revisionOf = (list: ServerList): number => Math.max(ofServices(), list.revision);
  // A list that is not recorded has a lower index, so that its client gets the next recorded one at once.
  const shownOf = (list: ServerList): number => Math.max(0, revisionOf(list) - Number(!list.isRecorded));
  const seen = seenRevision(call);
  // A client that has a recorded list keeps waiting during an election.
  const revision = (): number => {
    lists.refreshIfDue();
    const shown = shownOf(lists.latest);
    return lists.latest.isKnown || shown === seen ? shown : revisionOf(lists.latest);
  };
  const overview = call.caller.core.shared(CurrentOverview);
  if (changes !== undefined && seen !== null) await overview.catchUp();
  await lists.refresh();
  if (changes !== undefined && seen !== null && revision() === seen) {
    const { servers } = lists.latest;
    ofServices = narrowed(call, present, (now) => changes(now, servers));
  }
  const awaited = (): Changing[] => [{ namespace: call.namespace, service }, nodesPlace];
  if (await waitForChange(call, awaited, revision, serversEveryMs)) await setTimeout(gatherMs);
  ofServices = present;
  if (changes !== undefined && seen !== null) await overview.catchUp();
  const list = lists.latest;
  return encoded({ ...call, servers: list.servers }, () => shownOf(list), machine + list.text, make);
}

/** For lists that are always empty here, such as those of a service mesh. No change ends a blocking query. */
export async function nothing(call: ConsulCall): Promise<HttpResponse> {
  if (seenRevision(call) !== null) await waitUntil(call, [], () => false);
  return encoded(
    call,
    () => call.directory.servicesRevision,
    "",
    () => ["[]"],
  );
}

/** For responses that are quick to make, or that change without a revision. */
export function respondNow(call: ConsulCall, value: object): HttpResponse {
  return json(200, value, queryHeaders(call, call.caller.view.revision));
}

async function encoded(
  call: ConsulCall,
  revision: () => number,
  machine: string,
  make: MakeList,
): Promise<HttpResponse> {
  const { exchange, namespace } = call;
  const [path] = exchange.request.url?.split("?", 1) ?? [];
  const parameters = parametersOfList(call);
  const key = JSON.stringify(["consul", path, call.names, call.datacenter, namespace, parameters, machine]);
  const list = await encodedOnce(call, {
    query: key,
    revision,
    encode: (piece) => make(withNodeSnapshot(call), piece),
  });
  const { body } = list;
  const headers = { ...list.headers, ...queryHeaders(call, list.revision) };
  return { kind: "whole", status: 200, headers, content: { mediaType: "application/json", body } };
}

/** The headers of a read. The client then waits for changes after this revision. */
export function queryHeaders(
  { caller: { member, core }, consistency, region }: ConsulCall,
  revision: number,
): ResponseHeaders {
  const staleMs = (consistency === "stale" ? member.staleMs() : 0) + (region ? silenceMsOf(core, region) : 0);
  return {
    "X-Consul-Index": String(toIndex(revision)),
    "X-Consul-KnownLeader": String(member.leader() !== null),
    // Go's client reads it as a duration, which must not overflow.
    "X-Consul-LastContact": String(Math.min(Math.round(staleMs), 86_400_000)),
    "X-Consul-Effective-Consistency": consistency,
  };
}

/** By service: the last change of its nodes, as of a revision of all nodes. Many clients may wait for one service. */
class NodeRevisions extends LRUCache<string, { readonly asOf: number; readonly revision: number }> {
  constructor() {
    super({ max: 10_000 });
  }
}

/** The last change of a service, whatever the case of its name, or of one of its nodes. */
function serviceRevision(call: ConsulCall, service: string): number {
  const { caller, namespace } = call;
  const { view } = caller;
  const spellings = view.spellings(namespace, service);
  const names = spellings.length > 0 ? spellings : [service];
  const own = Math.max(...names.map((name) => view.service(namespace, name).revision));
  const asOf = nodesRevision(call);
  if (asOf <= own) return own;
  const remembered = caller.core.shared(NodeRevisions);
  const key = joinNames(namespace, ...names);
  const known = remembered.get(key);
  if (known?.asOf === asOf) return known.revision;
  let revision = own;
  for (const instance of instancesNamed(view, namespace, service))
    revision = Math.max(revision, nodeRecord(call, factsOf(instance).node)?.revision ?? 0);
  remembered.set(key, { asOf, revision });
  return revision;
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
export function seenRevision({ query }: Pick<ConsulCall, "query">): number | null {
  const index = query.get("index") ?? "";
  if (!/^\d{0,20}$/.test(index))
    throw invalidArgument([{ pointer: "index", detail: "must be a whole number" }]);
  return Number(index) === 0 ? null : fromIndex(Number(index));
}

function anyChange({ namespace }: ConsulCall): Changing[] {
  return [{ namespace, service: "" }, nodesPlace];
}

/**
 * Waits while `revision` is the one that the client has seen. Resolves with whether it had to wait. `awaited` is called
 * when this member has caught up with the client.
 */
async function waitForChange(
  call: ConsulCall,
  awaited: () => readonly Changing[],
  revision: () => number,
  lookEveryMs?: number,
): Promise<boolean> {
  const seen = seenRevision(call);
  if (seen === null || !(await catchesUp(call, anyChange(call), () => revision() >= seen))) return false;
  if (revision() !== seen) return false;
  await waitUntil(call, awaited(), () => revision() !== seen, lookEveryMs);
  return true;
}

/** Resolves with whether this member has reached the client's index, or does so shortly. */
export async function catchesUp(
  call: ConsulCall,
  awaited: readonly Changing[],
  isReached: () => boolean,
): Promise<boolean> {
  const waitMs = Math.min(waitMsOf(call), catchUpMs);
  return (await waitFor(call.caller, { awaited, waitMs }, isReached)) === "met";
}

/** How long the client wants to wait, from the parameter `wait`. */
export function waitMsOf({ query }: Pick<ConsulCall, "query">): number {
  return Math.min(durationMs(query.get("wait") ?? "", "wait") || waitMsDefault, timeouts.waitMsMax);
}

/** Waits for up to the time in `wait`. `lookEveryMs`: for state that can change without an event. */
export async function waitUntil(
  call: ConsulCall,
  awaited: readonly Changing[],
  isMet: () => boolean,
  lookEveryMs?: number,
): Promise<void> {
  const wait = { awaited, waitMs: waitMsOf(call), ...(lookEveryMs && { lookEveryMs }) };
  await waitFor(call.caller, wait, isMet);
}
