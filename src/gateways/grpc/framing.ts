/**
 * The messages and the end of a gRPC call, as HTTP/2 carries them.
 * https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md
 */

import { constants, type ServerHttp2Stream } from "node:http2";
import type { Readable } from "node:stream";
import { FrameReader } from "../../net/frame-reader.ts";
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
