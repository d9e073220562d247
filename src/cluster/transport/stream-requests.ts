/**
 * The frequent requests to one peer, and their responses. They travel on the two streams of one channel, because an HTTP
 * request for each costs more than its work.
 *
 * What is written here is never dropped from a queue. So only the end of a stream, or of the time, leaves a request
 * without a response, and then it may have been applied.
 */

import { randomInt } from "node:crypto";
import type { ServerResponse } from "node:http";
import { Bag, type InBag } from "../../base/lib/bag.ts";
import type { PeerOutcome, PeerResponse, PeerRequest } from "../replica/ports.ts";
import type { TransportLimits } from "./limits.ts";
import type { Channel } from "./outgoing-channel.ts";
import { frameHeaderBytes } from "./wire/frames.ts";
import { responseFrame, requestFrame } from "./wire/stream-frames.ts";

/** A health report must not wait behind log entries, or a member that catches up would look dead. */
export const channelsOfRequests: Partial<Record<PeerRequest["kind"], Channel>> = {
  propose: "append",
  report: "control",
};

interface Pending extends InBag {
  readonly number: number;
  readonly timer: NodeJS.Timeout;
  readonly done: (outcome: PeerOutcome) => void;
}

export class StreamRequests {
  readonly #limits: TransportLimits;
  readonly #pending = new Bag<Pending>();
  /** Begins anywhere, so that a late response to an earlier process of this member finds no request here. */
  #lastNumber = randomInt(2 ** 47);
  /** To the peer; null while there is none. */
  #stream: ServerResponse | null = null;
  #protocol = 0;

  constructor(limits: TransportLimits) {
    this.#limits = limits;
  }

  /** The peer has opened a stream for this channel. `protocol`: the version that both speak. */
  attach(stream: ServerResponse, protocol: number): void {
    this.endAll("it opened another stream");
    this.#protocol = protocol;
    this.#stream = stream;
    stream.on("close", () => {
      if (this.#stream !== stream) return;
      this.#stream = null;
      this.endAll("the stream to it broke");
    });
  }

  /**
   * Returns false if the request cannot go this way. Otherwise it calls `done` exactly once, never within this call.
   * Only while the stream for the response is open.
   */
  ask(request: PeerRequest, timeoutMs: number, done: (outcome: PeerOutcome) => void): boolean {
    const { frameBytesMax, queueBytesMax, requestsInFlightMax } = this.#limits;
    const stream = this.#stream;
    if (stream === null || stream.writableLength > queueBytesMax) return false;
    if (this.#pending.size >= requestsInFlightMax) return false;
    const number = this.#lastNumber + 1;
    const frame = requestFrame(number, request);
    if (frame.byteLength - frameHeaderBytes > frameBytesMax) return false;
    this.#lastNumber = number;
    const end = (): void => this.#end(number, broken(`no answer within ${Math.round(timeoutMs)} ms`));
    this.#pending.add({ number, timer: setTimeout(end, timeoutMs), done, place: -1 });
    this.#write(frame);
    return true;
  }

  /** A response of the peer. Its request may have ended before. */
  onResponse(number: number, response: PeerResponse): void {
    this.#end(number, { kind: "response", response });
  }

  /** Responds to a request of the peer. */
  respond(number: number, response: PeerResponse): void {
    const frame = responseFrame(number, response, this.#protocol);
    const isTooLarge = frame.byteLength - frameHeaderBytes > this.#limits.responseBytesMax;
    this.#write(isTooLarge ? responseFrame(number, { kind: "unknown" }, this.#protocol) : frame);
  }

  /** At the end of this turn, as messages do: Node then sends both with one system call. */
  #write(frame: Buffer): void {
    const stream = this.#stream;
    queueMicrotask(() => stream?.write(frame));
  }

  /** No response comes any more. */
  endAll(reason: string): void {
    for (const { number } of this.#pending) setImmediate(() => this.#end(number, broken(reason)));
  }

  #end(number: number, outcome: PeerOutcome): void {
    const pending = this.#pending.find((one) => one.number === number);
    if (pending === null) return;
    this.#pending.delete(pending);
    clearTimeout(pending.timer);
    pending.done(outcome);
  }
}

function broken(reason: string): PeerOutcome {
  return { kind: "broken", reason };
}
