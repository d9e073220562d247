/**
 * Sends each change of the registry to the watches of our API.
 *
 * Streams with the same filter and format form an audience. A change is encoded once for each format. The
 * changes of one turn of the event loop are joined once for each audience, and the same bytes are written to
 * all of its streams.
 */

import type { ServerResponse } from "node:http";
import { setImmediate as nextTurn } from "node:timers/promises";
import { joinNames } from "../../../base/lib/names.ts";
import { isOfService, type RegistryEvent } from "../../../state/machine/commands.ts";
import type { ServiceEvent } from "../../../state/registry/commands.ts";
import { matches, isOpenEnded, serviceOf, watchFilterKey, type WatchFilter } from "./filter.ts";
import { goawayFrame, RecentFrames, syncFrame, type EventFrames, type WatchFormat } from "./frames.ts";
import { loadsFor } from "./loads.ts";
import { PieceCache, Snapshot } from "./snapshot.ts";
import { WatchStream, type Delivery, type StreamSource } from "./stream.ts";
import type { Caller, Core, Subscription } from "../../../serving/contract.ts";
import type { WatchLimits } from "../../../serving/limits.ts";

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

/** How many bytes of encoded snapshots are kept, for all filters together. */
export const snapshotBytesKept = 32 * 1024 * 1024;

export class WatchHub {
  readonly #core: Core;
  readonly #own: Caller;
  readonly #limits: WatchLimits;
  readonly #audiences = new Map<string, Audience>();
  /**
   * The audiences that a change may concern: those that name its service, and those with a prefix or without
   * names in its namespace.
   */
  readonly #byService = new Map<string, Set<Audience>>();
  readonly #byNamespace = new Map<string, Set<Audience>>();
  readonly #frames = new RecentFrames();
  readonly #snapshotPieces = new PieceCache(snapshotBytesKept);
  readonly #syncTimer: NodeJS.Timeout;
  /** The changes that were applied in this turn of the event loop. */
  readonly #collected: RegistryEvent[] = [];
  /** Resolves when the delivery before has ended, so that changes stay in order. */
  #delivered: Promise<void> = Promise.resolve();
  /** Every change up to this revision has been delivered. */
  #revision: number;
  #isStopped = false;

  constructor(core: Core) {
    this.#core = core;
    this.#own = core.own;
    this.#limits = core.limits.watch;
    this.#revision = core.own.view.revision;
    core.onEvents((events) => this.#collect(events));
    core.addPublisher({ hasTold: (revision) => this.#revision >= revision });
    this.#syncTimer = setTimeout(() => void this.#sync(), this.#limits.syncEveryMs).unref();
    core.onStop(() => {
      this.#isStopped = true;
      clearTimeout(this.#syncTimer);
    });
  }

  *#watches(): Generator<WatchStream> {
    for (const { streams } of this.#audiences.values()) yield* streams;
  }

  /**
   * Sends the changes that match the filter to `response` until it closes. Begins after `afterRevision`,
   * which the registry must have reached; with a snapshot if that is null or too long ago.
   */
  open(
    subscription: Subscription,
    response: ServerResponse,
    filter: WatchFilter,
    format: WatchFormat,
    afterRevision: number | null,
  ): void {
    if (subscription.isRevoked) return void response.end();
    const audience = this.#join(filter, format);
    const stream = new WatchStream(response, this.#limits, this.#sourceOf(audience));
    audience.streams.add(stream);
    this.#core.metrics.watchOpened();
    stream.start(afterRevision);
    const { revision } = this.#own.view;
    if (afterRevision !== null)
      stream.sync(syncFrame(format, revision, this.#own.member.staleMs()), revision);
    subscription.waitInDrains(stream);
    subscription.onEnd(({ cause }) => {
      this.#leave(audience, stream);
      if (cause === "closed") return;
      const reconnectInMs = Math.floor(this.#core.random() * this.#limits.reconnectWithinMs);
      stream.end((revision) => goawayFrame(format, revision, reconnectInMs), this.#revision);
    });
  }

  /** The member is still applying entries. What they change is delivered together, right afterwards. */
  #collect(events: readonly RegistryEvent[]): void {
    if (this.#collected.length === 0) {
      const appliedAtMs = performance.now();
      setImmediate(() => {
        this.#delivered = this.#delivered.then(async () => {
          await this.#deliver(this.#collected.splice(0));
          this.#core.metrics.changesDelivered(performance.now() - appliedAtMs);
        });
      });
    }
    // If deliveries are slower than writes, no more waits here than the window of events has. Watches get a snapshot then.
    const [oldest] = this.#collected;
    if (oldest !== undefined && oldest.revision <= this.#own.view.compactedRevision)
      this.#collected.length = 0;
    for (const event of events) this.#collected.push(event);
  }

  async #deliver(events: readonly RegistryEvent[]): Promise<void> {
    if (this.#isStopped) return;
    // Nobody waits for a change. A watch that opens later begins with the registry as it is then.
    if (this.#audiences.size === 0) {
      this.#revision = this.#own.view.revision;
      return;
    }
    try {
      await this.#deliverFresh(this.#contiguous(events));
    } catch (error) {
      // Their clients connect again, and resume where they were.
      this.#core.reportBug("changes could not be sent to watches", error);
      for (const stream of this.#watches()) stream.disconnect();
      this.#revision = this.#own.view.revision;
    }
  }

  async #deliverFresh(fresh: readonly RegistryEvent[] | null): Promise<void> {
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
  }

  /**
   * All changes after the last delivered one. Null if some are no longer known, or if they are too many for
   * one turn. Changes are missing from `events` after the member has installed a snapshot from the leader.
   */
  #contiguous(events: readonly RegistryEvent[]): readonly RegistryEvent[] | null {
    const { view } = this.#own;
    const missed = view.revision - this.#revision;
    const fresh = events.filter(({ revision }) => revision > this.#revision);
    if (fresh.length === missed) return fresh;
    return missed > this.#limits.missedChangesMax ? null : view.eventsSince(this.#revision);
  }

  #resetAll(): void {
    this.#revision = this.#own.view.revision;
    for (const { streams } of this.#audiences.values()) for (const stream of streams) stream.reset();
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
    const staleMs = this.#own.member.staleMs();
    // Changes may be delivered meanwhile. A stream that has them ignores this older revision.
    const revision = this.#revision;
    let written = 0;
    for (const audience of this.#audiences.values()) {
      audience.snapshot = null;
      const loads = loadsFor(this.#own.view, audience.filter);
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
      eventsSince: (revision) => this.#own.view.eventsSince(revision),
      encode: (event) =>
        isOfService(event) && matches(filter, event) ? this.#frames.of(event).in(format) : null,
    };
  }

  #snapshotOf(audience: Audience): Snapshot {
    const { view } = this.#own;
    if (audience.snapshot?.revision !== view.revision)
      audience.snapshot = new Snapshot(audience.format, view, audience.filter, this.#snapshotPieces);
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
    this.#core.metrics.watchClosed();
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

function serviceKey({ namespace, service }: ReturnType<typeof serviceOf>): string {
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
