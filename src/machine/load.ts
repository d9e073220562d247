/**
 * Builds the state from its records, exactly as it was when they were taken.
 *
 * Each step reads one record, or does as little as that, because a large state takes seconds and a member has other
 * work meanwhile. The records come from our own storage, which has verified their checksums. Records that do not fit
 * together come from a bug or from a newer release, and end the start.
 */

import { decode, FieldReader } from "../lib/message-pack.ts";
import { compareText, splitNames } from "../lib/names.ts";
import { KeyLease } from "../keyspace/key-lease.ts";
import { StoredKey } from "../keyspace/stored-key.ts";
import { registryLimits } from "../registry/limits.ts";
import type { Instance } from "../registry/model.ts";
import type { ServiceEvent } from "../registry/commands.ts";
import type { HistoryEvent } from "../registry/view.ts";
import { HistoryLine, readHistoryEvent } from "../registry/state/history.ts";
import { ServiceChange } from "../registry/state/service-change.ts";
import { KeptResult } from "./idempotency.ts";
import { ParkedOverride } from "../registry/state/parked-overrides.ts";
import { Registration } from "../registry/state/registration.ts";
import type { Service } from "../registry/state/service.ts";
import { readEvent } from "./event-codec.ts";
import { MachineState } from "./state.ts";
import { UnknownCommandError } from "./command-codec.ts";
import { fieldsOf, type StateRecord } from "../state/record-format.ts";
import type { Recorded } from "../state/records.ts";
import { commandVersion } from "../state/versions.ts";
import { AuditRecord } from "../administration/audit-trail.ts";
import { TokenRecord } from "../administration/tokens.ts";
import { QuotaRecord, readQuota } from "../state/quotas.ts";
import { Barrier } from "./barrier.ts";

/** @param records In order of their keys. */
export function* loadState(records: Iterable<StateRecord>): Generator<undefined, MachineState> {
  const loading = new Loading();
  for (const [key, bytes] of records) {
    loading.read(key, bytes);
    yield;
  }
  yield* loading.finish();
  return loading.state;
}

interface StoredEvent {
  readonly revision: number;
  readonly bytes: Uint8Array;
}

/** The change that made an instance what it is, from the instance's record. */
interface ChangeOfInstance {
  readonly revision: number;
  readonly at: number;
  readonly line: HistoryEvent;
  readonly service: Service;
  readonly registration: Registration;
}

class Loading {
  readonly state = new MachineState();
  readonly #events: StoredEvent[] = [];
  readonly #changesOfInstances: ChangeOfInstance[] = [];
  /** The same for those that the window of events has dropped: the newest of each service, which its history may have. */
  readonly #olderChanges = new Map<Service, ChangeOfInstance[]>();
  readonly #leaseBlocks: StateRecord[] = [];
  /** By revision: those that an event may have told of. */
  readonly #instances = new Map<number, Instance>();
  /** Services whose own record has not come yet, and the record that named them. */
  readonly #expected = new Map<Service, string>();
  #isEmpty = true;
  #hasCounters = false;

  read(key: string, bytes: Uint8Array): void {
    const record = this.#recordOf(key, bytes);
    if (record !== null) this.state.registry.changed.loaded(record, bytes);
  }

  /** Null for events and leases: those are read at the end. */
  #recordOf(key: string, bytes: Uint8Array): Recorded | null {
    const { state } = this;
    const value = fieldsOf(bytes);
    const [kind = ""] = key.split("/", 1);
    // The names of keys are written as they are.
    const isOfKeys = kind === "key" || kind === "owned-key" || kind === "key-lease";
    const [, namespace = "", name = "", last = ""] = isOfKeys ? [] : splitNames(key);
    this.#isEmpty = false;
    switch (kind) {
      case "meta":
        return this.#readCounters(key, value);
      case "service":
        return this.#readService(state.registry.catalog.ensure(namespace, name), key, value);
      case "history": {
        const service = this.#serviceOf(namespace, name, key);
        const event = decode(value, key, (fields) => readHistoryEvent(Number(last), fields));
        const line = new HistoryLine(service.namespace, service.name, event);
        service.history.push(line);
        return line;
      }
      case "instance":
      case "registration":
        return this.#readInstance(this.#serviceOf(namespace, name, key), last, key, value);
      case "key":
      case "owned-key": {
        const stored = decode(value, key, (fields) => StoredKey.read(fields, state.registry.usage));
        state.keyspace.load(stored);
        return stored;
      }
      case "key-lease": {
        const lease = decode(value, key, (fields) => KeyLease.read(fields));
        if (!state.registry.leases.load(lease)) throw broken(key, "its slot belongs to another");
        state.keyspace.loadLease(lease);
        return lease;
      }
      case "lease-block":
        this.#leaseBlocks.push([key, bytes]);
        return null;
      case "event":
        this.#events.push({ revision: Number(namespace), bytes });
        return null;
      case "idempotency": {
        const kept = decode(value, key, (fields) => KeptResult.read(Number(namespace), fields));
        state.keptResults.load(kept);
        return kept;
      }
      case "override": {
        const parked = decode(value, key, (fields) => ParkedOverride.read(Number(namespace), fields));
        state.registry.parkedOverrides.load(parked);
        return parked;
      }
      case "barrier":
        return new Barrier();
      case "token": {
        const token = decode(value, key, (fields) => TokenRecord.read(fields));
        state.tokens.load(token);
        return token;
      }
      case "quota": {
        const quota = new QuotaRecord(decode(value, key, readQuota));
        state.registry.quotas.load(quota);
        return quota;
      }
      case "trail": {
        const entry = decode(value, key, (fields) => AuditRecord.read(Number(namespace), fields));
        state.auditTrail.load(entry);
        return entry;
      }
      default:
        throw broken(key, "its kind is unknown; a newer release may have written it");
    }
  }

  /** The steps that need all records. */
  *finish(): Generator<undefined> {
    const { state } = this;
    if (this.#isEmpty) return;
    if (!this.#hasCounters) throw broken("meta", "it is missing");
    const [unknown] = this.#expected;
    if (unknown !== undefined) throw broken(unknown[1], "its service has no record");
    for (const record of this.#leaseBlocks) {
      this.#readLeases(record);
      yield;
    }
    yield* state.registry.leases.loaded();
    const inOrder = [
      ...this.#events,
      ...this.#changesOfInstances,
      ...[...this.#olderChanges.values()].flat(),
    ].sort(byRevision);
    for (const event of inOrder) {
      if ("bytes" in event) state.registry.changed.loaded(this.#readEvent(event), event.bytes);
      else this.#addChangeOfInstance(event);
      yield;
    }
    const empty = [...state.registry.catalog.services()].filter((service) => service.emptySince !== null);
    for (const service of empty.sort(byEmptiness)) state.registry.catalog.queueIfEmpty(service);
  }

  #readLeases([key, bytes]: StateRecord): void {
    const { leases, changed } = this.state.registry;
    const [, number] = splitNames(key);
    const block = decode(fieldsOf(bytes), key, (fields) => leases.readBlock(Number(number), fields));
    changed.loaded(block, bytes);
  }

  #readCounters(key: string, value: Uint8Array): Recorded {
    const { counters, changed } = this.state.registry;
    this.#hasCounters = true;
    decode(value, key, (fields) => counters.read(fields));
    const { commandVersion: version } = counters;
    if (version > commandVersion) throw new UnknownCommandError(`commands of version ${version}`);
    changed.useVersion(version);
    return counters;
  }

  #readService(service: Service, key: string, value: Uint8Array): Recorded {
    decode(value, key, (fields) => service.read(fields));
    this.#expected.delete(service);
    return service;
  }

  #readInstance(service: Service, id: string, key: string, value: Uint8Array): Recorded {
    const { namespace, name } = service;
    const registration = decode(value, key, (fields) => {
      const holdsChange = key.startsWith("registration/");
      const read = Registration.read({ namespace, service: name, id: copyOf(id) }, holdsChange, fields);
      if (fields.hasMore())
        fields.nestedOrNull("change", (inner) => this.#readChangeOfInstance(service, read, inner));
      if (fields.hasMore()) read.owner = this.state.registry.usage.sharedName(fields.text());
      return read;
    });
    const { instance } = registration;
    service.add(registration);
    if (registration.isProtected) service.protectedCount += 1;
    if (!this.state.registry.leases.load(registration)) throw broken(key, "its lease belongs to another");
    this.state.registry.noteOverrideEnd(registration);
    this.state.registry.noteCheckDeadlines(registration);
    this.state.registry.byNode.add(registration);
    const [firstEvent] = this.#events;
    if (firstEvent !== undefined && instance.revision >= firstEvent.revision)
      this.#instances.set(instance.revision, instance);
    return registration;
  }

  #readChangeOfInstance(service: Service, registration: Registration, fields: FieldReader): void {
    const { revision } = registration.instance;
    const at = fields.integer();
    const change = { revision, at, line: readHistoryEvent(revision, fields), service, registration };
    // The counters are known here: `meta` comes before `registration`.
    if (this.#isInWindow(revision)) return void this.#changesOfInstances.push(change);
    const older = this.#olderChanges.get(service) ?? [];
    older.push(change);
    // A large service has far more instances than lines of history.
    const { historyPerService } = registryLimits;
    const isTooLong = older.length >= 2 * historyPerService;
    this.#olderChanges.set(service, isTooLong ? older.sort(byRevision).slice(-historyPerService) : older);
  }

  #addChangeOfInstance({ revision, at, line, service, registration }: ChangeOfInstance): void {
    const event = { type: "put", revision, instance: registration.instance } as const;
    const kept = this.#isInWindow(revision) ? event : null;
    this.#addChange(new ServiceChange(service, { at, line, event: kept }, registration), service);
  }

  #readEvent({ revision, bytes }: StoredEvent): Recorded {
    const { events } = this.state;
    const fields = new FieldReader(fieldsOf(bytes), `event ${revision}`);
    const at = fields.integer();
    const decoded = fields.nestedOrNull("event", (inner) => readEvent(revision, inner));
    // The event of an instance that has not changed since shares it, to save memory.
    const instance = this.#instances.get(revision);
    const event = instance === undefined ? decoded : ({ type: "put", revision, instance } as const);
    // Events of keys, and those from before version 5 of the commands, have no line of history.
    const record =
      event !== null && !fields.hasMore()
        ? events.load(event, at)
        : fields.nested("change", (inner) =>
            this.#readChange(at, event as ServiceEvent | null, revision, inner),
          );
    fields.end();
    return record;
  }

  #readChange(at: number, event: ServiceEvent | null, revision: number, fields: FieldReader): Recorded {
    const [namespace, name] = [fields.text(), fields.text()];
    const service = this.state.registry.catalog.service(namespace, name);
    const line = readHistoryEvent(revision, fields);
    const kept = this.#isInWindow(revision) ? event : null;
    const change = new ServiceChange(service ?? { namespace, name }, { at, line, event: kept }, null);
    this.#addChange(change, service);
    return change;
  }

  #isInWindow(revision: number): boolean {
    const { counters } = this.state.registry;
    return revision > counters.revision - counters.events;
  }

  /** Adds it to the window of events and to the history, except where these had dropped it. */
  #addChange(change: ServiceChange, service: Service | null): void {
    const { events, registry } = this.state;
    const { revision } = change.line;
    if (this.#isInWindow(revision)) events.load(change, change.at);
    if (service !== null && revision >= service.firstRevision)
      service.keepInHistory(change, registry.changed);
    else change.leaveHistory(registry.changed);
  }

  #serviceOf(namespace: string, name: string, key: string): Service {
    const known = this.state.registry.catalog.service(namespace, name);
    if (known !== null) return known;
    const service = this.state.registry.catalog.ensure(namespace, name);
    this.#expected.set(service, key);
    return service;
  }
}

function byRevision(left: { readonly revision: number }, right: { readonly revision: number }): number {
  return left.revision - right.revision;
}

/** Revisions are equal only after a leap. Then any order will do that is the same on all members. */
function byEmptiness(left: Service, right: Service): number {
  return (
    (left.emptySince ?? 0) - (right.emptySince ?? 0) ||
    left.revision - right.revision ||
    compareText(left.recordKey, right.recordKey)
  );
}

/** Copies the text, because a substring keeps the whole key in memory. */
function copyOf(text: string): string {
  return Buffer.from(text).toString();
}

function broken(key: string, why: string): Error {
  return new Error(`the state snapshot cannot be read at ${key}: ${why}`);
}
