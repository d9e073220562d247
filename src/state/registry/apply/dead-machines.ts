/**
 * Machines end, and others get their addresses. What a dead machine has left must neither keep the next programs down,
 * nor return because of them.
 *
 * A machine that only reboots looks the same, and nothing would register its services again. So a new program removes
 * only the services at its own address and port. The rest is reaped after three days, as in Consul.
 */

import { isInForce } from "../../common/versions.ts";
import { isAliveCheck, isLeaving } from "../agents.ts";
import { isProbe, type Check } from "../checks.ts";
import type { Register } from "../commands.ts";
import { nodeAsSeenBy, oldestOf } from "../data/nodes.ts";
import { never, type Registration } from "../data/registration.ts";
import type { RegistryState } from "../data/registry-state.ts";
import { RemovedService } from "../data/removed-services.ts";
import { registryLimits } from "../limits.ts";
import {
  isNode,
  isSameService,
  nodeOf,
  type Declaration,
  type Instance,
  type InstanceKey,
} from "../model.ts";
import { addressOf, endsWithMachine, isOnlySilent, mayReplace, reapingTime, silentMs } from "../silence.ts";
import { nameCheck } from "../status.ts";
import { changeInstance, removeInstance, type Context } from "./change.ts";
import { expireCheck, setDeadlines } from "./checks.ts";

/** The checks that have got no response for this long. */
function silentChecks({ instance, checkDeadlines }: Registration, now: number, forMs: number): Check[] {
  return instance.checks.filter((check, i) => silentMs(check, checkDeadlines[i] ?? never, now) >= forMs);
}

/** Before a registration is applied: it shows that a program runs at its address. */
export function noteArrival(context: Context, command: Register): void {
  const { state } = context;
  if (!isInForce("machinesEnd", state.counters) || isNode(command)) return;
  const { namespace, service, id, declared } = command;
  const node = nodeOf({ namespace, service, id, declared, node: command.monitoring?.node ?? null });
  const record = state.nodeRecord(node);
  if (record !== null) abandonChecks(context, record);
  claimAddress(context, command, declared);

  const dead = state.byDeadAddress.on(addressOf(declared)).filter((one) => isReplaced(context, one, command));
  for (const registration of oldestOf(dead, registryLimits.followersPerEntry))
    removeReplaced(context, registration, command);
}

/** Its probe would pass against the new program, and make it up again. */
export function removeReplaced(context: Context, registration: Registration, by: InstanceKey): void {
  const reason = `its address went to ${by.service}/${by.id}`;
  removeInstance(context, registration, "expired", { type: "expired", reason, mayReturn: false });
}

/** Before an instance gets this address: removed services with its id or at its address will not return. */
export function claimAddress(context: Context, key: InstanceKey, declared: Declaration): void {
  const { removedServices, catalog } = context.state;
  if (removedServices.size === 0) return;
  const own = removedServices.find(key);
  if (own !== null) removedServices.forget(own);
  if (wasThere(own ?? catalog.find(key), declared)) return;
  for (const removed of removedServices.at(declared))
    if (maySenderReplace(context, removed)) removedServices.forget(removed);
}

type Owned = Pick<Registration, "instance" | "owner">;

/** A service that was there before is a neighbour in the same process. */
function wasThere(before: Owned | null, declared: Declaration): boolean {
  return before !== null && addressOf(before.instance.declared) === addressOf(declared);
}

function maySenderReplace({ state, envelope }: Context, dead: Owned): boolean {
  return mayReplace(dead, state.ownerFor(envelope), envelope.origin?.address);
}

/** From now on, the node's silent checks apply only to the instances that are there already. */
function abandonChecks(context: Context, record: Registration): void {
  const { now, counters } = context.state;
  const silent = silentChecks(record, now, registryLimits.deadAfterMs).filter(
    (check) => check.result.abandonedAt === undefined && !isAliveCheck(check),
  );
  if (silent.length === 0) return;
  const checks = record.instance.checks.map((check) =>
    silent.includes(check)
      ? { ...check, result: { ...check.result, abandonedAt: counters.revision + 1 } }
      : check,
  );
  const reason = `${silent.map(nameCheck).join(" and ")} got no response for long, and no longer applies to new instances`;
  changeInstance(context, record, { checks }, { type: "check", reason });
}

function isReplaced(context: Context, dead: Registration, command: Register): boolean {
  const { state } = context;
  const { instance } = dead;
  if (isSameService(instance, command)) return false;
  if (wasThere(state.catalog.find(command), command.declared) || !maySenderReplace(context, dead))
    return false;
  return silentChecks(dead, state.now, registryLimits.deadAfterMs).some(({ definition }) =>
    isProbe(definition),
  );
}

/** Whether the instance has its status from a check that no longer applies to new instances. */
export function inheritsAbandonedCheck(state: RegistryState, instance: Instance): boolean {
  const record = instance.inherited === null ? null : state.nodeRecord(nodeOf(instance));
  if (record === null) return false;
  return nodeAsSeenBy(record.instance, instance).checks.some(
    ({ result }) => result.abandonedAt !== undefined,
  );
}

/** `expireCheck`, or the reaping of a check without a time of its own. Returns whether the instance is gone. */
export function expireOrReap(context: Context, registration: Registration): boolean {
  const { state } = context;
  const { instance, checkDeadlines } = registration;
  const position = checkDeadlines.indexOf(Math.min(...checkDeadlines));
  const check = instance.checks[position]!;
  if (check.result.status === "critical" && isAliveCheck(check))
    return removeAgent(context, registration, position);
  if (check.result.status !== "critical" || check.definition.deregisterAfterMs !== null) {
    const isGone = expireCheck(context, registration);
    if (isGone && isOnlySilent(check)) remember(state, registration);
    return isGone;
  }

  const lookAgainAt = (time: number): false => {
    setDeadlines(context, registration, checkDeadlines.with(position, time));
    return false;
  };
  const neighbours = state.byNode.on(instance.node ?? instance.id);
  const isMachineAlive = [registration, ...neighbours].some(
    (one) => one.incarnation <= instance.revision && showsLife(one.instance),
  );
  if (isMachineAlive || !silentChecks(registration, state.now, registryLimits.reapedAfterMs).includes(check))
    return lookAgainAt(state.now + registryLimits.reapedAfterMs);

  const reason = `its machine was reaped: ${nameCheck(check)} got no response for 72 hours`;
  const remove = (one: Registration): void =>
    removeInstance(context, one, "expired", { type: "expired", reason, mayReturn: false });
  if (!isNode(instance)) {
    remove(registration);
    return true;
  }
  const left = neighbours.filter(
    (one) => endsWithMachine(one.instance) && nodeAsSeenBy(instance, one.instance).checks.includes(check),
  );
  const next = oldestOf(left, Math.max(1, state.backlog.remaining));
  state.backlog.remaining = Math.max(0, state.backlog.remaining - next.length);
  next.forEach(remove);
  if (next.length < left.length) return lookAgainAt(state.now + 1);
  // The next owner of the address may have checks of its own, or be in maintenance.
  if (instance.checks.length === 1 && (instance.drain === null || left.length === neighbours.length)) {
    remove(registration);
    return true;
  }
  changeInstance(
    context,
    registration,
    { checks: instance.checks.toSpliced(position, 1) },
    { type: "check", reason },
  );
  setDeadlines(context, registration, checkDeadlines.toSpliced(position, 1));
  return false;
}

/** The node goes last, because its services would be up without it. Returns whether it is gone. */
function removeAgent(context: Context, record: Registration, position: number): boolean {
  const { byNode, backlog, now } = context.state;
  const hasLeft = isLeaving(record.instance.checks[position]!);
  const type = hasLeft ? "deregistered" : "expired";
  const reason = hasLeft ? "its agent was stopped" : "its agent sent no heartbeat for 72 hours";
  const left = byNode.on(record.instance.id).filter((one) => endsWithMachine(one.instance));
  const next = oldestOf(left, Math.max(1, backlog.remaining));
  backlog.remaining = Math.max(0, backlog.remaining - next.length);
  const isLast = next.length === left.length;
  for (const one of isLast ? [...next, record] : next)
    removeInstance(context, one, type, { type, reason, mayReturn: hasLeft });
  if (!isLast) setDeadlines(context, record, record.checkDeadlines.with(position, now + 1));
  return isLast;
}

function remember(state: RegistryState, { instance, owner }: Registration): void {
  const { node, service, namespace, incarnation, declared } = instance;
  if (
    !isInForce("silentServicesReturn", state.counters) ||
    node === null ||
    instance.hasLease ||
    isNode(instance)
  )
    return;
  // The program has registered again under another id.
  const isTwin = ({ instance: other }: Registration): boolean =>
    other.incarnation > incarnation &&
    other.service === service &&
    other.namespace === namespace &&
    other.declared.port === declared.port &&
    other.declared.host === declared.host;
  if (declared.port !== 0 && state.byNode.on(node).some(isTwin)) return;
  state.removedServices.remember(new RemovedService(instance, owner, state.now, state.counters.revision));
}

function showsLife({ hasLease, lapsed, checks }: Instance): boolean {
  if (hasLease) return !lapsed;
  return checks.some(
    ({ definition, result }) => definition.kind !== "external" && result.status !== "critical",
  );
}

/**
 * The lease of a node in maintenance is due. The maintenance ends if nothing on the node has responded meanwhile. Returns
 * whether the node is gone.
 */
export function reviewMaintenance(context: Context, record: Registration): boolean {
  const { state } = context;
  const { instance } = record;
  const onIt = state.byNode.on(instance.id);
  const isIdle =
    !instance.checks.some(isAliveCheck) &&
    !showsLife(instance) &&
    onIt.every(
      (one) =>
        !showsLife(one.instance) && silentChecks(one, state.now, registryLimits.idleMaintenanceMs).length > 0,
    );
  if (instance.drain !== null && isIdle) {
    const reason = "its maintenance has ended: nothing has run on the node for an hour";
    // Nothing else would ever remove a retired machine that has no checks.
    if (onIt.length === 0 && instance.checks.length === 0) {
      removeInstance(context, record, "expired", { type: "expired", reason, mayReturn: false });
      return true;
    }
    changeInstance(context, record, { drain: null }, { type: "status", reason });
  }
  state.leases.move(record, state.leaseEnd(record), record.via);
  return false;
}

/** When the rule `machinesEnd` comes into force: the times of what is stored already begin now. */
export function beginReaping(state: RegistryState): void {
  for (const service of state.catalog.services())
    for (const registration of service.registrations()) {
      const { instance, checkDeadlines } = registration;
      if (!endsWithMachine(instance)) continue;
      if (instance.drain !== null)
        state.leases.move(registration, state.leaseEnd(registration), registration.via);
      const deadlines = instance.checks.map((check, i) =>
        checkDeadlines[i] === never &&
        check.result.status === "critical" &&
        check.definition.kind !== "external"
          ? reapingTime(check, state.now)
          : checkDeadlines[i]!,
      );
      if (deadlines.some((time, i) => time !== checkDeadlines[i]))
        setDeadlines({ state }, registration, deadlines);
    }
}
