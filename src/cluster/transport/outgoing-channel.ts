/**
 * The messages of one channel to one peer. They go down the stream that the peer has opened, or by POST while there
 * is none.
 *
 * After a failed attempt the channel pauses for a while, and drops messages to the peer. Otherwise old heartbeats
 * would arrive in a burst when it returns, as if they were new.
 */

import type { ServerResponse } from "node:http";
import type { Message } from "../raft/messages.ts";
import { Backoff } from "./backoff.ts";
import type { DialFailure } from "./dialer.ts";
import type { TransportLimits } from "./limits.ts";

/**
 * Two channels in each direction, so that heartbeats, votes and their replies never wait behind log entries. Each
 * keeps the order of its messages.
 */
export const channels = ["control", "append"] as const;
export type Channel = (typeof channels)[number];

/** Empty Appends too: one that overtakes the Append before it would be rejected. */
export function channelOf(message: Message): Channel {
  return message.type === "append" ? "append" : "control";
}

/** The link to the peer. */
export interface ChannelOwner {
  /**
   * False while the address of the peer is unknown. It can still be reached through the stream that it opens.
   */
  readonly canPost: boolean;
  /** Calls `done` exactly once, never within this call. */
  post(body: Buffer, done: (failure: DialFailure | null) => void): void;
  /** The result of a POST. */
  posted(failure: DialFailure | null): void;
  /** `count` messages will not arrive, and perhaps some that were sent before. */
  dropped(channel: Channel, count: number, reason: string): void;
}

export class OutgoingChannel {
  readonly #channel: Channel;
  readonly #owner: ChannelOwner;
  readonly #limits: TransportLimits;
  readonly #outbox: FrameQueue;
  /** While it waits, the peer is left alone. */
  readonly #backoff: Backoff;
  #stream: ServerResponse | null = null;
  /** Link heartbeats since the socket of the stream was full; null while it is not. */
  #blockedTicks: number | null = null;
  #isPosting = false;
  #isFlushPlanned = false;
  #isStopped = false;

  constructor(channel: Channel, owner: ChannelOwner, limits: TransportLimits) {
    this.#channel = channel;
    this.#owner = owner;
    this.#limits = limits;
    this.#outbox = new FrameQueue({ messagesMax: limits.queueMessagesMax, bytesMax: limits.queueBytesMax });
    this.#backoff = new Backoff(limits);
  }

  get hasStream(): boolean {
    return this.#stream !== null;
  }

  /** Sends at the end of this turn, together with everything else that is sent until then. */
  send(frame: Buffer): void {
    if (this.#isStopped) return;
    if (this.#stream === null) {
      if (this.#backoff.isWaiting) return this.#drop(1, "it cannot be reached");
      if (!this.#owner.canPost) return this.#drop(1, "its address is unknown");
    }
    const dropped = this.#outbox.add(frame);
    if (dropped > 0) this.#drop(dropped, "the queue to it is full");
    this.#planFlush();
  }

  /** The peer has opened a stream. An older one ends. */
  attach(stream: ServerResponse): void {
    if (this.#stream !== null) this.#drop(0, "it opened another stream");
    this.#endStream();
    this.#stream = stream;
    this.#blockedTicks = null;
    this.#backoff.stop();
    // A write to a broken stream is not an error here: its "close" follows.
    stream.on("error", () => {});
    stream.on("drain", () => {
      if (this.#stream !== stream) return;
      this.#blockedTicks = null;
      this.#flush();
    });
    stream.on("close", () => {
      if (this.#stream === stream) this.#loseStream("the stream to it broke");
    });
    this.#planFlush();
  }

  /** The peer has just shown that it is up: try again soon. */
  wake(): void {
    this.#backoff.cutShort();
  }

  /** Once per link heartbeat: keeps the stream alive, and ends it when the peer no longer reads. */
  tick(heartbeat: () => Buffer): void {
    if (this.#stream === null) return;
    if (this.#blockedTicks === null) return this.#write(this.#stream, heartbeat());
    this.#blockedTicks += 1;
    if (this.#blockedTicks <= this.#limits.silenceHeartbeatsMax) return;
    this.#stream.destroy();
    this.#loseStream("it stopped reading");
  }

  stop(): void {
    this.#isStopped = true;
    this.#backoff.stop();
    this.#endStream();
    this.#outbox.clear();
  }

  #drop(count: number, reason: string): void {
    this.#owner.dropped(this.#channel, count, reason);
  }

  #planFlush(): void {
    if (this.#isFlushPlanned) return;
    this.#isFlushPlanned = true;
    queueMicrotask(() => {
      this.#isFlushPlanned = false;
      this.#flush();
    });
  }

  #flush(): void {
    if (this.#stream !== null) this.#flushToStream(this.#stream);
    else if (!this.#isPosting && !this.#backoff.isWaiting && !this.#isStopped) this.#flushByPost();
  }

  #flushToStream(stream: ServerResponse): void {
    while (this.#blockedTicks === null) {
      const frames = this.#outbox.take(this.#limits.writeBytesMax);
      if (frames.length === 0) return;
      this.#write(stream, joined(frames));
    }
  }

  #write(stream: ServerResponse, bytes: Buffer): void {
    if (!stream.write(bytes)) this.#blockedTicks = 0;
  }

  #flushByPost(): void {
    if (!this.#owner.canPost) return;
    const frames = this.#outbox.take(this.#limits.writeBytesMax);
    if (frames.length === 0) return;
    this.#isPosting = true;
    this.#post(joined(frames), (failure) => {
      this.#isPosting = false;
      if (this.#isStopped) return;
      this.#owner.posted(failure);
      if (failure === null) this.#backoff.reset();
      else {
        this.#drop(frames.length, failure.reason);
        this.#rest();
      }
      this.#flush();
    });
  }

  /**
   * Messages may arrive twice, so a POST on a connection that the peer was just closing is simply repeated.
   */
  #post(body: Buffer, done: (failure: DialFailure | null) => void): void {
    this.#owner.post(body, (failure) => {
      if (failure?.kind === "broken" && failure.reusedConnection) this.#owner.post(body, done);
      else done(failure);
    });
  }

  #rest(): void {
    // With a stream, POST is not needed.
    if (this.#stream !== null) return;
    const dropped = this.#outbox.clear();
    if (dropped > 0) this.#drop(dropped, "it cannot be reached");
    this.#backoff.wait(() => {});
  }

  #loseStream(reason: string): void {
    this.#stream = null;
    this.#blockedTicks = null;
    this.#drop(this.#outbox.clear(), reason);
  }

  #endStream(): void {
    const stream = this.#stream;
    const isBlocked = this.#blockedTicks !== null;
    this.#stream = null;
    this.#blockedTicks = null;
    // `end` waits for what was written before. A peer that no longer reads would never see it.
    if (isBlocked) stream?.destroy();
    else stream?.end();
  }
}

/**
 * The frames that wait for one channel, bounded in number and bytes. When it is full, the oldest are dropped:
 * Raft repeats what matters, and new messages often replace old ones.
 */
export class FrameQueue {
  readonly #messagesMax: number;
  readonly #bytesMax: number;
  readonly #frames: Buffer[] = [];
  #bytes = 0;

  constructor(bounds: { readonly messagesMax: number; readonly bytesMax: number }) {
    this.#messagesMax = bounds.messagesMax;
    this.#bytesMax = bounds.bytesMax;
  }

  /**
   * Returns how many frames had to be dropped. The new one is among them if it is larger than the whole
   * outbox.
   */
  add(frame: Buffer): number {
    this.#frames.push(frame);
    this.#bytes += frame.byteLength;
    let dropped = 0;
    while (this.#frames.length > this.#messagesMax || this.#bytes > this.#bytesMax) {
      this.#shift();
      dropped += 1;
    }
    return dropped;
  }

  /** Takes the oldest frames: at least one, and together at most `bytesMax`. Empty if there are none. */
  take(bytesMax: number): readonly Buffer[] {
    const taken: Buffer[] = [];
    let bytes = 0;
    while (this.#frames.length > 0) {
      bytes += this.#frames[0]?.byteLength ?? 0;
      if (taken.length > 0 && bytes > bytesMax) break;
      taken.push(this.#shift());
    }
    return taken;
  }

  /** Returns how many frames were dropped. */
  clear(): number {
    this.#bytes = 0;
    return this.#frames.splice(0).length;
  }

  #shift(): Buffer {
    const frame = this.#frames.shift();
    if (frame === undefined) throw new Error("an empty outbox was asked for a frame");
    this.#bytes -= frame.byteLength;
    return frame;
  }
}

function joined(frames: readonly Buffer[]): Buffer {
  const [first] = frames;
  return first !== undefined && frames.length === 1 ? first : Buffer.concat(frames);
}
