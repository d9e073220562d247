/**
 * Snapshots between members. The receiver pulls the chunks it lacks and continues after a broken connection.
 * The sender limits the rate of all transfers together. A frame without a body ends the snapshot; a response
 * that ends without one was cut off.
 *
 * Each chunk is compressed. A member of 1.4.0 needs `chunks=gzip` in the request for that, and `rollcall-chunks` in the response.
 */

import type { IncomingMessage, ServerResponse } from "node:http";
import { constants, gunzip, gzip } from "node:zlib";
import { DecodeError } from "../../base/lib/message-pack.ts";
import type { PeerHandler, StorageDone } from "../replica/ports.ts";
import { Backoff } from "./backoff.ts";
import type { Dialer, Pool, DialFailure, PendingDial, DialTarget } from "./dialer.ts";
import type { PeerExchange } from "./exchange.ts";
import type { Refusal } from "./handshake.ts";
import type { TransportLimits } from "./limits.ts";
import type { PeerRoute } from "./peer-server.ts";
import { encodeFrame, FrameDecoder } from "./wire/frames.ts";

const snapshotPath = "/peer/snapshot";
const chunksHeader = "rollcall-chunks";

// ------------------------------------------------------------------ receiving

export interface SnapshotFetchOptions {
  readonly dialer: Dialer;
  readonly pool: Pool;
  readonly limits: TransportLimits;
  readonly id: string;
  /** The member to ask now; null if it is not a peer any more. */
  readonly target: () => DialTarget | null;
  /** Takes one chunk at a time: the next one is read after `taken`, so a slow disk slows the sender. */
  readonly onChunk: (chunk: Uint8Array, taken: StorageDone) => void;
  readonly done: (failure: { readonly message: string } | null) => void;
}

export class SnapshotFetch {
  readonly #options: SnapshotFetchOptions;
  readonly #backoff: Backoff;
  /** The number of chunks taken, and so the position to continue from. */
  #position = 0;
  /** Attempts in a row without a new chunk. */
  #failedAttempts = 0;
  #isTaking = false;
  #isDone = false;
  #dialled: PendingDial | null = null;
  #response: IncomingMessage | null = null;
  /** Link heartbeats without a byte, while one is expected. */
  #silentTicks = 0;

  constructor(options: SnapshotFetchOptions) {
    this.#options = options;
    this.#backoff = new Backoff(options.limits);
  }

  start(): void {
    const { dialer, pool, limits, id, target } = this.#options;
    const from = target();
    if (from === null) {
      const message = "the member that offered the snapshot is not a peer any more";
      return void setImmediate(() => this.#finish({ message }));
    }
    const question = {
      target: from,
      method: "GET",
      path: `${snapshotPath}?id=${encodeURIComponent(id)}&position=${this.#position}&chunks=gzip`,
      body: null,
      pool,
      sameCluster: true,
      // The response begins with the first chunk, which may have to be read from a busy disk.
      timeoutMs: limits.responseTimeoutMs * 5,
    } as const;
    this.#dialled = dialer.ask(question, {
      onResponse: (response) => this.#read(response),
      onFailure: (failure) => this.#attemptFailed(failure),
    });
  }

  /** Once per link heartbeat. */
  tick(): void {
    if (this.#response === null || this.#isTaking) return;
    this.#silentTicks += 1;
    if (this.#silentTicks > this.#options.limits.silenceHeartbeatsMax)
      this.#cut(this.#response, "the sender fell silent");
  }

  stop(reason: string): void {
    this.#finish({ message: reason });
  }

  #read(response: IncomingMessage): void {
    if (this.#isDone) return void response.destroy();
    const decoder = new FrameDecoder(this.#options.limits.frameBytesMax);
    this.#response = response;
    this.#silentTicks = 0;
    response.on("data", (bytes: Buffer) => {
      if (this.#response !== response) return;
      this.#silentTicks = 0;
      const chunks: Buffer[] = [];
      try {
        decoder.push(bytes, (chunk) => chunks.push(chunk));
      } catch (error) {
        if (!(error instanceof DecodeError)) throw error;
        return this.#cut(response, error.message);
      }
      this.#takeAll(response, chunks);
    });
    response.on("close", () => {
      // While a chunk is being taken, the transfer continues after it.
      if (!this.#isTaking) this.#cut(response, "the connection broke");
    });
  }

  /** Passes on one chunk after the other, and pauses the connection meanwhile. */
  #takeAll(response: IncomingMessage, chunks: readonly Buffer[]): void {
    const [chunk, ...rest] = chunks;
    if (chunk === undefined) {
      response.resume();
      if (response.destroyed) this.#cut(response, "the connection broke");
      return;
    }
    if (chunk.byteLength === 0) return this.#finish(null);
    response.pause();
    this.#isTaking = true;
    this.#unpack(response, chunk, (bytes) => this.#take(response, bytes, rest));
  }

  /** Calls `take` with the chunk as it was before the sender compressed it. */
  #unpack(response: IncomingMessage, chunk: Buffer, take: (bytes: Uint8Array) => void): void {
    gunzip(chunk, { maxOutputLength: this.#options.limits.frameBytesMax }, (error, bytes) => {
      if (this.#isDone) return;
      if (error === null) return take(new Uint8Array(bytes));
      this.#isTaking = false;
      this.#cut(response, `a chunk is not valid gzip: ${error.message}`);
    });
  }

  #take(response: IncomingMessage, bytes: Uint8Array, rest: readonly Buffer[]): void {
    this.#options.onChunk(bytes, (failure) => {
      this.#isTaking = false;
      if (this.#isDone) return;
      if (failure !== null)
        return this.#finish({ message: `a chunk could not be written: ${failure.message}` });
      this.#position += 1;
      this.#failedAttempts = 0;
      this.#backoff.reset();
      if (this.#response === response) this.#takeAll(response, rest);
    });
  }

  #attemptFailed({ kind, reason }: DialFailure): void {
    if (this.#isDone) return;
    // The sender does not offer the snapshot any more: a later attempt would fail as well.
    if (kind === "refused" || kind === "distrusted") return this.#finish({ message: reason });
    this.#retry(reason);
  }

  #cut(response: IncomingMessage, reason: string): void {
    if (this.#isDone || this.#response !== response) return;
    this.#response = null;
    response.destroy();
    this.#retry(reason);
  }

  #retry(reason: string): void {
    this.#failedAttempts += 1;
    if (this.#failedAttempts < this.#options.limits.snapshotAttemptsMax)
      return void this.#backoff.wait(() => this.start());
    const message = `${this.#failedAttempts} attempts in a row made no progress; the last: ${reason}`;
    this.#finish({ message });
  }

  #finish(failure: { readonly message: string } | null): void {
    if (this.#isDone) return;
    this.#isDone = true;
    this.#backoff.stop();
    this.#dialled?.cancel("the snapshot transfer has ended");
    this.#response?.destroy();
    this.#response = null;
    this.#options.done(failure);
  }
}

// ------------------------------------------------------------------ sending

const noPosition: Refusal = {
  status: 400,
  code: "malformed",
  detail: "the position of a snapshot must be the number of chunks that have arrived, from 0",
};
const noSnapshot: Refusal = {
  status: 404,
  code: "no_such_snapshot",
  detail: "it does not offer that snapshot any more",
};

/** `handler`: null while this member starts or stops. */
export function snapshotRoute(rate: TokenBucket, handler: () => PeerHandler | null): PeerRoute {
  const handle = (exchange: PeerExchange): void => {
    const position = readPosition(exchange.query.get("position"));
    const current = handler();
    if (position === null) return exchange.refuse(noPosition);
    if (current === null) return exchange.refuse(noSnapshot);
    new SnapshotResponse(exchange, current, rate, exchange.query.get("id") ?? "").sendFrom(position);
  };
  return { method: "GET", path: snapshotPath, sameCluster: true, handle };
}

function readPosition(text: string | null): number | null {
  const position = /^\d+$/.test(text ?? "") ? Number(text) : Number.NaN;
  return Number.isSafeInteger(position) ? position : null;
}

class SnapshotResponse {
  readonly #exchange: PeerExchange;
  readonly #handler: PeerHandler;
  readonly #rate: TokenBucket;
  readonly #id: string;
  #response: ServerResponse | null = null;

  constructor(exchange: PeerExchange, handler: PeerHandler, rate: TokenBucket, id: string) {
    this.#exchange = exchange;
    this.#handler = handler;
    this.#rate = rate;
    this.#id = id;
  }

  sendFrom(position: number): void {
    if (this.#exchange.isAbandoned) return;
    this.#handler.readSnapshot(this.#id, position, (chunk) => {
      if (chunk === undefined) return this.#breakOff();
      // The head is sent with the first chunk, so that a snapshot that is gone can still be refused.
      this.#response ??= this.#exchange.begin({ [chunksHeader]: "gzip" });
      if (chunk === null) return void this.#response.end(encodeFrame(new Uint8Array()));
      this.#rate.take(chunk.byteLength, () => {
        gzip(chunk, { level: constants.Z_BEST_SPEED }, (error, packed) => {
          if (error === null) this.#write(packed, position + 1);
          else this.#breakOff();
        });
      });
    });
  }

  /** Reads the next chunk when the socket can take it. */
  #write(chunk: Uint8Array, next: number): void {
    const response = this.#response;
    if (response === null || this.#exchange.isAbandoned) return;
    if (response.write(encodeFrame(chunk))) this.sendFrom(next);
    else response.once("drain", () => this.sendFrom(next));
  }

  #breakOff(): void {
    if (this.#response === null) this.#exchange.refuse(noSnapshot);
    else this.#response.destroy();
  }
}

/**
 * A rate limit in bytes per second, first come, first served. A piece may overdraw what is left, and delays
 * those after it.
 */
export class TokenBucket {
  readonly #bytesPerSecond: number;
  readonly #now: () => number;
  readonly #waiting: { readonly bytes: number; readonly go: () => void }[] = [];
  /**
   * Bytes that may pass now. Below zero after an overdraft, and never more than a tenth of a second's worth.
   */
  #tokens: number;
  #filledAt: number;
  #timer: NodeJS.Timeout | null = null;

  constructor(bytesPerSecond: number, now: () => number = () => performance.now()) {
    this.#bytesPerSecond = bytesPerSecond;
    this.#now = now;
    this.#tokens = bytesPerSecond / 10;
    this.#filledAt = now();
  }

  /** Calls `go`, now or later; never if the bucket is stopped before. */
  take(bytes: number, go: () => void): void {
    this.#waiting.push({ bytes, go });
    if (this.#timer === null) this.#serve();
  }

  stop(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    this.#waiting.length = 0;
  }

  #serve(): void {
    this.#timer = null;
    this.#fill();
    while (this.#tokens > 0) {
      const next = this.#waiting.shift();
      if (next === undefined) return;
      this.#tokens -= next.bytes;
      next.go();
    }
    // `go` may have called `take`, and so set the timer already.
    if (this.#waiting.length === 0 || this.#timer !== null) return;
    const waitMs = (-this.#tokens / this.#bytesPerSecond) * 1000;
    this.#timer = setTimeout(() => this.#serve(), Math.max(1, Math.ceil(waitMs)));
  }

  #fill(): void {
    const now = this.#now();
    const gained = ((now - this.#filledAt) / 1000) * this.#bytesPerSecond;
    this.#tokens = Math.min(this.#bytesPerSecond / 10, this.#tokens + gained);
    this.#filledAt = now;
  }
}
