/**
 * The messages and the end of a gRPC call, as HTTP/2 carries them.
 * https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md
 */

import { constants, type ServerHttp2Stream } from "node:http2";
import type { Readable } from "node:stream";
import { FrameReader } from "../../../base/net/frame-reader.ts";
import { GrpcError } from "./errors.ts";

/** Each message comes after a byte that says whether it is compressed, and its length in four bytes. */
export const prefixBytes = 5;

/** An encoded message, whole or in parts. */
export type Encoded = Uint8Array | readonly Uint8Array[];

/** The parts of a message, with its prefix. */
export type Frame = readonly Uint8Array[];

export function isEncoded(response: unknown): response is Encoded {
  return response instanceof Uint8Array || Array.isArray(response);
}

/** Longer messages are not copied: a copy of the longest lists would hold the event loop for 60 ms. */
const copiedBytesMax = 1024 * 1024;

export function frameOf(message: Encoded): Frame {
  const parts = message instanceof Uint8Array ? [message] : message;
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  const prefix = Buffer.allocUnsafe(prefixBytes);
  prefix[0] = 0;
  prefix.writeUInt32BE(length, 1);
  return length > copiedBytesMax ? [prefix, ...parts] : [Buffer.concat([prefix, ...parts])];
}

/** The messages of one direction, until its end. Rejects with a GrpcError for one with more than `bytesMax`. */
export class MessageReader<Value> extends FrameReader<Value> {
  constructor(
    stream: Readable,
    bytesMax: number,
    read: (message: Buffer) => Value,
    received?: (bytes: number) => void,
  ) {
    super(
      stream,
      { prefixBytes, lengthOf: (prefix) => lengthOf(prefix, bytesMax), endedWithin },
      read,
      received,
    );
  }
}

/**
 * The message of a direction that has only one, when that has ended. Rejects like a `MessageReader`, and for any other
 * number of messages.
 */
export async function onlyMessage(
  stream: Readable,
  bytesMax: number,
  received: (bytes: number) => void,
): Promise<Buffer> {
  let only: Buffer | null = null;
  for await (const message of new MessageReader(stream, bytesMax, (bytes) => bytes, received)) {
    if (only !== null) throw new GrpcError("invalidArgument", "grpc: there is more than one request");
    only = message;
  }
  if (only === null) throw new GrpcError("invalidArgument", "grpc: there is no request");
  return only;
}

function endedWithin(): GrpcError {
  return new GrpcError("invalidArgument", "grpc: the stream ended within a message");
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

const responseHeaders = { "content-type": "application/grpc" };
const responseOptions = { waitForTrailers: true, sendDate: false };
const trailersOnly = { endStream: true, sendDate: false };
const successTrailers = { "grpc-status": "0" };

/** The server's side of a call. */
export class Responder {
  readonly stream: ServerHttp2Stream;
  #trailers: Readonly<Record<string, string>> = successTrailers;

  constructor(stream: ServerHttp2Stream) {
    this.stream = stream;
    stream.on("wantTrailers", () => {
      stream.sendTrailers(this.#trailers);
      this.#closeSoon();
    });
  }

  /** The call is over, even if the client would send more. Node sends the trailers in the next turn. */
  #closeSoon(): void {
    if (!this.stream.readableEnded) setImmediate(() => this.#close());
  }

  #close(): void {
    this.stream.close(constants.NGHTTP2_NO_ERROR);
    // Node emits `close` only when all that has arrived is read.
    this.stream.removeAllListeners("data").resume();
  }

  /** Does nothing if the call has ended. */
  send(message: Encoded): void {
    this.sendFrame(frameOf(message));
  }

  /** The same for a message that has its prefix already. */
  sendFrame(frame: Frame): void {
    if (this.#hasEnded) return;
    this.#respond();
    for (const part of frame) this.stream.write(part);
  }

  /** Ends the call. Returns false if it had ended before. */
  end(error: GrpcError | null): boolean {
    if (this.#hasEnded) return false;
    if (error !== null)
      this.#trailers = {
        "grpc-status": String(error.code),
        "grpc-message": encodeURI(error.message.toWellFormed()),
      };
    if (error === null || this.stream.headersSent) {
      this.#respond();
      this.stream.end();
      return true;
    }
    // "Trailers-Only", as gRPC's own servers send it. A client's retry policy applies only before it has got headers.
    this.stream.respond({ ...responseHeaders, ...this.#trailers }, trailersOnly);
    this.#closeSoon();
    return true;
  }

  get #hasEnded(): boolean {
    return this.stream.destroyed || this.stream.writableEnded;
  }

  #respond(): void {
    if (!this.stream.headersSent) this.stream.respond(responseHeaders, responseOptions);
  }
}
