/** Splits a stream into messages that each have their length before them. */

import type { Readable } from "node:stream";

export interface Framing {
  readonly prefixBytes: number;
  /** The length of the message whose prefix begins these bytes. Throws if it is not allowed. */
  readonly lengthOf: (prefix: Buffer) => number;
  /** The error for a stream that ends within a message. */
  readonly endedWithin: () => Error;
}

export class StreamClosed extends Error {}

/** Thousands of streams wait for their next message most of the time, so it is no generator. */
export class FrameReader<Value> implements AsyncIterableIterator<Value, void> {
  readonly #stream: Readable;
  readonly #framing: Framing;
  readonly #read: (message: Buffer) => Value;
  readonly #received: (bytes: number) => void;
  /** What has come of the next message. */
  #parts: Buffer[] = [];
  #bytes = 0;
  /** The end of the next message; without its prefix, the end of that. */
  #end: number;
  /** Whole messages that nobody has asked for. The stream pauses meanwhile. */
  readonly #messages: Buffer[] = [];
  /** Null while more can come. */
  #ended: { readonly error: Error | null } | null = null;
  #wake: () => void = () => {};

  constructor(
    stream: Readable,
    framing: Framing,
    read: (message: Buffer) => Value,
    received: (bytes: number) => void = () => {},
  ) {
    this.#stream = stream;
    this.#framing = framing;
    this.#end = framing.prefixBytes;
    this.#read = read;
    this.#received = received;
    stream.on("data", this.#take);
    stream.on("end", () => this.#finish(this.#bytes === 0 ? null : framing.endedWithin()));
    stream.on("error", (error) => this.#finish(error));
    const closed = (): void => {
      // An Error takes long to make, and most streams have ended by now.
      if (this.#ended === null) this.#finish(new StreamClosed("the stream closed before its end"));
    };
    // An empty stream ends without being read.
    if (stream.readableEnded) this.#finish(null);
    else if (stream.destroyed) closed();
    else stream.on("close", closed);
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

  /** The response may still be under way when the caller wants no more messages, so the stream stays open. */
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
      this.#finish(error as Error);
    }
    // Most clients wait for a response before they send the next one.
    if (this.#messages.length > 1) this.#stream.pause();
    if (this.#messages.length > 0) this.#wake();
  };

  #cut(): void {
    const { prefixBytes, lengthOf } = this.#framing;
    // A small copy would keep 64 KiB for as long as the stream is open, because Node takes it from a larger buffer.
    const data = this.#parts.length === 1 ? this.#parts[0]! : Buffer.concat(this.#parts);
    this.#parts = [data];
    this.#end = prefixBytes + lengthOf(data);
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
