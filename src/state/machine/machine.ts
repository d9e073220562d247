/**
 * The replicated state machine: instances and keys. It applies committed entries, returns their results and
 * events, and serves queries.
 *
 * It is deterministic: the same entries in the same order give the same state, records and hash on every member.
 */

import { versionToWrite } from "../common/versions.ts";
import { noInstances } from "../../base/lib/instance-counts.ts";
import { compareText } from "../../base/lib/names.ts";
import { takeSteps } from "../../base/lib/steps.ts";
import { addressOf } from "../registry/silence.ts";
import { applyBatch, type AppliedBatch } from "./apply.ts";
import { firstDue } from "./due.ts";
import { ExpiryView } from "./expiry-view.ts";
import type { CommandBatch, CommandResult } from "./commands.ts";
import { selectHistory } from "../registry/data/history.ts";
import { loadState } from "./load.ts";
import { instanceOf } from "../keyspace/described-instance.ts";
import { keysBefore } from "../keyspace/keys-before.ts";
import type { Access } from "../administration/tokens.ts";
import type { Key, KeyRange, KeyRoot, LockDelay } from "../keyspace/model.ts";
import { StoredKey } from "../keyspace/stored-key.ts";
import {
  defaultServiceSettings,
  type Instance,
  type InstanceKey,
  type ServiceSettings,
  type Declaration,
} from "../registry/model.ts";
import { matches, mismatches, noConditions } from "../registry/query.ts";
import type { StateRecord } from "../common/record-format.ts";
import type { UsageView } from "../common/usage.ts";
import type { StateChanges } from "../common/records.ts";
import { hasChecks } from "../registry/data/service.ts";
import { findSoleKeys } from "../legacy/machine/sole-key-before-9.ts";
import { MachineState } from "./state.ts";
import type { KeyQuery, KeysFound, KeyspaceUse, LeaseState } from "../keyspace/view.ts";
import type {
  Deadline,
  HistoryEvent,
  HistoryQuery,
  InstanceFilter,
  NamespaceSummary,
  ServiceSummary,
} from "../registry/view.ts";
import type { EventsSince, MachineView, QuotaUse } from "./view.ts";
import { keyspaceLimitsOf } from "../keyspace/limits.ts";
import { bytesOf, leaseHeapBytes } from "../keyspace/keyspace.ts";
import type { AdministrationView } from "../administration/view.ts";
import { endSessions } from "../keyspace/ended-sessions.ts";
import { isUnheardSince, lastRestoreKey, readLastRestore, type LastRestore } from "./last-restore.ts";

export const revisionLeap = 2 ** 40;

export class Machine implements MachineView {
  readonly administration: AdministrationView;
  readonly expiry: ExpiryView;
  readonly #state: MachineState;
  /** Read once, because every renewal needs it, and no entry changes it. */
  #lastRestore: LastRestore | null = null;

  constructor(state: MachineState = new MachineState()) {
    this.#state = state;
    this.expiry = new ExpiryView({ state: state.registry, keyspace: state.keyspace });
    this.administration = {
      tokens: state.tokens,
      logins: state.logins,
      audit: (query) => state.auditTrail.select(query),
    };
  }

  /** Throws when the records do not make a registry: a bug, or a newer release's records. */
  static load(records: Iterable<StateRecord>): Machine {
    const sorted = [...records].sort(([left], [right]) => compareText(left, right));
    return takeSteps(Machine.loadInSteps(sorted), Infinity)!;
  }

  /**
   * The same in steps, a few for each record: there may be millions. The records must come in order of their
   * keys, and are read twice. `earlier`: the machine that the new one will replace, to share memory with.
   */
  static *loadInSteps(records: Iterable<StateRecord>, earlier?: Machine): Generator<undefined, Machine> {
    return new Machine(yield* loadState(records, earlier === undefined ? null : earlier.#state));
  }

  /**
   * Applies one committed entry. Never throws for anything that a client can send. Throws an
   * UnknownCommandError for an entry of a newer release, and then this member must stop.
   */
  apply(batch: CommandBatch, clusterTime: number): AppliedBatch {
    this.#moveClock(clusterTime);
    return applyBatch(this.#state, batch);
  }

  /** Applies an entry without a command: only the cluster time advances. */
  advance(clusterTime: number): void {
    this.#moveClock(clusterTime);
  }

  /**
   * For a state that was restored and may be older than one that clients have seen. Raises the revision to `byClock`.
   * If the clock is behind, it takes the next multiple of 2^40, which no later state of the old cluster has reached.
   *
   * Drops all events, so that every older cursor gets a snapshot. All services get the new revision too, even unknown
   * ones: clients may wait for a revision of a service that was lost.
   */
  leapAhead(byClock = 0): void {
    const { registry, events } = this.#state;
    const { counters, changed, catalog } = registry;
    const nextMultiple = (Math.floor(counters.revision / revisionLeap) + 1) * revisionLeap;
    const revision = byClock > Math.max(counters.revision, revisionLeap) ? byClock : nextMultiple;
    counters.revision = revision;
    counters.forgottenRevision = revision;
    events.clear();
    counters.events = 0;
    changed.put(counters);
    for (const service of catalog.services()) {
      service.revision = revision;
      changed.put(service);
    }
  }

  /** For a restore: see `StoredTokens.follow`. */
  followAccess(later: Access): void {
    this.#state.tokens.follow(later);
  }

  /** The last step of a restore, after `leapAhead`. */
  endSessions(): void {
    endSessions({ state: this.#state.registry, keyspace: this.#state.keyspace });
    takeSteps(findSoleKeys(this.#state), Infinity);
    this.#lastRestore = null;
  }

  /** The cluster time at which the leader must propose the next `expire`, unless a hold keeps it; null for none. */
  nextDeadline(): number | null {
    const { registry } = this.#state;
    if (this.expiry.hasUnfinishedWork) return registry.now;
    return firstDue(registry)?.at ?? null;
  }

  /**
   * The records that changed since the last call. They must be written in one batch, together with the
   * applied index: a part of them would be a state that never existed.
   */
  takeChanges(): StateChanges {
    return this.#state.registry.changed.take();
  }

  /** How many records have changed since they were last taken. */
  get changedCount(): number {
    return this.#state.registry.changed.count;
  }

  get revision(): number {
    return this.#state.registry.counters.revision;
  }

  get commandVersion(): number {
    return this.#state.registry.counters.commandVersion;
  }

  get clusterTime(): number {
    return this.#state.registry.now;
  }

  get instanceCount(): number {
    return this.#state.registry.leases.count - this.#state.keyspace.leaseCount;
  }

  /** Whether anything ends unless it is renewed. */
  get hasLeases(): boolean {
    return this.#state.registry.leases.count > 0;
  }

  instance(key: InstanceKey): Instance | null {
    return this.#state.registry.catalog.find(key)?.instance ?? null;
  }

  ownerOf(key: InstanceKey): string | null {
    return this.#state.registry.catalog.find(key)?.owner ?? null;
  }

  deadline(key: InstanceKey): number | null {
    const registration = this.#state.registry.catalog.find(key);
    return registration?.instance.hasLease === true ? registration.dueAt : null;
  }

  plainDeadline(key: InstanceKey, check?: string): Deadline | null {
    const registration = this.#state.registry.catalog.find(key);
    if (registration === null || registration.connection !== 0 || registration.suspicion !== null)
      return null;
    const { instance, dueAt, checkDeadlines } = registration;
    if (check === undefined) return instance.hasLease ? { dueAt, ttlMs: instance.declared.ttlMs } : null;
    const position = instance.checks.findIndex(({ definition }) => definition.id === check);
    const { definition, result } = instance.checks[position] ?? {};
    if (definition?.kind !== "ttl" || result?.status !== "passing" || result.isHeld) return null;
    return { dueAt: checkDeadlines[position]!, ttlMs: definition.ttlMs };
  }

  isUnheardSinceRestore(key: InstanceKey, check?: string): boolean {
    const restore = (this.#lastRestore ??= readLastRestore(this.key(lastRestoreKey)));
    const registration = restore.revision === 0 ? null : this.#state.registry.catalog.find(key);
    return registration !== null && isUnheardSince(restore, registration, check);
  }

  load(key: InstanceKey): number | null {
    const percent = this.#state.registry.catalog.find(key)?.loadPercent ?? null;
    return percent === null ? null : percent / 100;
  }

  loads(namespace: string, service: string): Readonly<Record<string, number>> {
    const loads: Record<string, number> = {};
    const known = this.#state.registry.catalog.service(namespace, service);
    for (const { instance, loadPercent } of known?.registrations() ?? [])
      if (loadPercent !== null) loads[instance.id] = loadPercent / 100;
    return loads;
  }

  spellings(namespace: string, service: string): readonly string[] {
    return this.#state.registry.catalog.spellings(namespace, service);
  }

  service(namespace: string, service: string): ServiceSummary {
    const known = this.#state.registry.catalog.service(namespace, service);
    return known?.summary() ?? this.#unknownService(namespace, service);
  }

  instances(namespace: string, service: string, given?: Partial<InstanceFilter>): readonly Instance[] {
    const all = this.#state.registry.catalog.service(namespace, service)?.instances() ?? [];
    const filter = given && { ...noConditions, ...given };
    return filter === undefined ? all : all.filter((instance) => matches(instance, filter));
  }

  checkedInstances(): readonly Instance[] {
    const found: Instance[] = [];
    for (const service of this.#state.registry.catalog.services()) {
      if (service.checkedCount === 0) continue;
      for (const instance of service.instances()) if (hasChecks(instance)) found.push(instance);
    }
    return found;
  }

  hasDeadInstanceAt(address: Pick<Declaration, "host" | "port">): boolean {
    const { byDeadAddress, removedServices } = this.#state.registry;
    return byDeadAddress.on(addressOf(address)).length > 0 || removedServices.at(address).length > 0;
  }

  get removedServices(): MachineView["removedServices"] {
    return this.#state.registry.removedServices;
  }

  instancesOn(node: string): readonly Instance[] {
    return this.#state.registry.byNode.on(node).map(({ instance }) => instance);
  }

  explain(namespace: string, service: string, filter: InstanceFilter): ReturnType<MachineView["explain"]> {
    return this.instances(namespace, service)
      .values()
      .map((instance) => {
        const reasons = mismatches(instance, filter);
        return { id: instance.id, returned: reasons.length === 0, reasons };
      });
  }

  services(
    namespace: string,
    options: Parameters<MachineView["services"]>[1] = { prefix: "", after: null, limit: Infinity },
  ): readonly ServiceSummary[] {
    const { prefix, after, limit } = options;
    const found: ServiceSummary[] = [];
    const from = after !== null && after > prefix ? after : prefix;
    for (const service of this.#state.registry.catalog.servicesFrom(namespace, from)) {
      if (found.length >= limit || !service.name.startsWith(prefix)) break;
      if (service.name !== after) found.push(service.summary());
    }
    return found;
  }

  serviceCount(namespace: string): number {
    return this.#state.registry.catalog.serviceCount(namespace);
  }

  namespaces(): readonly NamespaceSummary[] {
    return this.#state.registry.catalog.namespaces();
  }

  settings(namespace: string, service: string): ServiceSettings {
    return (
      this.#state.registry.catalog.service(namespace, service)?.effectiveSettings ?? defaultServiceSettings
    );
  }

  history(namespace: string, service: string, options: HistoryQuery): readonly HistoryEvent[] {
    const known = this.#state.registry.catalog.service(namespace, service);
    return known === null ? [] : selectHistory(known.history, options);
  }

  eventsSince(revision: number): EventsSince {
    return this.#state.events.since(revision, this.revision);
  }

  keptResult(by: string | null, key: string): CommandResult | null {
    const { registry, keptResults } = this.#state;
    return keptResults.findByKey({ owner: registry.ownerFor({ by }), key }, registry.now)?.result ?? null;
  }

  revisionBefore(ageMs: number): number {
    return this.#state.events.revisionAt(this.#state.registry.now - ageMs, this.revision);
  }

  timeOf(revision: number): number {
    return this.#state.events.timeOf(revision) ?? this.#state.registry.now;
  }

  get compactedRevision(): number {
    return this.#state.events.compactedRevision(this.revision);
  }

  get keyBytes(): number {
    return this.#state.keyspace.bytes;
  }

  get keyspaceUse(): KeyspaceUse {
    const { bytes, leaseCount: leases } = this.#state.keyspace;
    const limits = keyspaceLimitsOf(versionToWrite(this));
    const { keyspaceBytes: bytesMax, keyValueBytes: valueBytesMax, leases: leasesMax } = limits;
    return { bytes, bytesMax, valueBytesMax, leases, leasesMax };
  }

  get usage(): UsageView {
    return this.#state.registry.usage;
  }

  quotas(): readonly QuotaUse[] {
    const { quotas } = this.#state.registry;
    return quotas.all().map((quota) => ({ ...quota, used: quotas.used(quota) }));
  }

  /** About how much of the heap the instances, keys and leases take. */
  get heapBytes(): number {
    const { registry, keyspace } = this.#state;
    return registry.usage.instanceBytes + keyspace.heapBytes + keyspace.leaseCount * leaseHeapBytes;
  }

  *serviceSizes(): ReturnType<MachineView["serviceSizes"]> {
    for (const { namespace, name, instanceCount, bytes } of this.#state.registry.catalog.services())
      yield { namespace, name, instances: instanceCount, bytes };
  }

  *keySizes(pageLength: number): ReturnType<MachineView["keySizes"]> {
    for (let from = ""; ;) {
      // The names are byte strings, so all of them come before this end.
      const keys = this.#state.keyspace.range({ name: from, end: "\u0100" }).take(pageLength);
      const page = keys.map((key) => ({ name: key.name, bytes: bytesOf(key) })).toArray();
      if (page.length === 0) return;
      from = `${page.at(-1)!.name}\0`;
      yield page;
    }
  }

  key(name: string): Key | null {
    return this.#state.keyspace.keys.get(name);
  }

  deletedLock(name: string): LockDelay | null {
    return this.#state.keyspace.deletedLocks.delayOf(name);
  }

  keys(range: KeyRange, query: KeyQuery = {}): KeysFound | null {
    const { keyspace } = this.#state;
    if (query.at === undefined) return keyspace.find(range, query);
    const later = this.eventsSince(query.at);
    return later === null ? null : keysBefore(keyspace, later, range, query);
  }

  instanceOf(key: Key): Instance | null {
    const { registry: state, keyspace } = this.#state;
    const stored = key instanceof StoredKey ? key : keyspace.keys.get(key.name);
    return stored === null ? null : (instanceOf({ state, keyspace }, stored)?.instance ?? null);
  }

  keyNamesOf({ incarnation }: Instance): readonly string[] {
    return this.#state.keyspace.announcing.namesOf(incarnation);
  }

  get untypedInstances(): ReadonlySet<{ readonly instance: Instance }> {
    return this.#state.registry.untyped;
  }

  lease(id: string): LeaseState | null {
    return this.#state.keyspace.lease(id)?.state() ?? null;
  }

  leases(root: KeyRoot): readonly LeaseState[] {
    return this.#state.keyspace.leases(root).map((lease) => lease.state());
  }

  /** Takes as long as there are records to encode. */
  stateHash(): string {
    return this.#state.registry.changed.hash();
  }

  /**
   * Encodes records ahead of `stateHash` and `takeChanges`, at most this many. Returns how many are left. There may be
   * hundreds of thousands.
   */
  settle(recordsMax: number): number {
    return this.#state.registry.changed.settle(recordsMax);
  }

  #unknownService(namespace: string, name: string): ServiceSummary {
    const revision = this.#state.registry.counters.forgottenRevision;
    return { namespace, name, revision, instances: noInstances(), protected: false };
  }

  #moveClock(clusterTime: number): void {
    const { counters, changed } = this.#state.registry;
    if (clusterTime < counters.clusterTime) {
      throw new Error(`cluster time went back from ${counters.clusterTime} to ${clusterTime}`);
    }
    counters.clusterTime = clusterTime;
    changed.put(counters);
  }
}
