/**
 * Register: the same declaration from the same session only renews. Everything else is a new registration
 * with a new incarnation.
 */

import { hasAtMost } from "../../../base/lib/characters.ts";
import { checksFault } from "../check-faults.ts";
import type { Monitoring, RegistryResult, Register } from "../commands.ts";
import { failure, type Failure } from "../../common/failure.ts";
import {
  canonicalDeclaration,
  changedFields,
  declarationFault,
  isWhole,
  nameFault,
  tooLong,
} from "../declaration.ts";
import { noteRegistration } from "../hearing.ts";
import { limitsOf, registryLimits } from "../limits.ts";
import { type Declaration, type Drain, type HealthRules, type Instance } from "../model.ts";
import { Registration } from "../data/registration.ts";
import { announceAdded, firstInstance, type Context } from "./change.ts";
import { areSameChecks, checksFor, restartChecks } from "./checks.ts";
import { inheritsAbandonedCheck, noteArrival } from "./dead-machines.ts";
import { claimDecisions, drainAfter } from "./decisions.ts";
import { releaseTwins } from "../../legacy/registry/twins-before-10.ts";
import { changeAlive, keepAlive } from "./keep-alive.ts";
import { checkRevision } from "./preconditions.ts";
import { isInForce } from "../../common/versions.ts";

const leaseOnly: Monitoring = { checks: [], hasLease: true, node: null };

export function applyRegister(context: Context, command: Register): RegistryResult {
  const present = context.state.catalog.find(command);
  const refused = commandFault(context, command) ?? checkPreconditions(command, present);
  if (refused !== null) return refused;
  noteArrival(context, command);
  const declared = canonicalDeclaration(command.declared);
  if (present === null) return registerNew(context, command, declared);
  const { instance } = present;
  const { monitoring = leaseOnly } = command;
  // Clients that send no session cannot be told apart: with the same declaration they count as one.
  if (
    instance.session !== command.session ||
    changedFields(instance.declared, declared).length > 0 ||
    !isSameHealth(instance.health, command.health) ||
    !isSameMonitoring(instance, monitoring) ||
    inheritsAbandonedCheck(context.state, instance)
  )
    return replace(context, present, command, declared);
  takeOver(context, present);
  keepAlive(context, present);
  restartChecks(context, present, monitoring.checks, present);
  return registered(present, { created: false, changed: present.instance !== instance });
}

/** A program that got another token repeats its registration unchanged. Nothing visible changes. */
function takeOver({ state, envelope }: Context, present: Registration): void {
  if (!isInForce("everythingCounts", state.counters)) return;
  const owner = state.ownerFor(envelope);
  if (owner === null || owner === present.owner) return;
  state.catalog.serviceOf(present.instance).changeOwner(present, owner);
  state.changed.put(present);
}

function noteSender({ state, envelope: { origin } }: Context, registration: Registration): void {
  if (origin !== undefined) state.senders.set(registration, origin.address);
}

function registered(
  { instance }: Registration,
  what: { readonly created: boolean; readonly changed: boolean },
): RegistryResult {
  return { ok: true, kind: "register", instance, revision: instance.revision, ...what };
}

function commandFault({ state }: Context, command: Register): Failure | null {
  const { commandVersion } = state.counters;
  if (command.session !== null && !hasAtMost(registryLimits.sessionChars, command.session)) {
    return failure("invalid_argument", tooLong("session", registryLimits.sessionChars));
  }
  const fault =
    nameFault(command, commandVersion) ??
    declarationFault(command.declared, limitsOf(commandVersion)) ??
    healthFault(command.health) ??
    monitoringFault(command.monitoring ?? leaseOnly);
  return fault === null ? null : failure("invalid_argument", fault);
}

function healthFault(health: HealthRules | undefined): string | null {
  if (health === undefined) return null;
  const { ttlMsMax, checksChars } = registryLimits;
  if (!isWhole(health.keepDownMs, 0, ttlMsMax))
    return `keepDownMs must be a whole number from 0 to ${ttlMsMax}`;
  return hasAtMost(checksChars, health.checks) ? null : tooLong("checks", checksChars);
}

function monitoringFault({ checks, node }: Monitoring): string | null {
  const { hostChars } = registryLimits;
  if (node !== null && (node === "" || !hasAtMost(hostChars, node)))
    return `node must have 1 to ${hostChars} characters`;
  return checks.length === 0 ? null : checksFault(checks);
}

function isSameMonitoring(instance: Instance, { checks, hasLease, node }: Monitoring): boolean {
  return instance.hasLease === hasLease && instance.node === node && areSameChecks(instance.checks, checks);
}

function isSameHealth(left: HealthRules | null, right: HealthRules | undefined): boolean {
  return left?.keepDownMs === right?.keepDownMs && left?.checks === right?.checks;
}

function checkPreconditions(command: Register, present: Registration | null): Failure | null {
  if (command.ifAbsent && present !== null) {
    return failure(
      "precondition_failed",
      `${command.id} is already registered in service ${command.service}`,
      present.instance.revision,
    );
  }
  return checkRevision(command, present, command.ifRevision);
}

/** `returning`: what a service keeps that was removed for silence. */
export function registerNew(
  context: Context,
  command: Register,
  declared: Declaration,
  returning?: { readonly owner: string | null; readonly drain: Drain | null },
): RegistryResult {
  const { state, envelope } = context;
  const service = state.catalog.ensure(command.namespace, command.service);
  const { checks, hasLease, node } = command.monitoring ?? leaseOnly;
  const retained = claimDecisions(state, service, command);
  const instance = firstInstance(state, {
    // The service's own strings, so that instances do not each hold a copy of its name.
    namespace: service.namespace,
    service: service.name,
    id: command.id,
    session: command.session,
    declared,
    override: retained?.override ?? null,
    registeredAt: envelope.at,
    suspect: false,
    health: command.health ?? null,
    hasLease,
    node,
    checks: checksFor(context, service, { declared, checks }, null),
    lapsed: false,
    held: null,
    drain: returning?.drain ?? retained?.drain ?? null,
  });
  const registration = new Registration(
    instance,
    state.leases.freeSlot(),
    isInForce("oneRecordPerChange", state.counters),
  );
  registration.heardAt = registration.heardSince = state.now;
  registration.owner = returning ? returning.owner : state.ownerFor(envelope);
  noteSender(context, registration);
  if (retained?.override) registration.overrideOwner = retained.owner;
  service.add(registration);
  state.index(registration);
  state.changed.put(registration);
  grantLease(context, registration);
  const hasInherited = retained?.isOfAddress === true && (retained.override ?? retained.drain) !== null;
  announceAdded(context, service, registration, hasInherited ? "decisionsOfAddress" : null);
  restartChecks(context, registration, checks, null);
  releaseTwins(context, service, registration);
  return registered(registration, { created: true, changed: true });
}

function replace(
  context: Context,
  present: Registration,
  command: Register,
  declared: Declaration,
): RegistryResult {
  const { session, health = null } = command;
  const { checks, hasLease, node } = command.monitoring ?? leaseOnly;
  const { instance, checkDeadlines } = present;
  const service = context.state.catalog.serviceOf(instance);
  const isTakeover = present.instance.session !== session;
  const reason = isTakeover ? "registered by another session" : "registered with another declaration";
  noteRegistration(context.state, present, declared);
  noteSender(context, present);
  // The connection belonged to the old incarnation.
  present.connection = 0;
  context.state.leases.release(present);
  // The heap orders equal times by incarnation, which changes now.
  context.state.checkEnds.delete(present.slot);
  service.changeOwner(present, context.state.ownerFor(context.envelope));
  changeAlive(
    context,
    present,
    {
      isNewRegistration: true,
      session,
      declared,
      health,
      registeredAt: context.envelope.at,
      hasLease,
      node,
      checks: checksFor(context, service, { declared, checks }, instance),
      drain: drainAfter(instance, command),
    },
    { type: "replaced", reason },
  );
  grantLease(context, present);
  restartChecks(context, present, checks, { instance, checkDeadlines });
  return registered(present, { created: false, changed: true });
}

function grantLease({ state, envelope }: Context, registration: Registration): void {
  const dueAt = state.leaseEnd(registration);
  state.leases.grant(registration, dueAt, state.memberNumber(envelope.member));
  state.noteOverrideEnd(registration);
}
