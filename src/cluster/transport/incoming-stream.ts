/**
 * The messages of one peer on one channel: the answer to a long-lived GET. It is opened again whenever it
 * ends.
 *
 * The receiver opens it, because an answer in Node may last forever, while servers and proxies cut off a
 * request that does.
 */

import type { Agent, IncomingMessage } from "node:http";
import { DecodeError } from "../../base/lib/message-pack.ts";
import { Backoff } from "./backoff.ts";
import type { Dialer, DialFailure, PendingDial, DialTarget } from "./dialer.ts";
import type { Handshake } from "./handshake.ts";
import type { TransportLimits } from "./limits.ts";
import type { Channel } from "./outgoing-channel.ts";
import { FrameDecoder } from "./wire/frames.ts";

export const streamPath = "/peer/stream";

/** The link to the peer. */
export interface StreamOwner {
  /** Where to dial now. */
  dialTarget(): DialTarget;
  streamOpened(channel: Channel, answerer: Handshake): void;
  /** Throws DecodeError for a frame after which the stream must end. */
  receive(frame: Buffer): void;
  /** An open stream has ended, and not by `stop`. It is being opened again already. */
  streamLost(channel: Channel, reason: string): void;
  streamFailed(channel: Channel, failure: DialFailure): void;
}

interface OpenState {
  readonly kind: "open";
  readonly answer: IncomingMessage;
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
  readonly #agent: Agent;
  readonly #limits: TransportLimits;
  readonly #backoff: Backoff;
  #state: State = { kind: "stopped" };

  constructor(channel: Channel, owner: StreamOwner, dialer: Dialer, agent: Agent, limits: TransportLimits) {
    this.#channel = channel;
    this.#owner = owner;
    this.#dialer = dialer;
    this.#agent = agent;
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
    if (state.kind === "open") state.answer.destroy();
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
      this.#lose(this.#state.answer, `no data for ${silenceHeartbeatsMax * linkHeartbeatMs} ms`);
  }

  #dial(): void {
    const question = {
      target: this.#owner.dialTarget(),
      method: "GET",
      path: `${streamPath}?channel=${this.#channel}`,
      body: null,
      agent: this.#agent,
      sameCluster: true,
      timeoutMs: this.#limits.answerTimeoutMs,
    } as const;
    const dialled = this.#dialer.ask(question, {
      onAnswer: (answer, answerer) => {
        if (this.#isDialling(dialled)) this.#open(answer, answerer);
        else answer.destroy();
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

  #open(answer: IncomingMessage, answerer: Handshake): void {
    const { frameBytesMax, replyBytesMax } = this.#limits;
    // Replies to forwarded writes come with the log entries.
    const decoder = new FrameDecoder(this.#channel === "append" ? replyBytesMax : frameBytesMax);
    this.#state = { kind: "open", answer, silentTicks: 0 };
    answer.on("data", (chunk: Buffer) => this.#take(answer, decoder, chunk));
    answer.on("close", () =>
      this.#lose(answer, answer.complete ? "the peer closed it" : "the connection broke"),
    );
    this.#owner.streamOpened(this.#channel, answerer);
  }

  #take(answer: IncomingMessage, decoder: FrameDecoder, chunk: Buffer): void {
    const state = this.#openOn(answer);
    if (state === null) return;
    state.silentTicks = 0;
    try {
      decoder.push(chunk, (frame) => {
        // The frame before may have ended this stream.
        if (this.#openOn(answer) === null) return;
        this.#owner.receive(frame);
        // Not before a frame has arrived: a peer that accepts and closes at once is not dialled without a
        // pause.
        this.#backoff.reset();
      });
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      this.#lose(answer, error.message);
    }
  }

  /** The state of this very stream; null if it is over. */
  #openOn(answer: IncomingMessage): OpenState | null {
    return this.#state.kind === "open" && this.#state.answer === answer ? this.#state : null;
  }

  /** Does something once for each open stream. */
  #lose(answer: IncomingMessage, reason: string): void {
    if (this.#openOn(answer) === null) return;
    answer.destroy();
    this.#wait();
    this.#owner.streamLost(this.#channel, reason);
  }

  #wait(): void {
    this.#state = { kind: "waiting" };
    this.#backoff.wait(() => this.#dial());
  }
}
