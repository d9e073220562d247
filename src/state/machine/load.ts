/**
 * Builds the state from its records, exactly as it was when they were taken.
 *
 * Each step reads one record, or does as little as that, because a large state takes seconds and a member has other
 * work meanwhile. The records come from our own storage, which has verified their checksums. Records that do not fit
 * together come from a bug or from a newer release, and end the start.
 */

import { decode, FieldReader } from "../../base/lib/message-pack.ts";
import { compareText, splitNames } from "../../base/lib/names.ts";
import { readAnonymous } from "../administration/codec.ts";
import { DeletedLock } from "../keyspace/deleted-locks.ts";
import { KeyLease } from "../keyspace/key-lease.ts";
import { StoredKey } from "../keyspace/stored-key.ts";
import { registryLimits } from "../registry/limits.ts";
import type { ServiceEvent } from "../registry/commands.ts";
import type { HistoryEvent } from "../registry/view.ts";
import { FollowUp } from "../registry/data/backlog.ts";
import { HistoryLine, readHistoryEvent } from "../registry/data/history.ts";
import { ServiceChange } from "../registry/data/service-change.ts";
import { KeptResult } from "./idempotency.ts";
import { RemovedService } from "../registry/data/removed-services.ts";
import { RetainedOverride } from "../registry/data/retained-overrides.ts";
import { Registration } from "../registry/data/registration.ts";
import type { Service } from "../registry/data/service.ts";
import type { RegistryEvent } from "./commands.ts";
import { readEvent } from "./event-codec.ts";
import { EventBlock, SingleEvent, type KeptEvent } from "./event-records.ts";
import { Originals } from "./originals.ts";
import { comesAfter, kindOf, numberIn } from "./record-keys.ts";
import { findSoleKeys } from "../legacy/machine/sole-key-before-9.ts";
import { MachineState } from "./state.ts";
import { UnknownCommandError } from "./command-codec.ts";
import { fieldsOf, type StateRecord } from "../common/record-format.ts";
import type { Recorded } from "../common/records.ts";
import { commandVersion } from "../common/versions.ts";
import { AuditBlock, SingleAuditEntry } from "../administration/audit-records.ts";
import { TokenRecord, AnonymousRecord } from "../administration/tokens.ts";
import { QuotaRecord, readQuota } from "../common/quotas.ts";
import { LoginRecord } from "../administration/logins.ts";
import { Barrier } from "./barrier.ts";

/**
 * @param records In the order of `recordKinds`. They are read twice: events and kept results come first but are needed
 * last, and a list of them would take more of the heap than they do themselves.
 * @param earlier The state that the new one will replace.
 */
export function* loadState(
  records: Iterable<StateRecord>,
  earlier: MachineState | null,
): Generator<undefined, MachineState> {
  const loading = new Loading(earlier);
  for (const [key, bytes] of records) {
    loading.read(key, bytes);
    yield;
  }
  yield* loading.finish(records);
  return loading.state;
}

/** The change that made an instance what it is, from the instance's record. */
interface ChangeOfInstance {
  readonly revision: number;
  readonly at: number;
  readonly line: HistoryEvent;
  readonly service: Service;
  readonly registration: Registration;
}

interface EventOfBlock {
  readonly revision: number;
  readonly kept: KeptEvent;
}

/** An event that is part of another record. */
type PartOfRecord = ChangeOfInstance | EventOfBlock;

class Loading {
  readonly state = new MachineState();
  readonly #originals: Originals;
  readonly #changesOfInstances: ChangeOfInstance[] = [];
  /** The same for those that the window of events has dropped: the newest of each service, which its history may have. */
  readonly #olderChanges = new Map<Service, ChangeOfInstance[]>();
  readonly #eventsOfBlocks: EventOfBlock[] = [];
  readonly #leaseBlocks: StateRecord[] = [];
  /** Services whose own record has not come yet, and the record that named them. */
  readonly #expected = new Map<Service, string>();
  #isEmpty = true;
  #hasCounters = false;

  constructor(earlier: MachineState | null) {
    this.#originals = new Originals(this.state, earlier);
  }

  read(key: string, bytes: Uint8Array): void {
    const record = this.#recordOf(key, bytes);
    if (record !== null) this.state.registry.changed.loaded(record, bytes);
  }

  /** Null for events, kept results and leases: those are read at the end. */
  #recordOf(key: string, bytes: Uint8Array): Recorded | null {
    const { state } = this;
    const value = fieldsOf(bytes);
    const kind = kindOf(key);
    if (kind === null) throw broken(key, "its kind is unknown; a newer release may have written it");
    this.#isEmpty = false;
    switch (kind) {
      case "meta":
        return this.#readCounters(key, value);
      case "service":
        return this.#readService(key, value);
      case "history": {
        const [, namespace = "", name = ""] = splitNames(key);
        const service = this.#serviceOf(namespace, name, key);
        const event = decode(value, key, (fields) => readHistoryEvent(numberIn(key), fields));
        const line = new HistoryLine(service.namespace, service.name, event);
        state.registry.histories.add(service, line);
        return line;
      }
      case "instance":
      case "registration":
        return this.#readInstance(key, value);
      case "key":
      case "owned-key": {
        const stored = decode(value, key, (fields) =>
          StoredKey.read(fields, state.registry.usage, (copy) => this.#originals.storedKey(copy)),
        );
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
      case "idempotency":
        return null;
      case "override": {
        const retained = decode(value, key, (fields) => RetainedOverride.read(numberIn(key), fields));
        state.registry.retainedOverrides.load(retained);
        return retained;
      }
      case "lock-delay": {
        const lock = decode(value, key, (fields) => DeletedLock.read(numberIn(key), fields));
        state.keyspace.deletedLocks.load(lock);
        return lock;
      }
      case "removed": {
        const removed = decode(value, key, (fields) => RemovedService.read(numberIn(key), fields));
        state.registry.removedServices.load(removed);
        return removed;
      }
      case "follow-up": {
        const followUp = decode(value, key, (fields) => FollowUp.read(fields));
        state.registry.backlog.load(followUp);
        return followUp;
      }
      case "holds":
        decode(value, key, (fields) => state.registry.holds.read(fields));
        return state.registry.holds;
      case "advice-10":
      case "advice-11":
      case "advice-9":
      case "advice":
      case "barrier":
        return new Barrier(kind);
      case "token": {
        const token = decode(value, key, (fields) => TokenRecord.read(fields));
        state.tokens.load(token);
        return token;
      }
      case "token-login": {
        const login = decode(value, key, (fields) => LoginRecord.read(fields));
        state.logins.load(login);
        return login;
      }
      case "tokenless": {
        const anonymous = new AnonymousRecord(decode(value, key, readAnonymous));
        state.tokens.loadAnonymous(anonymous);
        return anonymous;
      }
      case "quota": {
        const quota = new QuotaRecord(decode(value, key, readQuota));
        state.registry.quotas.load(quota);
        return quota;
      }
      case "trail":
      case "trailblock": {
        const Kind = kind === "trail" ? SingleAuditEntry : AuditBlock;
        const record = decode(value, key, (fields) => Kind.read(numberIn(key), fields));
        state.auditTrail.load(record);
        return record;
      }
      case "window":
        return this.#readEventBlock(key, value);
    }
  }

  /** The steps that need all records. */
  *finish(records: Iterable<StateRecord>): Generator<undefined> {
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
    yield* this.#readChangesAndResults(records);
    yield* findSoleKeys(state);
    const empty = [...state.registry.catalog.services()].filter((service) => service.emptySince !== null);
    for (const service of empty.sort(byEmptiness)) state.registry.catalog.queueIfEmpty(service);
  }

  /** Merges the changes that have a record of their own with those from the records of instances and from blocks, by revision. */
  *#readChangesAndResults(records: Iterable<StateRecord>): Generator<undefined> {
    const { changed } = this.state.registry;
    const newestFirst = [
      ...this.#changesOfInstances.splice(0),
      ...this.#eventsOfBlocks.splice(0),
      ...[...this.#olderChanges.values()].flat(),
    ]
      .sort(byRevision)
      .reverse();
    this.#olderChanges.clear();
    for (const [key, bytes] of records) {
      const kind = kindOf(key)!;
      if (comesAfter(kind, "idempotency")) break;
      if (kind === "event") {
        yield* this.#addParts(newestFirst, numberIn(key));
        changed.loaded(this.#readEvent(numberIn(key), bytes), bytes);
      }
      if (kind === "idempotency") changed.loaded(this.#readResult(key, bytes), bytes);
      yield;
    }
    yield* this.#addParts(newestFirst, Infinity);
  }

  #readResult(key: string, bytes: Uint8Array): Recorded {
    const kept = decode(fieldsOf(bytes), key, (fields) =>
      KeptResult.read(numberIn(key), fields, (result) => this.#originals.result(result)),
    );
    this.state.keptResults.load(kept);
    return kept;
  }

  #readLeases([key, bytes]: StateRecord): void {
    const { leases, changed } = this.state.registry;
    const block = decode(fieldsOf(bytes), key, (fields) => leases.readBlock(numberIn(key), fields));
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

  #readService(key: string, value: Uint8Array): Recorded {
    const [, namespace = "", name = ""] = splitNames(key);
    const service = this.state.registry.catalog.ensure(namespace, name);
    decode(value, key, (fields) => service.read(fields));
    this.#expected.delete(service);
    return service;
  }

  #readInstance(key: string, value: Uint8Array): Recorded {
    const [, namespaceInKey = "", nameInKey = "", id = ""] = splitNames(key);
    const service = this.#serviceOf(namespaceInKey, nameInKey, key);
    // The service's own strings, which all its instances share.
    const { namespace, name } = service;
    const registration = decode(value, key, (fields) => {
      const canStoreChange = key.startsWith("registration/");
      const read = Registration.read({ namespace, service: name, id: copyOf(id) }, canStoreChange, fields);
      read.instance = this.#originals.storedInstance(read.instance);
      if (fields.hasMore())
        fields.nestedOrNull("change", (inner) => this.#readChangeOfInstance(service, read, inner));
      const { usage } = this.state.registry;
      if (fields.hasMore()) read.owner = usage.sharedName(fields.textOrNull());
      if (fields.hasMore()) read.overrideOwner = usage.sharedName(fields.text());
      return read;
    });
    service.add(registration);
    if (registration.isProtected) service.protectedCount += 1;
    if (!this.state.registry.leases.load(registration)) throw broken(key, "its lease belongs to another");
    this.state.registry.noteOverrideEnd(registration);
    this.state.registry.noteCheckDeadlines(registration);
    this.state.registry.index(registration);
    return registration;
  }

  #readChangeOfInstance(service: Service, registration: Registration, fields: FieldReader): void {
    const { revision } = registration.instance;
    const at = fields.integer();
    const change = { revision, at, line: readHistoryEvent(revision, fields), service, registration };
    if (this.#isInWindow(revision)) return void this.#changesOfInstances.push(change);
    const older = this.#olderChanges.get(service) ?? [];
    older.push(change);
    // A large service has far more instances than lines of history.
    const { historyPerService } = registryLimits;
    const isTooLong = older.length >= 2 * historyPerService;
    this.#olderChanges.set(service, isTooLong ? older.sort(byRevision).slice(-historyPerService) : older);
  }

  /** Takes those before this revision from the list. */
  *#addParts(newestFirst: PartOfRecord[], before: number): Generator<undefined> {
    while (newestFirst.length > 0 && newestFirst.at(-1)!.revision < before) {
      const part = newestFirst.pop()!;
      if ("kept" in part) this.state.events.load(part.kept);
      else this.#addChangeOfInstance(part);
      yield;
    }
  }

  #addChangeOfInstance({ revision, at, line, service, registration }: ChangeOfInstance): void {
    const event = { type: "put", revision, instance: registration.instance } as const;
    const kept = this.#isInWindow(revision) ? event : null;
    this.#addChange(new ServiceChange(service, { at, line, event: kept }, registration), service);
  }

  /** Its first events may have left the window. */
  #readEventBlock(key: string, value: Uint8Array): Recorded {
    const block = decode(value, key, (fields) =>
      EventBlock.read(fields, (event) => this.#originals.event(event)),
    );
    for (const kept of block.events) {
      const { revision } = kept.event;
      if (this.#isInWindow(revision)) this.#eventsOfBlocks.push({ revision, kept });
    }
    return block;
  }

  #addSingleEvent(event: RegistryEvent, at: number): Recorded {
    const single = new SingleEvent(this.#originals.event(event), at);
    this.state.events.load(single);
    return single;
  }

  #readEvent(revision: number, bytes: Uint8Array): Recorded {
    const fields = new FieldReader(fieldsOf(bytes), `event ${revision}`);
    const at = fields.integer();
    const event = fields.nestedOrNull("event", (inner) => readEvent(revision, inner));
    // Events of keys, and those from before version 5 of the commands, have no line of history.
    const record =
      event !== null && !fields.hasMore()
        ? this.#addSingleEvent(event, at)
        : fields.nested("change", (inner) => this.#readChange(at, event, revision, inner));
    fields.end();
    return record;
  }

  #readChange(at: number, stored: RegistryEvent | null, revision: number, fields: FieldReader): Recorded {
    const [namespace, name] = [fields.text(), fields.text()];
    const service = this.state.registry.catalog.service(namespace, name);
    const line = readHistoryEvent(revision, fields);
    const event =
      stored && (this.#isInWindow(revision) ? (this.#originals.event(stored) as ServiceEvent) : "stored");
    const change = new ServiceChange(service ?? { namespace, name }, { at, line, event }, null);
    this.#addChange(change, service);
    return change;
  }

  /** Needs the counters: see `recordKinds`. */
  #isInWindow(revision: number): boolean {
    const { counters } = this.state.registry;
    return revision > counters.revision - counters.events;
  }

  /** Adds it to the window of events and to the history, except where these had dropped it. */
  #addChange(change: ServiceChange, service: Service | null): void {
    const { events, registry } = this.state;
    const { revision } = change.line;
    if (this.#isInWindow(revision)) events.load(change);
    if (service !== null && revision >= service.firstRevision) registry.histories.add(service, change);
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
