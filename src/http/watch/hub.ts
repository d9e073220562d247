/**
 * Sends the changes of the registry to all watches, and wakes the requests that wait for a change. It
 * subscribes to the member once.
 *
 * Streams with the same filter and format form an audience. A change is encoded once for each format. The
 * changes of one turn of the event loop are joined once for each audience, and the same bytes are written to
 * all of its streams.
 */

import type { EventEmitter } from "node:events";
import type { ServerResponse } from "node:http";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Writable } from "node:stream";
import { RollcallError } from "../../lib/errors.ts";
import { joinNames } from "../../lib/names.ts";
import type { Metrics } from "../../observability/metrics.ts";
import { isOfService, type RegistryEvent } from "../../machine/commands.ts";
import type { ServiceEvent } from "../../registry/commands.ts";
import type { RegistryMember } from "../../replica/registry-member.ts";
import { Places } from "../../serving/overload/places.ts";
import { matches, isOpenEnded, serviceOf, watchFilterKey, type WatchFilter } from "./filter.ts";
import { goawayFrame, RecentFrames, syncFrame, type EventFrames, type WatchFormat } from "./frames.ts";
import { loadsFor } from "./loads.ts";
import { PieceCache, Snapshot } from "./snapshot.ts";
import { WatchStream, type Delivery, type StreamLimits, type StreamSource } from "./stream.ts";
import { whenSent, type TrackedStream } from "../../serving/propagation.ts";

export interface WatchLimits extends StreamLimits {
  /** Open watches and waiting requests together. */
  readonly streamsMax: number;
  /**
   * How often an open watch gets the present revision. A client gives up a member that misses two of these.
   */
  readonly syncEveryMs: number;
  /** How long a watch waits if its client has seen a revision that this member has not reached. */
  readonly behindWaitMs: number;
  /** The clients of a stopping member reconnect within this time, at random moments. */
  readonly reconnectWithinMs: number;
  /** If more changes than this are missing at once, watches get a snapshot instead. */
  readonly missedChangesMax: number;
  /**
   * The sum of the bytes that wait for clients that read nothing. Beyond it, the longest silent are
   * disconnected.
   */
  readonly unreadBytesMax: number;
}

export const defaultWatchLimits: WatchLimits = {
  streamsMax: 20_000,
  bufferBytesMax: 1024 * 1024,
  stalledMsMax: 120_000,
  syncEveryMs: 2_000,
  behindWaitMs: 5_000,
  reconnectWithinMs: 1_000,
  missedChangesMax: 10_000,
  unreadBytesMax: 256 * 1024 * 1024,
};

/** The streams that get the same bytes. */
interface Audience {
  readonly key: string;
  readonly filter: WatchFilter;
  readonly format: WatchFormat;
  readonly streams: Set<WatchStream>;
  /** For streams that begin at nearly the same time. */
  snapshot: Snapshot | null;
}

/**
 * Writing to one stream takes about 10 µs. After this many, other work gets its turn: 10,000 streams would otherwise
 * hold up every request for 100 ms.
 */
const streamsPerTurn = 500;

/**
 * A service, with an empty name any service in the namespace, or everything that is not a service. "nothing": only the
 * end of this member.
 */
export type Changing = { readonly namespace: string; readonly service: string } | "others" | "nothing";

/** How many bytes of encoded snapshots are kept, for all filters together. */
const snapshotBytesKept = 32 * 1024 * 1024;

export class WatchHub {
  readonly #member: RegistryMember;
  readonly #limits: WatchLimits;
  readonly #metrics: Metrics;
  readonly #audiences = new Map<string, Audience>();
  /**
   * The audiences that a change may concern: those that name its service, and those with a prefix or without
   * names in its namespace.
   */
  readonly #byService = new Map<string, Set<Audience>>();
  readonly #byNamespace = new Map<string, Set<Audience>>();
  /** Wakes the requests that wait for a change, by what they wait for. */
  readonly #waiting = new Map<string, Set<() => void>>();
  readonly #places: Places;
  readonly #gatewayStreams = new Set<TrackedStream>();
  readonly #frames = new RecentFrames();
  readonly #snapshotPieces = new PieceCache(snapshotBytesKept);
  readonly #unsubscribe: () => void;
  readonly #syncTimer: NodeJS.Timeout;
  /** The changes that were applied in this turn of the event loop. */
  readonly #collected: RegistryEvent[] = [];
  /** Resolves when the delivery before has ended, so that changes stay in order. */
  #delivered: Promise<void> = Promise.resolve();
  /** Every change up to this revision has been delivered. */
  #revision: number;
  #isStopped = false;

  constructor(member: RegistryMember, limits: WatchLimits, metrics: Metrics) {
    this.#member = member;
    this.#limits = limits;
    this.#places = new Places(limits.streamsMax);
    this.#metrics = metrics;
    this.#revision = member.registry.revision;
    this.#unsubscribe = member.onEvents((events) => this.#collect(events));
    member.setWatchProgress((revision, budgetMs, done) => whenSent(this, { revision, budgetMs }, done));
    this.#syncTimer = setTimeout(() => void this.#sync(), limits.syncEveryMs);
    this.#syncTimer.unref();
  }

  get revision(): number {
    return this.#revision;
  }

  /** All streams that tell clients of changes. A drain waits for them. */
  *streams(): Generator<TrackedStream> {
    yield* this.#watches();
    yield* this.#gatewayStreams;
  }

  *#watches(): Generator<WatchStream> {
    for (const { streams } of this.#audiences.values()) yield* streams;
  }

  /** From now on a drain also waits for this stream of a gateway, until `output` closes. */
  track(stream: TrackedStream, output: Writable): void {
    this.#gatewayStreams.add(stream);
    output.once("close", () => this.#gatewayStreams.delete(stream));
  }

  get behindWaitMs(): number {
    return this.#limits.behindWaitMs;
  }

  /**
   * Takes a place until `response` closes. Every watch and every waiting request needs one. Throws
   * `overloaded` if there is none.
   */
  takePlace(response: Writable): void {
    if (this.#isStopped) throw new RollcallError("unavailable", "This member is stopping. Ask another one.");
    if (!this.#places.take(response))
      throw new RollcallError(
        "overloaded",
        `This member already has ${this.#limits.streamsMax} open watches and waiting requests. Ask another one.`,
      );
  }

  /**
   * Sends the changes that match the filter to `response` until it closes. Begins after `afterRevision`,
   * which the registry must have reached; with a snapshot if that is null or too long ago.
   */
  open(
    response: ServerResponse,
    filter: WatchFilter,
    format: WatchFormat,
    afterRevision: number | null,
  ): void {
    const audience = this.#join(filter, format);
    const stream = new WatchStream(response, this.#limits, this.#sourceOf(audience));
    audience.streams.add(stream);
    this.#metrics.watchOpened();
    response.once("close", () => this.#leave(audience, stream));
    stream.start(afterRevision);
    const { revision } = this.#member.registry;
    if (afterRevision !== null) stream.sync(syncFrame(format, revision, this.#member.staleMs()), revision);
    // The member may have stopped while this watch waited for a revision.
    if (this.#isStopped) this.#end(stream, format, 1);
  }

  /**
   * Resolves at the next change of one of these, after `timeoutMs`, when the member stops, or when `caller`, such as
   * the response to a client, emits `close`.
   */
  nextChange(awaited: readonly Changing[], timeoutMs: number, caller: EventEmitter): Promise<void> {
    return new Promise((resolve) => {
      const places = awaited.map((one) => (typeof one === "string" ? one : serviceKey(one)));
      const finish = (): void => {
        for (const place of places) removeFrom(this.#waiting, place, finish);
        clearTimeout(timer);
        caller.off("close", finish);
        resolve();
      };
      for (const place of places) addTo(this.#waiting, place, finish);
      const timer = setTimeout(finish, timeoutMs);
      caller.once("close", finish);
    });
  }

  /** Ends all waiting, and all watches, whose clients are told when to reconnect. */
  stop(random: () => number): void {
    this.#isStopped = true;
    this.#unsubscribe();
    clearTimeout(this.#syncTimer);
    this.#wakeAll();
    for (const { streams, format } of this.#audiences.values()) {
      for (const stream of streams) this.#end(stream, format, random());
    }
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  #end(stream: WatchStream, format: WatchFormat, part: number): void {
    const reconnectInMs = Math.floor(part * this.#limits.reconnectWithinMs);
    stream.end((revision) => goawayFrame(format, revision, reconnectInMs), this.#revision);
  }

  /** The member is still applying entries. What they change is delivered together, right afterwards. */
  #collect(events: readonly RegistryEvent[]): void {
    if (this.#collected.length === 0) {
      const appliedAtMs = performance.now();
      setImmediate(() => {
        this.#delivered = this.#delivered.then(async () => {
          await this.#deliver(this.#collected.splice(0));
          this.#metrics.changesDelivered(performance.now() - appliedAtMs);
        });
      });
    }
    this.#collected.push(...events);
  }

  async #deliver(events: readonly RegistryEvent[]): Promise<void> {
    if (this.#isStopped) return;
    // Nobody waits for a change. A watch that opens later begins with the registry as it is then.
    if (this.#audiences.size === 0 && this.#waiting.size === 0) {
      this.#revision = this.#member.registry.revision;
      return;
    }
    const fresh = this.#contiguous(events);
    if (fresh === null) return this.#resetAll();
    const last = fresh.at(-1);
    if (last === undefined) return;
    const changes = fresh.filter(isOfService);
    let written = 0;
    for (const [audience, frames] of this.#framesByAudience(changes)) {
      audience.snapshot = null;
      const shared = delivery(frames, audience.format);
      for (const stream of audience.streams) {
        stream.deliver(shared);
        written += 1;
        if (written % streamsPerTurn === 0) await nextTurn();
        if (this.#isStopped) return;
      }
    }
    this.#revision = last.revision;
    if (this.#waiting.size > 0) this.#wakeFor(fresh, changes);
  }

  #wakeFor(fresh: readonly RegistryEvent[], changes: readonly ServiceEvent[]): void {
    const keys = changes.flatMap((event) => {
      const { namespace, service } = serviceOf(event);
      return [serviceKey({ namespace, service }), serviceKey({ namespace, service: "" })];
    });
    for (const key of new Set(keys)) this.#wake(key);
    if (changes.length < fresh.length) this.#wake("others");
  }

  #wake(service: string): void {
    for (const finish of this.#waiting.get(service) ?? []) finish();
  }

  #wakeAll(): void {
    for (const service of this.#waiting.keys()) this.#wake(service);
  }

  /**
   * All changes after the last delivered one. Null if some are no longer known, or if they are too many for
   * one turn. Changes are missing from `events` after the member has installed a snapshot from the leader.
   */
  #contiguous(events: readonly RegistryEvent[]): readonly RegistryEvent[] | null {
    const { registry } = this.#member;
    const missed = registry.revision - this.#revision;
    const fresh = events.filter(({ revision }) => revision > this.#revision);
    if (fresh.length === missed) return fresh;
    return missed > this.#limits.missedChangesMax ? null : registry.eventsSince(this.#revision);
  }

  #resetAll(): void {
    this.#revision = this.#member.registry.revision;
    for (const { streams } of this.#audiences.values()) for (const stream of streams) stream.reset();
    this.#wakeAll();
  }

  #framesByAudience(events: readonly ServiceEvent[]): Map<Audience, EventFrames[]> {
    const byAudience = new Map<Audience, EventFrames[]>();
    for (const event of events) {
      for (const audience of this.#audiencesOf(event)) {
        const frames = this.#frames.of(event);
        const list = byAudience.get(audience);
        if (list === undefined) byAudience.set(audience, [frames]);
        else list.push(frames);
      }
    }
    return byAudience;
  }

  *#audiencesOf(event: ServiceEvent): Generator<Audience> {
    const service = serviceOf(event);
    yield* this.#byService.get(serviceKey(service)) ?? [];
    for (const audience of this.#byNamespace.get(service.namespace) ?? []) {
      if (matches(audience.filter, event)) yield audience;
    }
  }

  async #sync(): Promise<void> {
    this.#delivered = this.#delivered.then(() => this.#deliver([]));
    await this.#delivered;
    const nowMs = performance.now();
    const staleMs = this.#member.staleMs();
    // Changes may be delivered meanwhile. A stream that has them ignores this older revision.
    const revision = this.#revision;
    let written = 0;
    for (const audience of this.#audiences.values()) {
      audience.snapshot = null;
      const loads = loadsFor(this.#member.registry, audience.filter);
      const frame = syncFrame(audience.format, revision, staleMs, loads);
      for (const stream of audience.streams) {
        if (this.#isStopped) return;
        stream.sync(frame, revision);
        stream.checkProgress(nowMs);
        written += 1;
        if (written % streamsPerTurn === 0) await nextTurn();
      }
    }
    this.#disconnectSilent();
    if (!this.#isStopped) this.#syncTimer.refresh();
  }

  #disconnectSilent(): void {
    const silent = [...this.#watches()].filter(({ unreadBytes }) => unreadBytes > 0);
    let bytes = silent.reduce((sum, { unreadBytes }) => sum + unreadBytes, 0);
    if (bytes <= this.#limits.unreadBytesMax) return;
    for (const stream of silent.toSorted((a, b) => a.stalledSinceMs - b.stalledSinceMs)) {
      if (bytes <= this.#limits.unreadBytesMax) return;
      bytes -= stream.unreadBytes;
      stream.disconnect();
    }
  }

  #sourceOf(audience: Audience): StreamSource {
    const { filter, format } = audience;
    return {
      snapshot: () => this.#snapshotOf(audience),
      eventsSince: (revision) => this.#member.registry.eventsSince(revision),
      encode: (event) =>
        isOfService(event) && matches(filter, event) ? this.#frames.of(event).in(format) : null,
    };
  }

  #snapshotOf(audience: Audience): Snapshot {
    const { registry } = this.#member;
    if (audience.snapshot?.revision !== registry.revision)
      audience.snapshot = new Snapshot(audience.format, registry, audience.filter, this.#snapshotPieces);
    return audience.snapshot;
  }

  #join(filter: WatchFilter, format: WatchFormat): Audience {
    const key = `${format} ${watchFilterKey(filter)}`;
    const known = this.#audiences.get(key);
    if (known !== undefined) return known;
    const audience: Audience = { key, filter, format, streams: new Set(), snapshot: null };
    this.#audiences.set(key, audience);
    for (const [index, name] of this.#indexesOf(filter)) addTo(index, name, audience);
    return audience;
  }

  #leave(audience: Audience, stream: WatchStream): void {
    if (!audience.streams.delete(stream)) return;
    this.#metrics.watchClosed();
    if (audience.streams.size > 0) return;
    this.#audiences.delete(audience.key);
    for (const [index, name] of this.#indexesOf(audience.filter)) removeFrom(index, name, audience);
  }

  #indexesOf(filter: WatchFilter): [index: Map<string, Set<Audience>>, name: string][] {
    const { namespace, services } = filter;
    if (isOpenEnded(filter)) return [[this.#byNamespace, namespace]];
    return services.map((service) => [this.#byService, serviceKey({ namespace, service })]);
  }
}

function delivery(frames: readonly EventFrames[], format: WatchFormat): Delivery {
  return { frames, format, bytes: Buffer.from(frames.map((frame) => frame.in(format)).join("")) };
}

function serviceKey({ namespace, service }: Exclude<Changing, string>): string {
  return joinNames(namespace, service);
}

function addTo<Value>(index: Map<string, Set<Value>>, key: string, value: Value): void {
  const present = index.get(key);
  if (present === undefined) index.set(key, new Set([value]));
  else present.add(value);
}

function removeFrom<Value>(index: Map<string, Set<Value>>, key: string, value: Value): void {
  const present = index.get(key);
  present?.delete(value);
  if (present?.size === 0) index.delete(key);
}
