/** Watches: a stream carries any number of them. */

import { holderOf, type Holder } from "../../serving/overload/shares.ts";
import type { Key, KeyChange, KeyRange } from "../../state/keyspace/model.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import type { Caller } from "../../serving/contract.ts";
import type { Following, Sink } from "../../serving/follow/selection.ts";
import type { TrackedStream } from "../../serving/follow/propagation.ts";
import { consumedBy, readKeys } from "../common/keys/consumer-keys.ts";
import { selectKeys } from "../common/keys/key-selection.ts";
import { drained, isBlocked } from "../../base/net/slow-reader.ts";
import type { GrpcCall, Stream } from "../../serving/listeners/grpc/method.ts";
import { whenThereIsRoom } from "../../serving/overload/waiting.ts";
import { WatchedNames } from "../../serving/follow/watched-names.ts";
import { ChangedNames } from "./changed-names.ts";
import { firstWatchable, revisionToResume } from "./compaction.ts";
import { headerOf } from "./header.ts";
import {
  eventTypes,
  watchFilters,
  type Event,
  type KeyValue,
  type WatchCreateRequest,
  type WatchRequest,
  type WatchResponse,
} from "./messages.ts";
import { bytesOf, keyValueOf, rangeOf } from "./names.ts";
import { mustSeeRange } from "./rights.ts";
import { intMax, type Sendable } from "../../serving/listeners/grpc/protobuf.ts";

type WatchStream = Stream<WatchRequest, WatchResponse>;

export async function watch(call: GrpcCall, stream: WatchStream): Promise<void> {
  const { caller } = call;
  const { output, requests } = stream;
  const subscription = call.stayOpen();
  // One stream carries all watches of a client, also those that it opens after it was given a grant.
  subscription.adoptsGrantsIf(
    (now, before) => now.seesAllOf(before, "keys") && now.seesAllOf(before, "services"),
  );
  const watches = new Watches(caller, stream);
  const closed = new Promise((resolve) => subscription.onEnd(resolve)).then(() => watches.close());
  output.on("drain", () => watches.resume());
  subscription.waitInDrains(watches);
  for await (const { create, cancel, progress } of requests) {
    if (create !== null) {
      await caller.nextTurn();
      // The client may come from a member that is further than this one.
      await caller.read({ consistency: isFarAhead(caller, create) ? "linearizable" : "local" });
      await caller.core.shared(ChangedNames).catchUp(create.startRevision);
    }
    if (subscription.isOver) return;
    if (create !== null) await whenThereIsRoom(caller, () => subscription.isOver || watches.create(create));
    if (cancel !== null) watches.cancel(cancel.watchId);
    if (progress !== null) watches.askProgress();
    await drained(stream);
  }
  // The client has no more requests, and still wants the changes.
  await closed;
}

/**
 * As in etcd, a watch can wait for a revision in the future. But a client that is further ahead than this has its
 * revision from the cluster that it used before, and would miss every change until this one gets there.
 */
const revisionsAheadMax = 10;

function isFarAhead({ view }: Caller, { startRevision }: WatchCreateRequest): boolean {
  return startRevision > view.revision + 1 + revisionsAheadMax;
}

interface Watch {
  readonly id: number;
  readonly range: KeyRange;
  readonly request: WatchCreateRequest;
  /** Ends the client's record as a subscriber of the services in the range. Null if there are none. */
  readonly leave: (() => void) | null;
  /** Null while the client reads too slowly. */
  source: Following | null;
  /** The first revision that the client has not received. Used while there is no source. */
  next: number;
  /** Not sent yet. Null when the watch has reached the present. */
  past: PastEvents | null;
}

/** Events from before a watch started. Many revisions are sent together, as in etcd. */
class PastEvents {
  readonly events: Event[] = [];
  first = 0;
  last = 0;
  bytes = 0;

  add(revision: number, events: readonly Event[]): void {
    if (this.events.length === 0) this.first = revision;
    this.last = revision;
    this.events.push(...events);
    for (const event of events) this.bytes += sizeOf(event);
  }
}

/** The id in responses that are about all watches of a stream, or about none. */
const noWatch = -1;

/** How often a client that wants to know the revision gets it, if there is no change. As in etcd. */
const progressEveryMs = 600_000;

/** Larger responses are divided if the client asks for that. As in etcd. */
const fragmentBytes = 1.5 * 1024 * 1024;

/** The most watches on one stream. */
const watchesMax = 10_000;

function nameOf({ name, end = "" }: KeyRange): string {
  return name + end;
}

class Watches implements TrackedStream {
  readonly #caller: Caller;
  readonly #stream: WatchStream;
  readonly #open = new Map<number, Watch>();
  readonly #names: WatchedNames;
  readonly #holder: Holder;
  readonly #timer: NodeJS.Timeout;
  #nextId = 0;
  /** The client has asked for the revision up to which it has received everything. */
  #isProgressDue = false;

  constructor(caller: Caller, stream: WatchStream) {
    this.#caller = caller;
    this.#stream = stream;
    this.#names = caller.core.shared(WatchedNames);
    this.#holder = holderOf(caller);
    this.#timer = setInterval(() => void this.#notifyProgress(), progressEveryMs).unref();
  }

  /** Throws `overloaded` if the member has no room for it. */
  create(request: WatchCreateRequest): void {
    const range = rangeOf(request.key.length === 0 ? { ...request, key: Uint8Array.of(0) } : request);
    const reason = this.#refusal(request, range);
    if (reason !== null) {
      this.#send({ watchId: noWatch, created: true, canceled: true, cancelReason: reason });
      return;
    }
    this.#names.mustTake(this.#holder, [nameOf(range)]);
    while (this.#open.has(this.#nextId)) this.#nextId += 1;
    const id = request.watchId === 0 ? this.#nextId : request.watchId;
    const next = request.startRevision > 0 ? request.startRevision : this.#caller.view.revision + 1;
    const consumed = consumedBy(this.#caller, range);
    const leave = consumed && this.#caller.core.clients.subscribes(this.#caller, consumed);
    const opened: Watch = { id, range, request, leave, source: null, next, past: null };
    this.#open.set(id, opened);
    this.#send({ watchId: id, created: true });
    if (request.startRevision < 0 || isFarAhead(this.#caller, request)) this.#refuseCompacted(opened);
    else this.#start(opened);
  }

  #refusal({ watchId }: WatchCreateRequest, range: KeyRange): string | null {
    const { name, end } = range;
    if (Math.abs(watchId) === intMax) return `the watch ID must be less than ${intMax}`;
    if (end === undefined && !this.#maySee(range))
      return "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
    if (end !== undefined && end <= name) return "mvcc: watcher range is empty";
    if (watchId !== 0 && this.#open.has(watchId))
      return "mvcc: duplicate watch ID provided on the WatchStream";
    return this.#open.size < watchesMax ? null : `a stream can have ${watchesMax} watches`;
  }

  /** A watch of a range is filtered. A watch of one hidden key would stay silent for ever. */
  #maySee(key: KeyRange): boolean {
    try {
      if (readKeys(this.#caller.view, key)?.count === 0) mustSeeRange(this.#caller, key);
      return true;
    } catch (error) {
      if (error instanceof RollcallError) return false;
      throw error;
    }
  }

  cancel(id: number): void {
    const watch = this.#open.get(id);
    if (watch === undefined) return;
    this.#forget(watch);
    this.#send({ watchId: id, canceled: true });
  }

  askProgress(): void {
    this.#isProgressDue = true;
    void this.#respondWithProgress();
  }

  /** The client has read what was sent, so stopped watches continue. */
  resume(): void {
    for (const watch of this.#open.values()) if (watch.source === null) this.#start(watch);
    if (this.#isProgressDue) void this.#respondWithProgress();
  }

  mark(): number | null {
    return this.#open.values().some(({ source, past }) => source === null || past !== null) ? null : 0;
  }

  hasFlushed(): boolean {
    return !isBlocked(this.#stream);
  }

  close(): void {
    clearInterval(this.#timer);
    for (const watch of this.#open.values()) this.#forget(watch);
  }

  #start(watch: Watch): void {
    if (watch.next < firstWatchable(this.#caller)) return this.#refuseCompacted(watch);
    watch.past = new PastEvents();
    const sink: Sink<KeyChange> = {
      changed: (revision, changes) => this.#changed(watch, revision, changes),
      caughtUp: () => {
        if (watch.past !== null) this.#sendPast(watch, watch.past);
        watch.past = null;
      },
      lost: (first) => this.#lose(watch, first),
    };
    const from = this.#caller.core.shared(ChangedNames).firstToRead(watch.range, watch.next);
    watch.source = this.#caller.follow(selectKeys(watch.range), sink, from);
  }

  /** Some clients resume at `compact_revision` without reading their keys again, so it must skip no kept change. */
  #refuseCompacted(watch: Watch): void {
    const [first, lasting] = [firstWatchable(this.#caller), revisionToResume(this.#caller)];
    if (first === lasting) return this.#lose(watch, first);
    const sink: Sink<KeyChange> = {
      changed: (revision) => this.#lose(watch, Math.min(revision, lasting)),
      caughtUp: () => this.#lose(watch, lasting),
      lost: (revision) => this.#lose(watch, revision),
    };
    watch.source = this.#caller.follow(selectKeys(watch.range), sink, first);
  }

  /** From the revision `compactRevision` on, the client can watch again. */
  #lose(watch: Watch, compactRevision: number): void {
    this.#forget(watch);
    this.#send({ watchId: watch.id, canceled: true, compactRevision });
  }

  #forget(watch: Watch): void {
    if (this.#open.delete(watch.id)) this.#names.giveBack(this.#holder, [nameOf(watch.range)]);
    watch.leave?.();
    watch.source?.close();
  }

  #changed(watch: Watch, revision: number, changes: readonly KeyChange[]): void {
    if (isBlocked(this.#stream)) {
      // Nothing is kept for a slow client: it gets the changes from the history later.
      watch.source?.close();
      watch.source = null;
      watch.next = watch.past?.first || revision;
      return;
    }
    const events = changes.flatMap((change) => eventOf(change, watch.request, revision));
    if (events.length === 0) return;
    if (watch.past === null) return this.#sendEvents(watch, events, revision);
    watch.past.add(revision, events);
    if (watch.past.bytes >= fragmentBytes) this.#sendPast(watch, watch.past);
  }

  #sendPast(watch: Watch, { events, last }: PastEvents): void {
    if (events.length > 0) this.#sendEvents(watch, events, last);
    watch.past = new PastEvents();
  }

  #sendEvents({ id, request }: Watch, events: readonly Event[], revision: number): void {
    const parts = request.fragment ? fragments(events) : [events];
    for (const [i, part] of parts.entries())
      this.#send({ watchId: id, events: part, fragment: i < parts.length - 1 }, revision);
  }

  /** Only when every watch is up to date. */
  async #respondWithProgress(): Promise<void> {
    await this.#caller.keysDelivered();
    if (!this.#isProgressDue || this.#open.values().some(({ source }) => source === null)) return;
    this.#isProgressDue = false;
    this.#send({ watchId: noWatch });
  }

  async #notifyProgress(): Promise<void> {
    await this.#caller.keysDelivered();
    for (const { id, request, source } of this.#open.values())
      if (request.progressNotify && source !== null) this.#send({ watchId: id });
  }

  #send(response: Sendable<WatchResponse>, revision?: number): void {
    this.#stream.send({ header: headerOf(this.#caller, revision), ...response });
  }
}

/** etcd names only the key and the revision of what was deleted. */
function deleted(key: Key | null, modRevision: number): KeyValue {
  const nothing = { createRevision: 0, version: 0, value: new Uint8Array(), lease: 0n };
  return { ...nothing, key: bytesOf(key?.name ?? ""), modRevision };
}

/** Divides events into responses that a client can take. */
function fragments(events: readonly Event[]): readonly (readonly Event[])[] {
  const parts: Event[][] = [];
  let bytes = fragmentBytes;
  for (const event of events) {
    const size = sizeOf(event);
    if (bytes + size > fragmentBytes) {
      parts.push([]);
      bytes = 0;
    }
    parts.at(-1)?.push(event);
    bytes += size;
  }
  return parts;
}

function sizeOf({ kv, prevKv }: Event): number {
  const sizes = [kv, prevKv].map((one) => (one === null ? 0 : one.key.length + one.value.length + 64));
  return sizes.reduce((sum, size) => sum + size, 0);
}

function eventOf(
  { before, after }: KeyChange,
  { filters, prevKv }: WatchCreateRequest,
  revision: number,
): readonly Event[] {
  const type = after === null ? eventTypes.delete : eventTypes.put;
  if (filters.includes(after === null ? watchFilters.noDelete : watchFilters.noPut)) return [];
  const kv = after === null ? deleted(before, revision) : keyValueOf(after);
  return [{ type, kv, prevKv: prevKv && before !== null ? keyValueOf(before) : null }];
}
