/** The services, checks and nodes that a request means. In Consul an id is unique only on its node. */

import { RollcallError } from "../../../base/lib/errors.ts";
import { isNode, nodesPlace, type Instance } from "../../../state/registry/model.ts";
import type { Check } from "../../../state/registry/checks.ts";
import { isOnlySilent } from "../../../state/registry/silence.ts";
import { preview } from "../../../serving/input/invalid.ts";
import { allServices, serviceResource } from "../../../serving/access/rights.ts";
import { Conflict } from "../../../serving/writes/update.ts";
import { filterInSteps, forEachInSteps, sortInSteps, type Steps } from "../../../base/lib/steps.ts";
import { positionOf } from "../../../base/lib/sorted-by-name.ts";
import { instancesNamed } from "../../common/services.ts";
import type { ConsulCall } from "../call.ts";
import { anyNode, type Kind } from "./directory.ts";
import { factsOf, isOfConsul } from "../translation/facts.ts";

/** The service with this id on this node, or the service or node that has a check with it. */
export function findOn(call: ConsulCall, kind: Kind, node: string, id: string): Instance | null {
  const { directory, namespace } = call;
  const ofNode = kind === "check" ? directory.find(kind, nodesPlace.namespace, node, id) : [];
  return bestOf(call, id, [...directory.find(kind, namespace, node, id), ...ofNode]);
}

/** Like `findOn`, with the services that were removed for silence. Only a silent TTL check brings one back. */
export function findAlsoRemoved(call: ConsulCall, kind: Kind, node: string, id: string): Instance | null {
  const isAwaited = (check: Check): boolean =>
    check.definition.id === id && check.definition.kind === "ttl" && isOnlySilent(check);
  const removed = call.directory
    .findRemoved(kind, call.namespace, node, id)
    .filter(({ checks }) => kind === "service" || checks.some(isAwaited));
  const listed = findOn(call, kind, node, id);
  return bestOf(call, id, listed === null ? removed : [listed, ...removed]);
}

/** The one that a client means, of several that have this id on one node. */
export function bestOf({ caller }: ConsulCall, id: string, found: readonly Instance[]): Instance | null {
  // The grant on nodes does not make a node's check the team's own.
  const isShared = (instance: Instance): boolean =>
    isNode(instance) && !caller.rights.may("write", allServices);
  // Clients choose the ids of checks, so one may be `service:ID` of another service.
  const rank = (instance: Instance): number =>
    4 * Number(caller.rights.may("write", serviceResource(instance))) +
    2 * Number(!isShared(instance)) +
    Number(id.startsWith(`service:${factsOf(instance).id}`));
  const [best = null] = found.toSorted((a, b) => rank(b) - rank(a) || b.incarnation - a.incarnation);
  return best;
}

export interface Found {
  readonly instance: Instance;
  /** The id of the service or the check, without the node as a suffix. */
  readonly id: string;
}

/** What the agent of the caller's machine knows by this id. `ID@NODE` means the id on another node. */
function atAgent(call: ConsulCall, kind: Kind, given: string, find: typeof findOn): Found | null {
  const [, plain, node] = /^(.+)@([^@]+)$/s.exec(given) ?? [];
  const places: (readonly [string, string])[] = [
    [call.machine, given],
    [anyNode, given],
  ];
  if (plain !== undefined && node !== undefined) places.push([node, plain]);
  for (const [place, id] of places) {
    const instance = find(call, kind, place, id);
    if (instance !== null) return { instance, id };
  }
  return null;
}

/** Throws `forbidden` if the token does not cover what was found. */
export async function findAtAgent(
  call: ConsulCall,
  kind: Kind,
  id: string,
  find = findOn,
): Promise<Found | null> {
  let found = atAgent(call, kind, id, find);
  if (found === null) {
    // Another member may have registered it a moment ago.
    await call.caller.read({ consistency: "linearizable" });
    if (kind === "check") await untilChecksAreMigrated(call);
    found = atAgent(call, kind, id, find);
  }
  if (found !== null) call.caller.must("see", serviceResource(found.instance));
  return found;
}

/** The leader migrates some thousand instances in this time. It has a bound, because the state may refuse one. */
const migrationWaitMs = 5_000;

/** On the oldest data, a check is found only when the leader has migrated it. "Not found" would make its client start over. */
async function untilChecksAreMigrated({ caller }: ConsulCall): Promise<void> {
  const { view } = caller.core.own;
  const endsAtMs = performance.now() + migrationWaitMs;
  try {
    while (view.untypedInstances.size > 0 && performance.now() < endsAtMs)
      await caller.read({ minRevision: view.revision + 1, waitMs: endsAtMs - performance.now() });
  } catch (error) {
    if (!(error instanceof RollcallError) || error.code !== "revision_not_reached") throw error;
  }
}

/** Waits until the stored checks of the instance are migrated, so that a write can keep them. Then throws a Conflict. */
export async function mustSeeChecksOf(call: ConsulCall, instance: Instance): Promise<void> {
  const { view } = call.caller.core.own;
  if (!view.untypedInstances.values().some((one) => one.instance.incarnation === instance.incarnation))
    return;
  await call.caller.read({ consistency: "linearizable" });
  await untilChecksAreMigrated(call);
  if (view.instance(instance)?.revision !== instance.revision)
    throw new Conflict("conflict", "It was modified concurrently.");
}

/** Like `findAtAgent`, but throws `not_found` with Consul's words, after which clients register again. */
export async function mustFindAtAgent(
  call: ConsulCall,
  kind: Kind,
  id: string,
  find = findOn,
): Promise<Found> {
  const found = await findAtAgent(call, kind, id, find);
  if (found !== null) return found;
  const consuls = `Unknown ${kind} ID ${preview(id)}. Ensure that the ${kind} ID is passed, not the ${kind} name.`;
  throw new RollcallError("not_found", `${consuls} Use ID@NODE for a node other than ${call.machine}.`);
}

/** The services on a node, in the namespace of the request, that the token may read. */
export function* servicesOn(call: ConsulCall, node: string): Steps<Instance[]> {
  return yield* filterInSteps(
    yield* allOn(call, node),
    (instance) =>
      instance.namespace === call.namespace &&
      !isNode(instance) &&
      call.caller.rights.sees(serviceResource(instance)),
  );
}

/** Every instance on a node, in all namespaces and whatever the token, and the node itself. Oldest first. */
export function* allOn({ directory, caller }: ConsulCall, node: string): Steps<Instance[]> {
  const [ofDirectory, ofRegistry] = [[...directory.on(node)], caller.core.own.view.instancesOn(node)];
  const registered = new Set<Instance>();
  yield* forEachInSteps(ofDirectory, (instance) => registered.add(instance));
  yield* forEachInSteps(ofRegistry, (instance) => {
    if (!isOfConsul(instance) || factsOf(instance).node === node) registered.add(instance);
  });
  return yield* sortInSteps([...registered], (left, right) => left.incarnation - right.incarnation);
}

/** The instances on a node that the token may not write. */
export function othersOn({ caller: { rights, core } }: ConsulCall, node: string): readonly Instance[] {
  if (rights.may("write", allServices)) return [];
  return core.own.view.instancesOn(node).filter((one) => !rights.may("write", serviceResource(one)));
}

/** Whether a service is on this node, in any namespace and whatever the token. */
export function hasInstancesOn({ directory, caller }: ConsulCall, node: string): boolean {
  const isService = (instance: Instance): boolean => !isNode(instance);
  return [...directory.on(node)].some(isService) || caller.core.own.view.instancesOn(node).some(isService);
}

/** The node that a client means, in its registered spelling; null if there is none. */
export function nodeNamed({ directory, machine, caller }: ConsulCall, given: string): string | null {
  if (given.toLowerCase() === machine) return machine;
  return directory.spelling(given) ?? (caller.core.own.view.instancesOn(given).length > 0 ? given : null);
}

/** The registration of the node itself. Most machines have none. All tokens may read the nodes of their services. */
export function nodeRecord(
  { caller, nodes }: Pick<ConsulCall, "caller" | "nodes">,
  name: string,
): Instance | null {
  if (nodes === undefined) return caller.core.own.view.instance({ ...nodesPlace, id: name });
  const found = nodes[positionOf(nodes, name, ({ id }) => id)];
  return found?.id === name ? found : null;
}

/** The node with this name in any case, if an agent has claimed it. */
export function agentNode(call: Pick<ConsulCall, "caller" | "directory">, name: string): Instance | null {
  const node = nodeRecord(call, name) ?? nodeRecord(call, call.directory.spelling(name) ?? name);
  return node !== null && factsOf(node).agent !== undefined ? node : null;
}

/** The call for a list that is built in turns. */
export function withNodeSnapshot(call: ConsulCall): ConsulCall {
  return {
    ...call,
    nodes: call.caller.core.own.view.instances(nodesPlace.namespace, nodesPlace.service),
  };
}

/** The last change of any registered node. */
export function nodesRevision({ caller }: ConsulCall): number {
  return caller.core.own.view.service(nodesPlace.namespace, nodesPlace.service).revision;
}

/** Whether the service has instances, whatever the token. */
export function isRegistered({ caller, namespace }: ConsulCall, service: string): boolean {
  return instancesNamed(caller.core.own.view, namespace, service).length > 0;
}
