/** Writes services and nodes with their checks, for the agent's API and for the catalog's. */

import { permanentMark, consulServiceMark } from "../../../base/lib/reserved.ts";
import type { Caller } from "../../../serving/contract.ts";
import { isCopy } from "../../../base/lib/link-marks.ts";
import { restOfWriteInTurns } from "../../../serving/overload/long-work.ts";
import {
  isProbe,
  serviceCheckId,
  type DeclaredCheck,
  type Reach,
  type CheckDefinition,
} from "../../../state/registry/checks.ts";
import type { Deregister } from "../../../state/registry/commands.ts";
import {
  isElection,
  isNode,
  nodesPlace,
  type Instance,
  type InstanceKey,
} from "../../../state/registry/model.ts";
import { serviceResource } from "../../../serving/access/rights.ts";
import { SharedWrites } from "../../../serving/writes/shared-writes.ts";
import type { ConsulCall } from "../call.ts";
import { factsOf, isAmbiguous, loginId, type Facts } from "../translation/facts.ts";
import { nodeRecord, allOn, mustSeeChecksOf } from "./lookup.ts";
import { mustMaintainNode, mustOwnCheck, mustWriteService, reachOf } from "../access/node-rights.ts";
import { describeMachine, type Described } from "../translation/service-definitions.ts";

/** Checks to add or replace. Existing checks stay, except the ones that `isRemoved` names. */
export interface CheckChanges {
  readonly checks: readonly DeclaredCheck[];
  readonly definitions?: Facts["definitions"];
  readonly isRemoved?: (id: string) => boolean;
}

/** `caller.update` for the services and checks of a node. */
export function updateNode<Result>(
  call: ConsulCall,
  node: string,
  attempt: () => Promise<Result>,
): Promise<Result> {
  return call.caller.update(`Consul node ${node}`, async () => {
    await call.directory.catchUp();
    return attempt();
  });
}

/** Registers a service in place of `present`, which has the same node and id, and may have another name. */
export async function putService(
  call: ConsulCall,
  name: string,
  described: Described,
  present: Instance | null,
  changes: CheckChanges,
): Promise<Instance> {
  const { caller, directory, namespace } = call;
  if (present !== null) caller.must("write", serviceResource(present));
  mustWriteService(call, name);
  const key = present?.service === name ? keyOf(present) : freeKey(call, name, described);
  const written = await put(call, key, withLogin(caller, described, present), present, changes);
  if (present?.drain && written.drain === null) {
    const { until, reason } = present.drain;
    const drain = { changes: until === undefined ? { drained: true } : { drainedUntil: until }, reason };
    await caller.write({ kind: "patch", ...key, ...drain, incarnation: null, ifRevision: null });
  }
  // This member has caught up by now, so it also knows what another member has just registered under this id.
  const older = directory
    .find("service", namespace, described.facts.node, described.facts.id)
    .filter(({ incarnation }) => incarnation < written.incarnation);
  const removed = directory.findRemoved("service", namespace, described.facts.node, described.facts.id);
  await removeAll(call, [...older, ...writable(call, removed)]);
  return written;
}

/** An agent needs the token of a service again for each change, which may come months later. */
function withLogin({ token }: Caller, described: Described, present: Instance | null): Described {
  const login =
    token?.login?.renewalMs === undefined ? present && factsOf(present).login : loginId(token.login);
  return login ? { ...described, facts: { ...described.facts, login } } : described;
}

/** Another team's removed service is listed nowhere, so it must not make a request fail. */
export function writable({ caller }: ConsulCall, removed: readonly Instance[]): readonly Instance[] {
  return removed.filter((one) => caller.rights.may("write", serviceResource(one)));
}

/** The instance gets the plain id if no other machine is likely to use it, and none does. Otherwise `ID@NODE`. */
function freeKey({ caller, namespace }: ConsulCall, service: string, described: Described): InstanceKey {
  const { id, node, isExternal, isOfAgent } = described.facts;
  const isPlain = !isExternal && !isOfAgent && !isAmbiguous(id, service, described.declared.port);
  for (let turn = isPlain ? 0 : 1; ; turn += 1) {
    const key = { namespace, service, id: [id, `${id}@${node}`][turn] ?? `${id}@${node}#${turn}` };
    const taken = caller.view.instance(key);
    if (taken === null || isCopy(taken.declared.metadata)) return key;
  }
}

/** Without `described`, a node that is not registered yet is a machine. */
export function putNode(
  call: ConsulCall,
  name: string,
  changes: CheckChanges,
  described?: Described,
): Promise<Instance> {
  const present = nodeRecord(call, name);
  const node = described ?? (present === null ? describeMachine(name) : describedOf(present));
  return putShared(call, { ...nodesPlace, id: name }, node, present, changes);
}

/** The services without an address of their own follow their node, and the token was allowed to move them. */
export async function moveServices(call: ConsulCall, node: string, host: string): Promise<void> {
  const { unrestricted } = call.caller;
  for (const service of await restOfWriteInTurns(allOn(call, node), null)) {
    if (!factsOf(service).isAtNode || service.declared.host === host) continue;
    const { incarnation } = service;
    await unrestricted.attempt({
      kind: "patch",
      ...keyOf(service),
      changes: { host },
      incarnation,
      ifRevision: null,
    });
  }
}

/** The call for maintenance of the caller's node, which covers the services of all teams there. */
export function asMaintainer(call: ConsulCall): ConsulCall {
  mustMaintainNode(call, call.machine);
  return { ...call, caller: call.caller.unrestricted };
}

/** The call for an agent that has shown that the node is its own. */
export function asAgent(call: ConsulCall): ConsulCall {
  return { ...call, caller: call.caller.unrestricted };
}

/** As `asAgent`, for a change that has no token. The instance stays in the quota of the token that has written it. */
export function asWriterOf(call: ConsulCall, instance: Instance): ConsulCall {
  const { unrestricted } = call.caller;
  return { ...call, caller: unrestricted.onBehalfOf(unrestricted.view.ownerOf(instance)) };
}

/** Registers a service or a node again with other checks. */
export function changeChecks(call: ConsulCall, present: Instance, changes: CheckChanges): Promise<Instance> {
  return putShared(call, keyOf(present), describedOf(present), present, changes);
}

/** The caller that reports this check of a node. Throws `forbidden` unless the check is the token's. */
export async function reporterOn(
  call: ConsulCall,
  node: Instance,
  definition: CheckDefinition,
): Promise<Caller> {
  call.caller.must("write", serviceResource(node));
  mustOwnCheck(call, node.id, definition);
  // A check of an earlier release applies to all services, until it is known whose it is.
  if (definition.reach === undefined && reachOf(call.caller) !== undefined)
    await changeChecks(call, node, { checks: [{ definition }] });
  return call.caller.unrestricted;
}

export function describedOf(instance: Instance): Described {
  return { declared: instance.declared, facts: factsOf(instance) };
}

class CheckWrites extends SharedWrites<CheckChanges, Instance> {}

/** As `put`. The requests of one client that only differ in their checks share a write. */
function putShared(
  call: ConsulCall,
  key: InstanceKey,
  described: Described,
  present: Instance | null,
  changes: CheckChanges,
): Promise<Instance> {
  if (changes.checks.length === 0 && changes.isRemoved === undefined)
    return put(call, key, described, present, changes);
  const { name, rights, request, core } = call.caller;
  const subject = JSON.stringify([name, rights.isLimited, request.address, key, described]);
  return core
    .shared(CheckWrites)
    .join(subject, present?.revision, changes, (all) => put(call, key, described, present, merged(all)));
}

/** Simultaneous requests may take effect in any order: here the removals come first. */
function merged(all: readonly CheckChanges[]): CheckChanges {
  const lastWith = new Map(all.flatMap((one) => one.checks.map(({ definition }) => [definition.id, one])));
  return {
    checks: all.flatMap(({ checks }) => checks),
    definitions: all.flatMap(
      (one) => one.definitions?.filter(({ check }) => lastWith.get(check) === one) ?? [],
    ),
    isRemoved: (id) => all.some(({ isRemoved }) => isRemoved?.(id) === true),
  };
}

async function put(
  call: ConsulCall,
  key: InstanceKey,
  { declared, facts }: Described,
  present: Instance | null,
  changes: CheckChanges,
): Promise<Instance> {
  const { caller } = call;
  caller.must("write", serviceResource(key));
  if (present !== null) await mustSeeChecksOf(call, present);
  const reach = isNode(key) ? reachOf(caller) : undefined;
  const given = new Map(changes.checks.map((check) => [check.definition.id, withReach(check, reach)]));
  const stays = (id: string): boolean => id !== serviceCheckId && !given.has(id) && !changes.isRemoved?.(id);
  const last = new Map(present?.checks.map((check) => [check.definition.id, check]));
  // The registry keeps results by itself, but not for a service that gets another name.
  const withResult = ({ definition, initial }: DeclaredCheck): DeclaredCheck => {
    const before = last.get(definition.id);
    const isMoved = present?.service !== key.service && before?.definition.kind === definition.kind;
    const { status, output } = (isMoved && definition.kind !== "external" ? before.result : initial) ?? {};
    return { definition, ...(status !== undefined && { initial: { status, output: output ?? "" } }) };
  };
  const staying = [...last.values()]
    .filter(({ definition }) => stays(definition.id))
    .map(({ definition, result }) => ({ definition, initial: result }));
  // Probes send requests from the network of the members.
  if (changes.checks.some(({ definition }) => isProbe(definition)))
    caller.must("check", serviceResource(key));
  const checks = [...staying, ...given.values()].map(withResult);
  for (const [id, { definition }] of last) if (!stays(id)) mustOwnCheck(call, key.id, definition);
  const definitions = [
    ...((present && factsOf(present).definitions) ?? []).filter(({ check }) => stays(check)),
    ...(changes.definitions ?? []),
  ];

  const metadata = new Map(declared.metadata);
  metadata.delete(permanentMark[0]);
  const stored = { ...facts, definitions: definitions.length > 0 ? definitions : undefined };
  metadata.set(consulServiceMark, JSON.stringify(stored satisfies Facts));
  // Before the rule `lastingDrains`, a drain is the declared status.
  const hasOldDrain = present?.declared.status === "draining" && factsOf(present).maintenance === undefined;
  const status = hasOldDrain || facts.maintenance !== undefined ? "draining" : "up";
  const replaced = present?.service === key.service ? present : copyAt(call, key);
  const instance = {
    ...key,
    declared: { ...declared, metadata: [...metadata], status },
    monitoring: { checks, hasLease: false, node: isNode(key) ? null : facts.node },
    ifAbsent: replaced === null,
    ifRevision: replaced?.revision ?? null,
  } as const;
  // The probes that stay need no right, as long as they reach the same address.
  const { host, port } = present?.declared ?? {};
  const isMoved = !isNode(key) && (host !== declared.host || port !== declared.port);
  if (isMoved && checks.some(({ definition }) => isProbe(definition)))
    caller.must("check", serviceResource(key));
  return (await caller.unrestricted.register(instance)).instance;
}

function withReach(check: DeclaredCheck, reach: Reach | undefined): DeclaredCheck {
  return reach === undefined || check.definition.reach !== undefined
    ? check
    : { ...check, definition: { ...check.definition, reach } };
}

function copyAt({ caller }: ConsulCall, key: InstanceKey): Instance | null {
  const taken = caller.view.instance(key);
  return taken !== null && isCopy(taken.declared.metadata) ? taken : null;
}

/** Removes nothing unless the token may remove all. Instances that are gone or replaced meanwhile do not count. */
export async function removeAll(call: ConsulCall, instances: readonly Instance[]): Promise<void> {
  for (const instance of instances) {
    call.caller.must("write", serviceResource(instance));
    for (const { definition } of instance.checks) mustOwnCheck(call, instance.id, definition);
  }
  const caller = call.caller.unrestricted;
  for (let start = 0; start < instances.length; start += removalsAtOnce) {
    const removals = instances
      .slice(start, start + removalsAtOnce)
      .map((one) => caller.attempt(removalOf(one)));
    await Promise.all(removals);
  }
}

const removalsAtOnce = 100;

/** With its incarnation, the removal of an election's leader would count as that leader's own resignation. */
function removalOf(instance: Instance): Deregister {
  const incarnation = isElection(instance) ? null : instance.incarnation;
  return { kind: "deregister", ...keyOf(instance), incarnation };
}

export function keyOf({ namespace, service, id }: InstanceKey): InstanceKey {
  return { namespace, service, id };
}
