/**
 * The watches of our API. Streams with the same filter and format form an audience: a batch of changes is encoded once
 * for it, and the same bytes are written to all of its streams.
 */

import type { ServerResponse } from "node:http";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { ServiceEvent } from "../../../state/registry/commands.ts";
import { selectionOf, type WatchFilter } from "./filter.ts";
import { goawayFrame, RecentFrames, syncFrame, syncFrames, type WatchFormat } from "./frames.ts";
import { LoadReader } from "./loads.ts";
import { PastEvents } from "./past-events.ts";
import { Snapshot } from "./snapshot.ts";
import { WatchStream, type Delivery, type StreamSource } from "./stream.ts";
import type { Caller, Core, Subscription } from "../../../serving/contract.ts";
import type { Following, Selection } from "../../../serving/follow/selection.ts";
import type { WatchLimits } from "../../../serving/limits.ts";
import { ResponseCache } from "../../../serving/reads/response-cache.ts";

/** The streams that get the same bytes. */
interface Audience {
  readonly key: string;
  readonly filter: WatchFilter;
  readonly selection: Selection<ServiceEvent>;
  readonly format: WatchFormat;
  readonly streams: Map<WatchStream, Following>;
  /** The batches that are being delivered, encoded. */
  readonly deliveries: WeakMap<readonly ServiceEvent[], Delivery>;
  /** For streams that begin at nearly the same time. */
  snapshot: Snapshot | null;
}

/** Sending `sync` to one stream takes about 10 µs. After this many, other work gets its turn. */
const streamsPerTurn = 500;

export class WatchHub {
  readonly #core: Core;
  readonly #own: Caller;
  readonly #limits: WatchLimits;
  readonly #audiences = new Map<string, Audience>();
  readonly #frames = new RecentFrames();

  constructor(core: Core) {
    this.#core = core;
    this.#own = core.own;
    this.#limits = core.limits.watch;
    const sync = (): void => void this.#sync().then(() => timer.refresh());
    const timer = setTimeout(sync, this.#limits.syncEveryMs).unref();
    core.onStop(() => clearTimeout(timer));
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
    const { caller } = subscription;
    const audience = this.#audienceOf(filter, format);
    const stream = new WatchStream(response, this.#limits, this.#sourceOf(audience));
    this.#follow(caller, audience, stream);
    this.#core.metrics.watchOpened();
    stream.start(afterRevision);
    if (afterRevision !== null)
      stream.sync((revision) => syncFrame(format, revision, caller.member.staleMs()), caller.view.revision);
    subscription.waitInDrains(stream);
    subscription.allowMove();
    subscription.onEnd(({ cause }) => {
      const { deliveredRevision, close } = audience.streams.get(stream)!;
      close();
      audience.streams.delete(stream);
      if (audience.streams.size === 0) this.#audiences.delete(audience.key);
      this.#core.metrics.watchClosed();
      if (cause === "closed") return;
      const reconnectInMs = Math.floor(this.#core.random() * this.#limits.reconnectWithinMs);
      stream.end((revision) => goawayFrame(format, revision, reconnectInMs), deliveredRevision());
    });
  }

  #follow(caller: Caller, audience: Audience, stream: WatchStream): void {
    const following = caller.follow(audience.selection, {
      changed: (_, events) => stream.deliver(this.#deliveryOf(audience, events)),
      lost: (_, bug) => {
        // The client connects again, and resumes where it was.
        if (bug !== undefined) return stream.disconnect();
        this.#follow(caller, audience, stream);
        stream.reset();
      },
    });
    audience.streams.set(stream, following);
  }

  #deliveryOf(audience: Audience, events: readonly ServiceEvent[]): Delivery {
    const { deliveries, format } = audience;
    const known = deliveries.get(events);
    if (known !== undefined) return known;
    audience.snapshot = null;
    const frames = events.map((event) => this.#frames.of(event));
    const delivery = { frames, format, bytes: Buffer.from(frames.map((frame) => frame.in(format)).join("")) };
    deliveries.set(events, delivery);
    return delivery;
  }

  async #sync(): Promise<void> {
    // Changes that have just been applied go first.
    await nextTurn();
    const nowMs = performance.now();
    const staleMs = this.#own.member.staleMs();
    const reader = new LoadReader(this.#own.view);
    // Nearly all audiences have no loads, and share their frames.
    const shared = { sse: syncFrames("sse", staleMs), ndjson: syncFrames("ndjson", staleMs) };
    const silent: WatchStream[] = [];
    let written = 0;
    for (const audience of this.#audiences.values()) {
      audience.snapshot = null;
      const loads = reader.of(audience.filter);
      const frameAt =
        loads === undefined ? shared[audience.format] : syncFrames(audience.format, staleMs, loads);
      for (const [stream, { deliveredRevision }] of audience.streams) {
        stream.sync(frameAt, deliveredRevision());
        stream.checkProgress(nowMs);
        if (stream.unreadBytes > 0) silent.push(stream);
        written += 1;
        if (written % streamsPerTurn === 0) await nextTurn();
      }
    }
    this.#disconnectSilent(silent);
  }

  #disconnectSilent(silent: readonly WatchStream[]): void {
    let bytes = silent.reduce((sum, { unreadBytes }) => sum + unreadBytes, 0);
    if (bytes <= this.#limits.unreadBytesMax) return;
    for (const stream of silent.toSorted((a, b) => a.stalledSinceMs - b.stalledSinceMs)) {
      if (bytes <= this.#limits.unreadBytesMax) return;
      bytes -= stream.unreadBytes;
      stream.disconnect();
    }
  }

  #sourceOf(audience: Audience): StreamSource {
    const { filter, selection, format } = audience;
    return {
      snapshot: () => this.#snapshotOf(audience),
      eventsSince: (revision) => this.#core.shared(PastEvents).since(filter, revision),
      encode: (event) => {
        const [selected] = selection.changesIn(event, this.#own.view, []);
        return selected === undefined ? null : this.#frames.of(selected).in(format);
      },
    };
  }

  #snapshotOf(audience: Audience): Snapshot {
    const { view } = this.#own;
    if (audience.snapshot?.revision !== view.revision)
      audience.snapshot = new Snapshot(
        audience.format,
        view,
        audience.filter,
        this.#core.shared(ResponseCache),
      );
    return audience.snapshot;
  }

  #audienceOf(filter: WatchFilter, format: WatchFormat): Audience {
    const selection = selectionOf(filter);
    const key = `${format} ${selection.id}`;
    const empty = {
      streams: new Map(),
      deliveries: new WeakMap<readonly ServiceEvent[], Delivery>(),
      snapshot: null,
    };
    const audience = this.#audiences.getOrInsertComputed(key, () => ({
      key,
      filter,
      selection,
      format,
      ...empty,
    }));
    return audience;
  }
}
