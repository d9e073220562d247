/**
 * Every visible change goes through this file. It raises the revision by one, and leaves exactly one event
 * and one line of history.
 */

import type { ReasonCode } from "../../common/wording.ts";
import { authorInWords } from "../../../base/lib/person.ts";
import { failure, type Failure } from "../../common/failure.ts";
import type { Sender } from "../../common/shared-state.ts";
import type { DeleteReason, Previous, ServiceEvent } from "../commands.ts";
import { isNode, nodeOf, ownHold, type Held, type Instance, type InstanceKey } from "../model.ts";
import { noteDeparture } from "../hearing.ts";
import { HistoryLine } from "../data/history.ts";
import { heldWith, inheritedFrom, oldestOf } from "../data/nodes.ts";
import type { Registration } from "../data/registration.ts";
import type { Service } from "../data/service.ts";
import { ServiceChange } from "../data/service-change.ts";
import type { RegistryState } from "../data/registry-state.ts";
import type { HistoryEvent } from "../view.ts";
import { retainDecisions } from "./decisions.ts";
import { isInForce } from "../../common/versions.ts";

/** The state and the entry that a command works with. */
export interface Context {
  readonly state: RegistryState;
  /**
   * Takes the events of the entry, in order. Before version 5 of the commands an event has a record of its own, without
   * the history.
   */
  readonly events: { push(event: ServiceEvent | ServiceChange): void };
  readonly envelope: Sender;
}

/** Why a change was made, for the history. */
export interface Note {
  readonly type: HistoryEvent["type"];
  readonly reason: string | null;
  /** In place of `reason`, for a reason that Rollcall words itself. */
  readonly reasonCode?: ReasonCode | null;
  /** Cluster time. */
  readonly lastRenewal?: number;
  /** For a removal: the process may still run, so its drain waits for it. Default: if it has expired. */
  readonly mayReturn?: boolean;
}

/** The fields of an instance that the caller decides. */
type InstanceFields = Omit<Instance, "revision" | "incarnation" | "inherited">;

export type InstanceChanges = Partial<Omit<InstanceFields, keyof InstanceKey>> & {
  /** Gives the instance a new incarnation. */
  readonly isNewRegistration?: boolean;
};

/** All instances are made here, so that V8 uses one hidden class for them. */
function makeInstance(
  state: RegistryState,
  fields: InstanceFields,
  incarnation: number,
  revision: number,
): Instance {
  const node = state.nodeRecord(nodeOf(fields));
  return {
    namespace: fields.namespace,
    service: fields.service,
    id: fields.id,
    incarnation,
    revision,
    session: fields.session,
    declared: fields.declared,
    override: fields.override,
    registeredAt: fields.registeredAt,
    suspect: fields.suspect,
    health: fields.health,
    hasLease: fields.hasLease,
    node: fields.node,
    checks: fields.checks,
    lapsed: fields.lapsed,
    drain: fields.drain,
    inherited: node === null ? null : inheritedFrom(node.instance, { ...fields, incarnation }),
    held: ownHold(fields) ?? (node === null ? null : heldWith(node.instance, { ...fields, incarnation })),
  };
}

/** After any change of an instance: if it stands for a node, the instances on that node follow its status. */
function followNode(context: Context, changed: InstanceKey): void {
  if (isNode(changed)) applyNodeStatus(context, changed.id);
}

/** Later entries change the instances for which this one has no room. */
export function applyNodeStatus(context: Context, node: string): void {
  const { byNode, backlog } = context.state;
  const record = context.state.nodeRecord(node)?.instance ?? null;
  const reasonFor = (instance: Instance): string | undefined => inheritedFrom(record, instance)?.reason;
  const hasOtherStatus = (instance: Instance): boolean => instance.inherited?.reason !== reasonFor(instance);
  const hasOtherHold = (instance: Instance): boolean =>
    ownHold(instance) === null && instance.held?.leavesAt !== heldWith(record, instance)?.leavesAt;
  const outdated = byNode
    .on(node)
    .filter(({ instance }) => hasOtherStatus(instance) || hasOtherHold(instance));
  const next = oldestOf(outdated, backlog.remaining);
  backlog.remaining -= next.length;
  backlog.note({ node }, next.length < outdated.length);
  for (const registration of next) {
    const { instance } = registration;
    const held = hasOtherStatus(instance) ? null : heldWith(record, instance);
    const reason = reasonFor(instance) ?? `its node ${node} is up`;
    const note: Note = held === null ? { type: "status", reason } : heldNote(held, context.state.now);
    changeInstance(context, registration, {}, note);
  }
}

export function heldNote({ cause, member, heardAt, until, isOfNode }: Held, now: number): Note {
  const why = member === null ? cause : `${cause} ${member}`;
  const seconds = Math.ceil(Math.max(0, until - now) / 1_000);
  const reason = `held${isOfNode ? " with its node" : ""} (${why}): it leaves in ${seconds} s unless it is heard`;
  return { type: "suspect", reason, lastRenewal: heardAt };
}

/** A service is protected while any of its instances is held. */
function announceProtection(context: Context, service: Service, wasProtected: boolean): void {
  if (service.isProtected === wasProtected) return;
  const reason = isInForce("leaderDecides", context.state.counters)
    ? "protection started: the list has held instances"
    : "mass-expiry protection started: too many checks are silent";
  changeService(context, service, wasProtected ? protectionEnded(context) : { type: "suspect", reason });
}

function protectionEnded({ state }: Context): Note {
  const reason = isInForce("leaderDecides", state.counters)
    ? "protection ended: no instance is held"
    : "mass-expiry protection ended";
  return { type: "recovered", reason };
}

/** Makes the instance of a new registration. The caller adds the registration, and then announces it. */
export function firstInstance(state: RegistryState, fields: InstanceFields): Instance {
  const revision = state.nextRevision();
  return makeInstance(state, fields, revision, revision);
}

export function announceAdded(
  context: Context,
  service: Service,
  registration: Registration,
  reasonCode: ReasonCode | null,
): void {
  const { instance } = registration;
  const event = { type: "put", revision: instance.revision, instance } as const;
  announce(context, service, event, registration, { type: "registered", reason: null, reasonCode });
  followNode(context, instance);
}

export function changeInstance(
  context: Context,
  registration: Registration,
  changes: InstanceChanges,
  note: Note,
): Instance {
  const { state } = context;
  const service = state.catalog.serviceOf(registration.instance);
  const revision = state.nextRevision();
  registration.change?.leaveInstance(state.changed);
  registration.change = null;
  const incarnation = changes.isNewRegistration === true ? revision : registration.instance.incarnation;
  const instance = makeInstance(state, { ...registration.instance, ...changes }, incarnation, revision);
  const previous =
    isReplacedOrMoved(registration.instance, instance) && asPrevious(state, registration.instance);
  const wasProtected = service.isProtected;
  state.unindex(registration);
  service.replace(registration, instance);
  state.index(registration);
  state.changed.put(registration);
  announce(context, service, { type: "put", revision, instance, ...previous }, registration, note);
  announceProtection(context, service, wasProtected);
  followNode(context, instance);
  return instance;
}

function isReplacedOrMoved(before: Instance, after: Instance): boolean {
  const parts = ["host", "port", "scheme", "version"] as const;
  return (
    before.incarnation !== after.incarnation ||
    parts.some((part) => before.declared[part] !== after.declared[part])
  );
}

function asPrevious(state: RegistryState, previous: Instance): Previous {
  return isInForce("previousInEvents", state.counters) ? { previous } : {};
}

/** Removes a registration with its lease. Its override and its drain wait for the next registration. */
export function removeInstance(
  context: Context,
  registration: Registration,
  reason: DeleteReason,
  note: Note,
): void {
  const { state } = context;
  const { instance } = registration;
  const service = state.catalog.serviceOf(instance);
  const revision = state.nextRevision();
  noteDeparture(state, registration);
  registration.change?.leaveInstance(state.changed);
  state.leases.release(registration);
  state.overrideEnds.delete(registration.slot);
  state.checkEnds.delete(registration.slot);
  state.unindex(registration);
  const wasProtected = service.isProtected;
  service.remove(registration);
  state.changed.remove(registration);
  const owner = isInForce("poolShares", state.counters) ? registration.owner : null;
  if (service.instanceCount === 0 && service.settings === null) service.changeSettings(null, owner);
  retainDecisions(state, registration, { mayReturn: note.mayReturn ?? reason === "expired", revision });
  const { namespace, service: name, id } = instance;
  const event = { type: "delete", revision, reason, namespace, service: name, id } as const;
  announce(context, service, { ...event, ...asPrevious(state, instance) }, registration, note);
  announceProtection(context, service, wasProtected);
  if (registration.isProtected) endProtectionOfOne(context, service);
  restartMaintenance(state, state.nodeRecord(nodeOf(instance)));
  followNode(context, instance);
}

/** The time for which a node in maintenance has been idle begins anew. */
export function restartMaintenance(state: RegistryState, node: Registration | null): void {
  if (node === null || !isNode(node.instance) || node.instance.hasLease) return;
  const dueAt = state.leaseEnd(node);
  if (dueAt !== node.dueAt) state.leases.move(node, dueAt, node.via);
}

/**
 * One instance fewer is kept by mass-expiry protection. With the last of them the service's protection ends.
 */
export function endProtectionOfOne(context: Context, service: Service): void {
  service.protectedCount -= 1;
  if (service.isProtected) return;
  changeService(context, service, protectionEnded(context));
}

/** Announces a change of the service itself. */
export function changeService(context: Context, service: Service, note: Note): void {
  const { trafficSplit } = service.effectiveSettings;
  const event: ServiceEvent = {
    type: "service",
    revision: context.state.nextRevision(),
    namespace: service.namespace,
    service: service.name,
    protected: service.isProtected,
    ...(trafficSplit.length > 0 && { trafficSplit }),
  };
  announce(context, service, event, null, note);
}

function announce(
  { state, events, envelope }: Context,
  service: Service,
  event: ServiceEvent,
  registration: Registration | null,
  { type, reason, reasonCode = null, lastRenewal }: Note,
): void {
  const instance = registration?.instance;
  const isOneRecord = isInForce("oneRecordPerChange", state.counters);
  if (service.revision === 0 && isOneRecord) service.firstRevision = event.revision;
  service.revision = event.revision;
  state.catalog.noteEmptiness(service, state.now);
  state.changed.put(service);
  const line: HistoryEvent = {
    revision: event.revision,
    at: envelope.at,
    type,
    id: instance?.id ?? null,
    incarnation: instance?.incarnation ?? null,
    reason,
    by: authorOf(state, envelope),
    member: envelope.member,
    // People read wall clocks. This is the clock of the member that brought the command, minus the cluster time since
    // then.
    lastRenewal: lastRenewal === undefined ? null : envelope.at - (state.now - lastRenewal),
    place: instance === undefined ? null : placeOf(state, instance),
    ...(reasonCode !== null && { reasonCode }),
  };
  if (isOneRecord) {
    // The record of an instance has no room for a previous one.
    const isOnlyInstance = event.type === "put" && event.previous === undefined;
    const partOf = isOnlyInstance && registration?.canStoreChange === true ? registration : null;
    const change = new ServiceChange(service, { at: state.now, line, event }, partOf);
    if (partOf === null) state.changed.put(change);
    events.push(change);
    return state.histories.add(service, change);
  }
  events.push(event);
  const own = new HistoryLine(service.namespace, service.name, line);
  state.changed.put(own);
  state.histories.add(service, own);
}

function placeOf({ counters }: RegistryState, { declared }: Instance): HistoryEvent["place"] {
  const { host, port, version } = declared;
  return isInForce("placesInHistories", counters) ? { host, port, version } : null;
}

function authorOf({ counters }: RegistryState, { by, origin }: Context["envelope"]): string | null {
  const person = origin?.person;
  if (person === undefined || isInForce("personIdsInHistories", counters)) return authorInWords(by, person);
  return `${person.name} as ${by}`;
}

export function notRegistered(key: InstanceKey): Failure {
  return failure(
    "not_registered",
    `${key.id} is not registered in service ${key.service} of namespace ${key.namespace}; register it again`,
  );
}
