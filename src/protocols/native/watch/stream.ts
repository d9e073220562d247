/**
 * One open watch: what it has been sent, and what happens when its client reads too slowly.
 *
 * ```
 * catching up ──nothing is missing──▶ live ──reads too slowly──▶ behind
 *    ▲  │ ▲                                                       │ has read what was sent
 *    │  └─┘ the gap cannot be filled: snapshot                    │
 *    └─────────────────────── snapshot ◀──────────────────────────┘
 * ```
 *
 * Snapshots and missed changes are sent in chunks, as fast as the client reads. So a stream needs memory for
 * one buffer of changes or one chunk at most.
 */

import type { ServerResponse } from "node:http";
import type { RegistryEvent } from "../../../state/machine/commands.ts";
import type { EventsSince } from "../../../state/machine/view.ts";
import type { WatchLimits } from "../../../serving/limits.ts";
import type { EventFrames, WatchFormat } from "./frames.ts";
import type { Snapshot, SnapshotChunk } from "./snapshot.ts";

type StreamLimits = Pick<WatchLimits, "bufferBytesMax" | "stalledMsMax">;

/** What a stream sends, up to a revision. */
interface Chunk {
  readonly bytes: Buffer;
  readonly revision: number;
}

export interface StreamSource {
  snapshot(): Snapshot;
  eventsSince(revision: number): EventsSince;
  /** The change as the client gets it; null if the watch is not about it. */
  encode(event: RegistryEvent): string | null;
}

/** Changes in order of revision, for all streams with the same filter. */
export interface Delivery {
  readonly frames: readonly EventFrames[];
  readonly bytes: Buffer;
  readonly format: WatchFormat;
}

export class WatchStream {
  readonly #response: ServerResponse;
  readonly #limits: StreamLimits;
  readonly #source: StreamSource;
  /** The client has been sent everything up to this revision. */
  #revision = 0;
  /** What the client has missed; null when it has everything. */
  #missed: Generator<Chunk, "live" | "gap"> | null = null;
  #isBehind = false;
  /** Writes to the connection, and those of them that have left this process. */
  #writes = 0;
  #flushed = 0;
  /** What `checkProgress` saw the last time. */
  #seen = { waiting: 0, flushed: 0 };
  #stalledSinceMs: number | null = null;

  constructor(response: ServerResponse, limits: StreamLimits, source: StreamSource) {
    this.#response = response;
    this.#limits = limits;
    this.#source = source;
    response.on("drain", () => this.#drained());
  }

  /** @param afterRevision What the client has already; null for nothing. */
  start(afterRevision: number | null): void {
    if (afterRevision === null) return this.#sendSnapshot();
    this.#revision = afterRevision;
    this.#missed = missedChanges(this.#source, afterRevision);
    this.#pump();
  }

  deliver(delivery: Delivery): void {
    const [first] = delivery.frames;
    const last = delivery.frames.at(-1);
    if (first === undefined || last === undefined || last.revision <= this.#revision || !this.#isLive) return;
    if (this.#response.writableLength > this.#limits.bufferBytesMax) {
      this.#isBehind = true;
      return;
    }
    this.#write(first.revision > this.#revision ? delivery.bytes : this.#unsent(delivery));
    this.#revision = last.revision;
  }

  /** The registry has changed in a way that is not known change by change. */
  reset(): void {
    // It will find the gap by itself, and must finish the event that it has begun.
    if (this.#missed !== null) return;
    if (this.#response.writableNeedDrain) this.#isBehind = true;
    else this.#sendSnapshot();
  }

  /** Sends the revision from which the client can resume: `revision`, unless this stream is beyond it. */
  sync(frameAt: (revision: number) => Buffer, revision: number): void {
    if (!this.#isLive || this.#response.writableNeedDrain) return;
    this.#revision = Math.max(revision, this.#revision);
    this.#write(frameAt(this.#revision));
  }

  /**
   * Ends the stream with `lastFrame`, from whose revision the client will resume. A snapshot may have brought
   * this stream beyond `revision`.
   */
  end(lastFrame: (revision: number) => Buffer, revision: number): void {
    this.#response.end(this.#isLive ? lastFrame(Math.max(revision, this.#revision)) : undefined);
  }

  /** Disconnects a client that has read nothing for too long. Call it regularly. */
  checkProgress(nowMs: number): void {
    const waiting = this.#response.writableLength;
    const hasRead = waiting < this.#seen.waiting || this.#flushed > this.#seen.flushed;
    if (waiting === 0 || hasRead) this.#stalledSinceMs = null;
    else this.#stalledSinceMs ??= nowMs;
    this.#seen = { waiting, flushed: this.#flushed };
    if (nowMs - this.stalledSinceMs > this.#limits.stalledMsMax) this.disconnect();
  }

  /** Since when the client reads nothing; Infinity while it reads. */
  get stalledSinceMs(): number {
    return this.#stalledSinceMs ?? Number.POSITIVE_INFINITY;
  }

  /** What waits for a client that reads nothing. */
  get unreadBytes(): number {
    return this.#stalledSinceMs === null ? 0 : this.#response.writableLength;
  }

  disconnect(): void {
    this.#response.destroy();
  }

  /** Marks what has been written up to now, for `hasFlushed`. Null while the stream still misses changes. */
  mark(): number | null {
    return this.#isLive || this.#response.destroyed ? this.#writes : null;
  }

  hasFlushed(mark: number): boolean {
    return this.#flushed >= mark || this.#response.destroyed;
  }

  #write(bytes: Buffer): void {
    this.#writes += 1;
    this.#response.write(bytes, this.#countFlushed);
  }

  readonly #countFlushed = (): void => {
    this.#flushed += 1;
  };

  get #isLive(): boolean {
    return this.#missed === null && !this.#isBehind;
  }

  #drained(): void {
    if (this.#isBehind) this.#sendSnapshot();
    // If the client reads as fast as this member writes, `drain` comes without a turn of the event loop.
    else if (this.#missed !== null) setImmediate(() => this.#response.writableEnded || this.#pump());
  }

  #sendSnapshot(): void {
    this.#isBehind = false;
    this.#missed = snapshotAndChanges(this.#source);
    this.#pump();
  }

  /** Sends what is missing until the connection is full or none is left. */
  #pump(): void {
    while (this.#missed !== null && !this.#response.writableNeedDrain && !this.#response.destroyed) {
      const { done, value } = this.#missed.next();
      if (done === true) {
        this.#missed = null;
        if (value === "gap") this.#sendSnapshot();
        return;
      }
      if (value.bytes.length > 0) this.#write(value.bytes);
      this.#revision = value.revision;
    }
  }

  #unsent({ frames, format }: Delivery): Buffer {
    return Buffer.from(
      frames
        .filter(({ revision }) => revision > this.#revision)
        .map((frame) => frame.in(format))
        .join(""),
    );
  }
}

/** The snapshot, and the changes that came while it was sent. */
function* snapshotAndChanges(source: StreamSource): Generator<Chunk, "live" | "gap"> {
  const snapshot = source.snapshot();
  const { revision } = snapshot;
  for (let from: number | null = 0; from !== null;) {
    const chunk: SnapshotChunk = snapshot.chunk(from);
    yield { bytes: chunk.body, revision };
    from = chunk.next;
  }
  return yield* missedChanges(source, revision);
}

/** The size of a chunk of missed changes, roughly. */
const chunkBytes = 128 * 1024;

/**
 * The changes after a revision, in chunks that are sent as fast as the client reads: all of them together may
 * be more than may be buffered. Ends with "live" when none is left, and with "gap" when some are no longer
 * known.
 */
function* missedChanges(source: StreamSource, afterRevision: number): Generator<Chunk, "live" | "gap"> {
  let revision = afterRevision;
  for (;;) {
    const events = source.eventsSince(revision);
    if (events === null) return "gap";
    if (events.length === 0) return "live";
    let text = "";
    for (const event of events) {
      text += source.encode(event) ?? "";
      revision = event.revision;
      if (text.length < chunkBytes) continue;
      yield { bytes: Buffer.from(text), revision };
      text = "";
    }
    yield { bytes: Buffer.from(text), revision };
  }
}
