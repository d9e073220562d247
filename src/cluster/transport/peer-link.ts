/**
 * Everything between this member and one peer: two streams from it, and two channels to it.
 *
 * A link without an address stands for a member that the membership does not hold, yet or any more. Such a
 * member can get responses on the streams that it opens.
 */

import type { ServerResponse } from "node:http";
import { DecodeError } from "../../base/lib/message-pack.ts";
import type { Logger } from "../../base/observability/logger.ts";
import type { Message } from "../raft/messages.ts";
import type { NodeId } from "../raft/types.ts";
import type { PeerHandler, PeerOutcome, PeerResponse, PeerRequest } from "../replica/ports.ts";
import type { Dialer, Pool, DialFailure, DialTarget } from "./dialer.ts";
import type { Handshake } from "./handshake.ts";
import { IncomingStream, type StreamOwner } from "./incoming-stream.ts";
import type { TransportLimits } from "./limits.ts";
import { channelOf, channels, OutgoingChannel, type Channel, type ChannelOwner } from "./outgoing-channel.ts";
import type { Problems } from "./problems.ts";
import { StreamOrigins } from "./stream-origins.ts";
import { channelsOfRequests, StreamRequests } from "./stream-requests.ts";
import { frameHeaderBytes } from "./wire/frames.ts";
import {
  linkHeartbeatFrame,
  messageFrame,
  readStreamFrame,
  type LinkHeartbeat,
} from "./wire/stream-frames.ts";

export const messagesPath = "/peer/messages";

export interface LinkOptions {
  readonly self: NodeId;
  readonly dialer: Dialer;
  readonly pools: { readonly streams: Pool; readonly messages: Pool };
  readonly limits: TransportLimits;
  readonly handler: PeerHandler;
  readonly problems: Problems;
  readonly logger: Logger;
}

export class PeerLink implements StreamOwner, ChannelOwner {
  readonly id: NodeId;
  readonly #options: LinkOptions;
  readonly #addresses = new PeerAddresses();
  readonly #origins = new StreamOrigins();
  readonly #incoming: Record<Channel, IncomingStream>;
  readonly #outgoing: Record<Channel, OutgoingChannel>;
  readonly #requests: Record<Channel, StreamRequests>;
  #incarnation: string | null = null;
  /**
   * The incarnation of the process that was last connected. It may be newer than the membership, or a false one while
   * no membership is known.
   */
  #seenIncarnation: string | null = null;
  #version: string | null = null;
  #commandVersion: number | null = null;
  #roundTripMs: number | null = null;
  /** The peer's last link heartbeat, to be echoed, and when it came by this member's clock. */
  #lastHeartbeat: { readonly sentAt: number; readonly receivedAt: number } | null = null;
  #tickedAt = performance.now();
  #isUnreachablePlanned = false;
  #isClosed = false;

  constructor(id: NodeId, options: LinkOptions) {
    this.id = id;
    this.#options = options;
    const { dialer, pools, limits } = options;
    const incoming = (channel: Channel): IncomingStream =>
      new IncomingStream(channel, this, dialer, pools.streams, limits);
    const outgoing = (channel: Channel): OutgoingChannel => new OutgoingChannel(channel, this, limits);
    this.#incoming = { control: incoming("control"), append: incoming("append") };
    this.#outgoing = { control: outgoing("control"), append: outgoing("append") };
    this.#requests = { control: new StreamRequests(limits), append: new StreamRequests(limits) };
  }

  /** By the membership; null while only the address is known. */
  get incarnation(): string | null {
    return this.#incarnation;
  }

  /** Whether the connected process has that incarnation, as far as both are known. */
  isOf(incarnation: string | null): boolean {
    const present = this.#seenIncarnation ?? this.#incarnation;
    return present === null || incarnation === null || present === incarnation;
  }

  get isConnected(): boolean {
    return this.#incoming.control.isOpen;
  }

  get version(): string | null {
    return this.#version;
  }

  /** The newest version of the commands that the peer knows; null before the first connection. */
  get commandVersion(): number | null {
    return this.#commandVersion;
  }

  /** The last round trip on the control streams, milliseconds; null before the first. */
  get roundTripMs(): number | null {
    return this.#roundTripMs;
  }

  get hasOutgoingStream(): boolean {
    return channels.some((channel) => this.#outgoing[channel].hasStream);
  }

  /** Where the peer is dialled now; null if no address is known. */
  get target(): DialTarget | null {
    const url = this.#addresses.current;
    return url === null ? null : { id: this.id, incarnation: this.#incarnation, url };
  }

  /** All addresses of the peer. The one that is dialled now comes first. */
  get urls(): readonly string[] {
    return this.#addresses.all;
  }

  /** The address from which the peer has a stream open; null if it has none. */
  get origin(): string | null {
    return this.#outgoing.control.hasStream ? this.#origins.address : null;
  }

  /** Says where two processes claim to be this peer; null if there is only one. */
  get copyInWords(): string | null {
    const rivals = this.#origins.rivals(performance.now());
    return rivals && `two processes claim to be ${this.id}, at ${rivals.join(" and ")}`;
  }

  /** Follows the membership. Streams from another address end. */
  update(peer: { readonly incarnation: string | null; readonly urls: readonly string[] }): void {
    this.#incarnation = peer.incarnation;
    const before = this.#addresses.current;
    this.#addresses.replace(peer.urls);
    if (this.#addresses.current !== before) this.#stopIncoming("its address changed");
    if (this.#addresses.current !== null) for (const channel of channels) this.#incoming[channel].start();
  }

  /** Sends or drops the message. Never blocks or fails, and calls nothing of the handler. */
  send(message: Message): void {
    const { limits, problems } = this.#options;
    const frame = messageFrame(message);
    if (frame.byteLength - frameHeaderBytes > limits.frameBytesMax) {
      const reason = `a message (${message.type}) of ${frame.byteLength} bytes to ${this.id} is over the limit of ${limits.frameBytesMax} and was dropped`;
      problems.report(this.id, "size", reason);
      return this.#planUnreachable();
    }
    const channel = channelOf(message);
    if (channel === "append") problems.clear(this.id, "size");
    this.#outgoing[channel].send(frame);
  }

  /**
   * Sends a frequent request on the streams. Returns false if it must go by HTTP. Otherwise `done` is called exactly
   * once, never within this call.
   */
  ask(request: PeerRequest, timeoutMs: number, done: (outcome: PeerOutcome) => void): boolean {
    const channel = channelsOfRequests[request.kind];
    if (channel === undefined || !this.#incoming[channel].isOpen) return false;
    return this.#requests[channel].ask(request, timeoutMs, done);
  }

  /** The peer has opened a stream for our messages. `protocol`: the version that both speak. */
  attach(channel: Channel, stream: ServerResponse, asker: Handshake, protocol: number): void {
    this.#seenIncarnation = asker.incarnation;
    this.#options.problems.clear(this.id, "messages");
    this.wake();
    if (channel === "control") this.#noteOrigin(stream.req.socket.remoteAddress);
    this.#outgoing[channel].attach(stream);
    this.#requests[channel].attach(stream, protocol);
    // A heartbeat at once shows the peer that the stream works.
    this.#outgoing[channel].tick(() => this.#heartbeatFrame());
  }

  #noteOrigin(address: string | undefined): void {
    if (address === undefined) return;
    this.#origins.opened(address, this.#outgoing.control.hasStream, performance.now());
    const { copyInWords } = this;
    if (copyInWords === null) this.#options.problems.clear(this.id, "copy");
    else this.#options.problems.report(this.id, "copy", copyInWords);
  }

  /** The peer has just shown that it is up: what waits for it tries again soon. */
  wake(): void {
    for (const channel of channels) {
      this.#incoming[channel].wake();
      this.#outgoing[channel].wake();
    }
  }

  /** Takes one frame. `channel`: of the stream that has brought it, or null for a POST. Throws DecodeError. */
  receive(body: Buffer, channel: Channel | null): void {
    const frame = readStreamFrame(body);
    if (frame.kind === "linkHeartbeat") return this.#receiveHeartbeat(frame.heartbeat);
    if (frame.kind !== "message") {
      // Only a stream comes from the address that this member has dialled.
      if (channel === null) throw new DecodeError(`a ${frame.kind} came by POST`);
      const requests = this.#requests[channel];
      if (frame.kind === "response") return requests.onResponse(frame.number, frame.response);
      return this.#handleRequest(frame.request, (response) => requests.respond(frame.number, response));
    }
    const { message } = frame;
    if (message.from !== this.id || message.to !== this.#options.self) {
      const detail = `a ${message.type} from ${message.from} to ${message.to} came from ${this.id} to ${this.#options.self}`;
      throw new DecodeError(detail);
    }
    this.#options.handler.receive(message);
  }

  #handleRequest(request: PeerRequest, respond: (response: PeerResponse) => void): void {
    const { limits, handler } = this.#options;
    // After a pause in which the peer has given up this member, the sockets still hold its old writes.
    const pauseMsMax = limits.silenceHeartbeatsMax * limits.linkHeartbeatMs;
    const wasPaused = performance.now() - this.#tickedAt > pauseMsMax;
    if (wasPaused) respond({ kind: "rejected", reason: "expired", leader: null });
    else handler.handleRequest(this.id, request, respond);
  }

  /** Once per link heartbeat. */
  tick(): void {
    this.#tickedAt = performance.now();
    for (const channel of channels) {
      this.#outgoing[channel].tick(() => this.#heartbeatFrame());
      this.#incoming[channel].tick();
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#stopIncoming("this member is stopping");
    for (const channel of channels) this.#outgoing[channel].stop();
    this.#options.problems.forget(this.id);
  }

  #stopIncoming(reason: string): void {
    for (const channel of channels) {
      this.#incoming[channel].stop();
      this.#requests[channel].endAll(reason);
    }
  }

  // ------------------------------------------------------------------ streams from the peer

  dialTarget(): DialTarget {
    const { target } = this;
    if (target === null) throw new Error(`${this.id} was dialled without an address`);
    return target;
  }

  streamOpened(channel: Channel, { version, commands, incarnation }: Handshake): void {
    const { problems, logger } = this.#options;
    this.#version = version;
    this.#commandVersion = commands.known;
    this.#seenIncarnation = incarnation;
    problems.clear(this.id, `${channel} stream`);
    if (channel !== "control") return;
    // It has a time by the clock of a process that may be gone.
    this.#lastHeartbeat = null;
    logger.info({ peer: this.id, address: this.#addresses.current, version }, "connected to peer");
  }

  streamLost(channel: Channel, reason: string): void {
    const { logger, handler } = this.#options;
    logger.debug({ peer: this.id, channel, reason }, "stream from peer ended");
    this.#requests[channel].endAll(reason);
    // The peer is up as long as its heartbeats come, and it repeats lost entries itself.
    if (channel !== "control") return;
    logger.info({ peer: this.id, reason }, "lost connection to peer");
    handler.streamLost(this.id);
  }

  streamFailed(channel: Channel, failure: DialFailure): void {
    this.#attemptFailed(`${channel} stream`, failure);
  }

  // ------------------------------------------------------------------ messages to the peer

  get canPost(): boolean {
    return this.target !== null;
  }

  post(body: Buffer, done: (failure: DialFailure | null) => void): void {
    const { dialer, pools, limits } = this.#options;
    const question = {
      target: this.dialTarget(),
      method: "POST",
      path: messagesPath,
      body,
      pool: pools.messages,
      sameCluster: true,
      timeoutMs: limits.responseTimeoutMs,
    } as const;
    dialer.ask(question, {
      onResponse: (response) => {
        response.resume();
        done(null);
      },
      onFailure: done,
    });
  }

  posted(failure: DialFailure | null): void {
    if (failure === null) this.#options.problems.clear(this.id, "messages");
    else this.#attemptFailed("messages", failure);
  }

  dropped(channel: Channel, count: number, reason: string): void {
    this.#options.logger.debug({ peer: this.id, channel, count, reason }, "dropped messages to peer");
    this.#planUnreachable();
  }

  #attemptFailed(kind: string, failure: DialFailure): void {
    this.#addresses.failed(failure.url);
    // A peer that is starting or stopping is no reason to worry.
    const level = failure.kind === "notReady" ? "info" : "warn";
    this.#options.problems.report(this.id, kind, failure.reason, level);
  }

  /**
   * Notifies the handler once per turn, and never from within `send`, because it may be in the middle of its own
   * work.
   */
  #planUnreachable(): void {
    if (this.#isUnreachablePlanned) return;
    this.#isUnreachablePlanned = true;
    setImmediate(() => {
      this.#isUnreachablePlanned = false;
      if (!this.#isClosed) this.#options.handler.unreachable(this.id);
    });
  }

  // ------------------------------------------------------------------ link heartbeats

  #heartbeatFrame(): Buffer {
    const now = performance.now();
    const last = this.#lastHeartbeat;
    const echo = last === null ? null : { sentAt: last.sentAt, delayMs: now - last.receivedAt };
    return linkHeartbeatFrame({ sentAt: now, echo });
  }

  #receiveHeartbeat({ sentAt, echo }: LinkHeartbeat): void {
    const now = performance.now();
    this.#lastHeartbeat = { sentAt, receivedAt: now };
    if (echo !== null) this.#roundTripMs = Math.max(0, now - echo.sentAt - echo.delayMs);
  }
}

/**
 * The addresses of a peer: the configured one, and the one in the membership. They differ after a member has
 * moved. They are tried in turn, and the one that works is kept.
 */
export class PeerAddresses {
  #urls: readonly string[] = [];
  #position = 0;

  get current(): string | null {
    return this.#urls[this.#position] ?? null;
  }

  get all(): readonly string[] {
    return [...this.#urls.slice(this.#position), ...this.#urls.slice(0, this.#position)];
  }

  /** Keeps the current address if it is in the new list; otherwise the first one is next. */
  replace(urls: readonly string[]): void {
    const unique = [...new Set(urls)];
    this.#position = Math.max(unique.indexOf(this.current ?? ""), 0);
    this.#urls = unique;
  }

  /** No member, or another one, responds at `url`: the next address is tried. */
  failed(url: string): void {
    if (url === this.current && this.#urls.length > 0)
      this.#position = (this.#position + 1) % this.#urls.length;
  }
}
