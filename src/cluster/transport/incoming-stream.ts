/**
 * The messages of one peer on one channel: the response to a long-lived GET. It is opened again whenever it
 * ends.
 *
 * The receiver opens it, because a response in Node may last forever, while servers and proxies cut off a
 * request that does.
 */

import type { IncomingMessage } from "node:http";
import { DecodeError } from "../../base/lib/message-pack.ts";
import { Backoff } from "./backoff.ts";
import type { Dialer, Pool, DialFailure, PendingDial, DialTarget } from "./dialer.ts";
import type { Handshake } from "./handshake.ts";
import type { TransportLimits } from "./limits.ts";
import type { Channel } from "./outgoing-channel.ts";
import { FrameDecoder } from "./wire/frames.ts";

export const streamPath = "/peer/stream";

/** The link to the peer. */
export interface StreamOwner {
  /** Where to dial now. */
  dialTarget(): DialTarget;
  streamOpened(channel: Channel, responder: Handshake): void;
  /** Throws DecodeError for a frame after which the stream must end. */
  receive(frame: Buffer, channel: Channel): void;
  /** An open stream has ended, and not by `stop`. It is being opened again already. */
  streamLost(channel: Channel, reason: string): void;
  streamFailed(channel: Channel, failure: DialFailure): void;
}

interface OpenState {
  readonly kind: "open";
  readonly response: IncomingMessage;
  /** Link heartbeats since the last byte. */
  silentTicks: number;
}

type State =
  | { readonly kind: "stopped" }
  | { readonly kind: "waiting" }
  | { readonly kind: "dialling"; readonly dialled: PendingDial }
  | OpenState;

export class IncomingStream {
  readonly #channel: Channel;
  readonly #owner: StreamOwner;
  readonly #dialer: Dialer;
  readonly #pool: Pool;
  readonly #limits: TransportLimits;
  readonly #backoff: Backoff;
  #state: State = { kind: "stopped" };

  constructor(channel: Channel, owner: StreamOwner, dialer: Dialer, pool: Pool, limits: TransportLimits) {
    this.#channel = channel;
    this.#owner = owner;
    this.#dialer = dialer;
    this.#pool = pool;
    this.#limits = limits;
    this.#backoff = new Backoff(limits);
  }

  get isOpen(): boolean {
    return this.#state.kind === "open";
  }

  start(): void {
    if (this.#state.kind === "stopped") this.#dial();
  }

  stop(): void {
    const state = this.#state;
    this.#state = { kind: "stopped" };
    this.#backoff.stop();
    if (state.kind === "dialling") state.dialled.cancel("it is no longer wanted");
    if (state.kind === "open") state.response.destroy();
  }

  /** The peer has just shown that it is up: try again soon. */
  wake(): void {
    this.#backoff.cutShort();
  }

  /**
   * Once per link heartbeat. Counts heartbeats instead of time, so that a pause of this process counts as
   * one.
   */
  tick(): void {
    if (this.#state.kind !== "open") return;
    this.#state.silentTicks += 1;
    const { silenceHeartbeatsMax, linkHeartbeatMs } = this.#limits;
    if (this.#state.silentTicks > silenceHeartbeatsMax)
      this.#lose(this.#state.response, `no data for ${silenceHeartbeatsMax * linkHeartbeatMs} ms`);
  }

  #dial(): void {
    const question = {
      target: this.#owner.dialTarget(),
      method: "GET",
      path: `${streamPath}?channel=${this.#channel}`,
      body: null,
      pool: this.#pool,
      sameCluster: true,
      timeoutMs: this.#limits.responseTimeoutMs,
    } as const;
    const dialled = this.#dialer.ask(question, {
      onResponse: (response, responder) => {
        if (this.#isDialling(dialled)) this.#open(response, responder);
        else response.destroy();
      },
      onFailure: (failure) => {
        if (!this.#isDialling(dialled)) return;
        this.#wait();
        this.#owner.streamFailed(this.#channel, failure);
      },
    });
    this.#state = { kind: "dialling", dialled };
  }

  #isDialling(dialled: PendingDial): boolean {
    return this.#state.kind === "dialling" && this.#state.dialled === dialled;
  }

  #open(response: IncomingMessage, responder: Handshake): void {
    const { frameBytesMax, responseBytesMax } = this.#limits;
    // Responses to forwarded writes come with the log entries.
    const decoder = new FrameDecoder(this.#channel === "append" ? responseBytesMax : frameBytesMax);
    this.#state = { kind: "open", response, silentTicks: 0 };
    response.on("data", (chunk: Buffer) => this.#take(response, decoder, chunk));
    response.on("close", () =>
      this.#lose(response, response.complete ? "the peer closed it" : "the connection broke"),
    );
    this.#owner.streamOpened(this.#channel, responder);
  }

  #take(response: IncomingMessage, decoder: FrameDecoder, chunk: Buffer): void {
    const state = this.#openOn(response);
    if (state === null) return;
    state.silentTicks = 0;
    try {
      decoder.push(chunk, (frame) => {
        // The frame before may have ended this stream.
        if (this.#openOn(response) === null) return;
        this.#owner.receive(frame, this.#channel);
        // Not before a frame has arrived: a peer that accepts and closes at once is not dialled without a
        // pause.
        this.#backoff.reset();
      });
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      this.#lose(response, error.message);
    }
  }

  /** The state of this very stream; null if it is over. */
  #openOn(response: IncomingMessage): OpenState | null {
    return this.#state.kind === "open" && this.#state.response === response ? this.#state : null;
  }

  /** Does something once for each open stream. */
  #lose(response: IncomingMessage, reason: string): void {
    if (this.#openOn(response) === null) return;
    response.destroy();
    this.#wait();
    this.#owner.streamLost(this.#channel, reason);
  }

  #wait(): void {
    this.#state = { kind: "waiting" };
    this.#backoff.wait(() => this.#dial());
  }
}
