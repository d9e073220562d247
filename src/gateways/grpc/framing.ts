/**
 * The messages and the end of a gRPC call, as HTTP/2 carries them.
 * https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md
 */

import { constants, type ServerHttp2Stream } from "node:http2";
import type { Readable } from "node:stream";
import { GrpcError } from "./errors.ts";

/** Each message comes after a byte that tells whether it is compressed, and its length in four bytes. */
export const prefixBytes = 5;

export function withPrefix(message: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(prefixBytes + message.length);
  frame[0] = 0;
  frame.writeUInt32BE(message.length, 1);
  frame.set(message, prefixBytes);
  return frame;
}

/**
 * The messages of one direction, until its end. Rejects with a GrpcError for one with more than `bytesMax`. Thousands
 * of calls wait for their next message most of the time, so it is no generator.
 */
export class MessageReader<Value> implements AsyncIterableIterator<Value, void> {
  readonly #stream: Readable;
  readonly #bytesMax: number;
  readonly #read: (message: Buffer) => Value;
  readonly #received: (bytes: number) => void;
  /** What has come of the next message. */
  #parts: Buffer[] = [];
  #bytes = 0;
  /** The end of the next message; without its prefix, the end of that. */
  #end = prefixBytes;
  /** Whole messages that nobody has asked for. The stream pauses meanwhile. */
  readonly #messages: Buffer[] = [];
  /** Null while more can come. */
  #ended: { readonly error: Error | null } | null = null;
  #wake: () => void = () => {};

  constructor(
    stream: Readable,
    bytesMax: number,
    read: (message: Buffer) => Value,
    received: (bytes: number) => void = () => {},
  ) {
    this.#stream = stream;
    this.#bytesMax = bytesMax;
    this.#read = read;
    this.#received = received;
    stream.on("data", this.#take);
    stream.once("end", () =>
      this.#finish(
        this.#bytes === 0
          ? null
          : new GrpcError("invalidArgument", "grpc: the stream ended within a message"),
      ),
    );
    stream.once("error", (error) => this.#finish(error));
    const closed = (): void => {
      // An Error takes long to make, and most streams have ended by now.
      if (this.#ended === null) this.#finish(new Error("the stream closed before its end"));
    };
    if (stream.destroyed) closed();
    else stream.once("close", closed);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async next(): Promise<IteratorResult<Value, void>> {
    if (this.#messages.length === 0 && this.#ended === null) {
      if (this.#stream.isPaused()) this.#stream.resume();
      await new Promise<void>((wake) => (this.#wake = wake));
    }
    const message = this.#messages.shift();
    if (message !== undefined) return { value: this.#read(message), done: false };
    if (this.#ended?.error != null) throw this.#ended.error;
    return { value: undefined, done: true };
  }

  /** The answer may still be under way when the caller wants no more messages, so the stream stays open. */
  async return(): Promise<IteratorResult<Value, void>> {
    this.#finish(null);
    return { value: undefined, done: true };
  }

  readonly #take = (chunk: Buffer): void => {
    this.#received(chunk.length);
    this.#parts.push(chunk);
    this.#bytes += chunk.length;
    try {
      while (this.#bytes >= this.#end) this.#cut();
    } catch (error) {
      this.#finish(error as GrpcError);
    }
    // Most clients wait for an answer before they send the next one.
    if (this.#messages.length > 1) this.#stream.pause();
    if (this.#messages.length > 0) this.#wake();
  };

  #cut(): void {
    // A small copy would keep 64 KiB for as long as the stream is open, because Node takes it from a larger buffer.
    const data = this.#parts.length === 1 ? this.#parts[0]! : Buffer.concat(this.#parts);
    this.#parts = [data];
    this.#end = prefixBytes + lengthOf(data, this.#bytesMax);
    if (this.#bytes < this.#end) return;
    this.#messages.push(data.subarray(prefixBytes, this.#end));
    this.#parts = this.#bytes === this.#end ? [] : [data.subarray(this.#end)];
    this.#bytes -= this.#end;
    this.#end = prefixBytes;
  }

  #finish(error: Error | null): void {
    this.#ended ??= { error };
    // Otherwise a client could send more and more.
    this.#stream.off("data", this.#take).pause();
    this.#wake();
  }
}

function lengthOf(data: Buffer, bytesMax: number): number {
  if (data[0] !== 0) throw new GrpcError("unimplemented", "grpc: compressed messages are not supported");
  const length = data.readUInt32BE(1);
  if (length <= bytesMax) return length;
  throw new GrpcError(
    "resourceExhausted",
    `grpc: received message larger than max (${length} vs. ${bytesMax})`,
  );
}

/** After the end of a call, a client has this long to read the rest of the answer, without a pause. */
const lastReadMs = 30_000;

/** The server's side of a call. */
export class Responder {
  readonly stream: ServerHttp2Stream;
  #trailers: Record<string, string> = {};

  constructor(stream: ServerHttp2Stream) {
    this.stream = stream;
    stream.once("wantTrailers", () => {
      stream.sendTrailers(this.#trailers);
      // The call is over, even if the client would send more. Node sends the trailers in the next turn.
      if (!stream.readableEnded) setImmediate(() => stream.close(constants.NGHTTP2_NO_ERROR));
    });
  }

  /** Does nothing if the call has ended. */
  send(message: Uint8Array): void {
    this.sendFrame(withPrefix(message));
  }

  /** The same for a message that has its prefix already. */
  sendFrame(frame: Buffer): void {
    if (this.#hasEnded) return;
    this.#respond();
    this.stream.write(frame);
  }

  /** Ends the call. Does nothing if it has ended. */
  end(error: GrpcError | null): void {
    const { stream } = this;
    if (this.#hasEnded) return;
    this.#trailers = {
      "grpc-status": String(error?.code ?? 0),
      ...(error !== null && { "grpc-message": encodeURI(error.message.toWellFormed()) }),
    };
    this.#respond();
    stream.end();
    stream.setTimeout(lastReadMs, () => stream.close(constants.NGHTTP2_CANCEL));
  }

  get #hasEnded(): boolean {
    return this.stream.destroyed || this.stream.writableEnded;
  }

  #respond(): void {
    if (!this.stream.headersSent)
      this.stream.respond({ "content-type": "application/grpc" }, { waitForTrailers: true });
  }
}
