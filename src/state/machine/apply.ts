/** Applies one entry: its commands in order, with nothing in between, and then the removal of old data. */

import { isReserved } from "../../base/lib/reserved.ts";
import { beginReaping } from "../registry/apply/dead-machines.ts";
import { kindNumbers, UnknownCommandError } from "./command-codec.ts";
import type {
  Batch,
  Command,
  CommandBatch,
  CommandResult,
  Envelope,
  InstanceCommand,
  RegistryEvent,
} from "./commands.ts";
import type { KeyspaceContext } from "../keyspace/keyspace.ts";
import { deleteKeysOf } from "../keyspace/key-changes.ts";
import { applyGrantLease, applyRenewLease, applyRevokeLease } from "../keyspace/leases.ts";
import type { NodeWrites, TransactionResult } from "../keyspace/commands.ts";
import { endsCommand, transactionOf, withFirstPutOnly } from "../keyspace/node-writes.ts";
import { applyTransaction } from "../keyspace/transaction.ts";
import { registryLimits } from "../registry/limits.ts";
import { overdueWaits } from "../legacy/machine/due-before-10.ts";
import { commandFingerprint, KeptResult } from "./idempotency.ts";
import { applyExpire, applyReleaseHeld, applyRenew } from "./renew-and-expire.ts";
import type { MachineState } from "./state.ts";
import { failure } from "../common/failure.ts";
import type { Deregister, RegistryResult } from "../registry/commands.ts";
import { applyReportsWithReturns } from "../registry/apply/return.ts";
import { applyDeregister } from "../registry/apply/deregister.ts";
import { applyChangeHolds, applyNoteTrouble } from "../registry/apply/holds.ts";
import { applySetOverride } from "../registry/apply/override.ts";
import { applyPatch } from "../registry/apply/patch.ts";
import { applyPresence } from "../registry/apply/presence.ts";
import { applyRegister } from "../registry/apply/register.ts";
import { applyRemoveService, forget } from "../registry/apply/remove-service.ts";
import { applyRenewOne } from "../registry/apply/renew.ts";
import type { RegistryState } from "../registry/data/registry-state.ts";
import type { Service } from "../registry/data/service.ts";
import { ServiceChange } from "../registry/data/service-change.ts";
import { applySetSettings } from "../registry/apply/settings.ts";
import { commandVersion, isInForce } from "../common/versions.ts";
import { applyAdministration } from "../administration/apply.ts";
import { isAdministration, type AdministrationCommand } from "../administration/commands.ts";
import {
  actionOf,
  actionOnInstance,
  actionsOnKeys,
  isAction,
  reversalOf,
} from "../administration/audited.ts";
import { quotaFault } from "../administration/quota-faults.ts";
import type { AuditEntry, Action } from "../administration/view.ts";
import { barriersBetween } from "./barrier.ts";

/** The results and events of one entry. */
export interface AppliedBatch {
  /** One for each envelope, in order. */
  readonly results: CommandResult[];
  /** In order of revision, without a gap: the registry's revision has risen by their number. */
  readonly events: RegistryEvent[];
  /** The new entries of the audit trail. */
  readonly audited: AuditEntry[];
}

interface EntryContext extends KeyspaceContext {
  readonly machine: MachineState;
  readonly envelope: Envelope;
  readonly events: (RegistryEvent | ServiceChange)[];
  readonly audited: AuditEntry[];
}

export function applyBatch(machine: MachineState, batch: CommandBatch): AppliedBatch {
  refuseUnknown(batch);
  const { registry: state, keyspace, events: window } = machine;
  // A new cluster has no older release to go back to.
  if (batch.version > state.counters.commandVersion && state.counters.revision > 0)
    for (const barrier of barriersBetween(state.counters.commandVersion, batch.version))
      state.changed.put(barrier);
  const hadReaping = isInForce("machinesEnd", state.counters);
  state.counters.commandVersion = Math.max(state.counters.commandVersion, batch.version);
  state.changed.useVersion(state.counters.commandVersion);
  if (!hadReaping && isInForce("machinesEnd", state.counters)) beginReaping(state);
  state.backlog.beginEntry(state.counters);
  const changes: (RegistryEvent | ServiceChange)[] = [];
  const audited: AuditEntry[] = [];
  const { historyBytes } = state.usage;
  const results = batch.envelopes.map((envelope) =>
    applyOnce({ machine, state, keyspace, events: changes, audited, envelope }),
  );
  const events = changes.map((change) => (change instanceof ServiceChange ? change.event : change));
  for (const change of changes) window.push(change, state.now, state.counters.commandVersion);
  removeOldData(machine);
  state.histories.trim(historyBytes);
  state.counters.events = window.size;
  return { results, events, audited };
}

/** Runs first, so that a member that stops never has half of an entry in its state. */
function refuseUnknown(batch: CommandBatch): void {
  if (batch.version > commandVersion) {
    throw new UnknownCommandError(`commands of version ${batch.version}`);
  }
  for (const { command } of batch.envelopes) {
    const operations = command.kind === "batch" ? command.operations : [];
    for (const { kind } of [command, ...operations]) {
      if (!Object.hasOwn(kindNumbers, kind)) throw new UnknownCommandError(`a command of kind ${kind}`);
    }
  }
}

/**
 * A repeat with the same idempotency key gets the first result again, even a failure: the client has seen
 * it.
 */
function applyOnce(context: EntryContext): CommandResult {
  const { state, envelope, machine } = context;
  const { command, idempotencyKey: key } = envelope;
  const { keptResults } = machine;
  if (key === null) return applyAudited(context);
  const fingerprint = commandFingerprint(command);
  const owner = isInForce("poolShares", state.counters) ? state.ownerFor(envelope) : null;
  const kept = keptResults.find({ owner, key, fingerprint }, state.now);
  if (kept !== null) {
    if (kept.fingerprint === fingerprint) return kept.result;
    const detail = `the idempotency key ${key} was used for another request; use a new one`;
    return { ...failure("conflict", detail), subcode: "idempotency_key_reused" };
  }
  const result = applyAudited(context);
  state.counters.keptResultSequence += 1;
  const sequence = state.counters.keptResultSequence;
  keptResults.keep(new KeptResult({ owner, key, sequence, at: state.now, fingerprint, result }));
  return result;
}

function applyAudited(context: EntryContext): CommandResult {
  const { command } = context.envelope;
  if (command.kind === "nodeWrites") return applyNodeWrites(context, command);
  return withAudit(context, () => applyCommand(context, command));
}

function applyNodeWrites(context: EntryContext, command: NodeWrites): CommandResult {
  const results: TransactionResult[] = [];
  for (const write of command.writes) {
    const result = withAudit(context, () => applyTransaction(context, transactionOf(command, write)));
    results.push(write.kind === "create" ? withFirstPutOnly(result) : result);
    if (endsCommand(result)) break;
  }
  return { ok: true, kind: "nodeWrites", results };
}

function withAudit<Result extends CommandResult>(context: EntryContext, apply: () => Result): Result {
  const { envelope, events, machine, audited } = context;
  const { origin } = envelope;
  const eventsBefore = events.length;
  const result = apply();
  if (origin === undefined || !result.ok) return result;
  const ofPerson = origin.person === undefined ? [] : actionsOnInstances(envelope.command, result);
  for (const action of [...ofPerson, ...actionsOf(context, events.slice(eventsBefore))])
    audited.push(machine.auditTrail.add(envelope, origin, action));
  return result;
}

function actionsOnInstances(command: Command, result: CommandResult): readonly Action[] {
  if (!result.ok) return [];
  if (command.kind === "batch" && result.kind === "batch")
    return command.operations.flatMap((operation, i) => actionsOnInstances(operation, result.results[i]!));
  if (command.kind !== "patch" && command.kind !== "deregister") return [];
  // The records of links and nodes are instances too, but no operator knows them as such.
  const action = isReserved(command.namespace) ? null : actionOnInstance(command);
  return action === null ? [] : [action];
}

function actionsOf(
  { state, envelope, keyspace }: EntryContext,
  events: EntryContext["events"],
): readonly Action[] {
  const { command } = envelope;
  if (isAction(command)) return [actionOf(command)];
  const reversal =
    command.kind === "patch" && isInForce("auditByToken", state.counters) ? reversalOf(command) : null;
  if (reversal !== null) return [reversal];
  const changes = events.flatMap((event) => ("changes" in event ? event.changes : []));
  return actionsOnKeys(changes, state.ownerFor(envelope), {
    commandVersion: state.counters.commandVersion,
    atEndOf: (lease) => keyspace.lease(lease)?.lease.atEnd ?? null,
  });
}

function applyCommand(context: EntryContext, command: Exclude<Command, NodeWrites>): CommandResult {
  if (isAdministration(command)) return administer(context, command);
  switch (command.kind) {
    case "register":
    case "renewOne":
    case "patch":
    case "deregister":
      return applyToInstance(context, command);
    case "renew":
      return applyRenew(context, command);
    case "expire":
      return applyExpire(context, command);
    case "releaseHeld":
      return applyReleaseHeld(context, command);
    case "noteTrouble":
      return applyNoteTrouble(context, command, overdueWaits(context));
    case "changeHolds":
      return applyChangeHolds(context, command);
    case "setOverride":
      return applySetOverride(context, command);
    case "setSettings":
      return applySetSettings(context, command);
    case "presence":
      return applyPresence(context, command);
    case "batch":
      return applyOperations(context, command);
    case "removeService":
      return applyRemoveService(context, command);
    case "reportChecks":
      return applyReportsWithReturns(context, command);
    case "transaction":
      return applyTransaction(context, command);
    case "grantLease":
      return applyGrantLease(context, command);
    case "renewLease":
      return applyRenewLease(context, command);
    case "revokeLease":
      return applyRevokeLease(context, command);
  }
}

function administer(
  { machine, state, envelope }: EntryContext,
  command: AdministrationCommand,
): CommandResult {
  const { commandVersion } = state.counters;
  const result = applyAdministration(
    {
      tokens: machine.tokens,
      logins: machine.logins,
      quotas: state.quotas,
      at: envelope.at,
      commandVersion,
    },
    command,
  );
  if (result.ok && command.kind === "removeToken")
    state.removedServices.forgetAll(({ owner }) => owner === command.name);
  return result;
}

function applyToInstance(context: KeyspaceContext, command: InstanceCommand): RegistryResult {
  switch (command.kind) {
    case "register":
      return quotaFault(context, command) ?? applyRegister(context, command);
    case "renewOne":
      return applyRenewOne(context, command);
    case "patch":
      return quotaFault(context, command) ?? applyPatch(context, command);
    case "deregister":
      return deregister(context, command);
  }
}

function applyOperations(context: KeyspaceContext, { operations }: Batch): CommandResult {
  const results = operations.map((operation) => applyToInstance(context, operation));
  return { ok: true, kind: "batch", results, revision: context.state.counters.revision };
}

/** The keys that have announced the instance are deleted with it. */
function deregister(context: KeyspaceContext, command: Deregister): RegistryResult {
  const { catalog, counters } = context.state;
  const { incarnation = 0 } = catalog.find(command) ?? {};
  const result = applyDeregister(context, command);
  if (!result.ok || catalog.find(command) !== null) return result;
  if (incarnation !== 0) deleteKeysOf(context, incarnation);
  return { ok: true, kind: "deregister", revision: counters.revision };
}

/**
 * With every entry and within bounds, so that all members remove the same. None of it is a visible change.
 */
function removeOldData({ registry: state, keyspace, events, keptResults }: MachineState): void {
  const limit = registryLimits.tidiedPerEntry;
  if (!isInForce("eventsOfAnyAge", state.counters)) events.dropOld(state.now, limit);
  keptResults.tidy(state.now, limit);
  state.retainedOverrides.tidy(state.now, limit);
  state.removedServices.tidy(state.now, limit);
  keyspace.deletedLocks.tidy(state.now, limit);
  state.leases.tidy(state.now, limit);
  forgetEmptyServices(state, limit);
}

function forgetEmptyServices(state: RegistryState, limit: number): void {
  const { catalog, counters, quotas } = state;
  for (const owner of catalog.emptiedBy) {
    const surplus = (): Service | null => catalog.empty.oldestBeyond(owner, quotas.bytesOf(owner));
    for (let service = surplus(); service !== null; service = surplus()) forget(state, service);
  }
  catalog.emptiedBy.clear();
  for (let i = 0; i < limit; i += 1) {
    const service = catalog.empty.oldest();
    const { emptySince } = service ?? { emptySince: null };
    if (service === null || emptySince === null) return;
    const isOld = emptySince <= state.now - registryLimits.emptyServiceKeptMs;
    const areMany =
      isInForce("emptyServicesBounded", counters) && catalog.empty.size > registryLimits.emptyServicesKept;
    if (!isOld && !areMany) return;
    forget(state, isOld ? service : catalog.empty.oldestOfLargestShare()!);
  }
}
