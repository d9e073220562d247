/** Splits the bytes from a client into requests. Each has its length before it. */

import type { Socket } from "node:net";
import { JuteError } from "../../base/lib/jute.ts";
import { FrameReader, type Framing } from "../../base/net/frame-reader.ts";

/** ZooKeeper's own limit for a request, `jute.maxbuffer`. */
const requestBytesMax = 1024 * 1024;

/** The first four bytes are not a length. Some of these are commands in text, such as `ruok`. */
export class NoLengthError extends JuteError {
  readonly bytes: string;

  constructor(bytes: string) {
    super("the request is too large, or is no ZooKeeper request");
    this.bytes = bytes;
  }
}

const framing: Framing = {
  prefixBytes: 4,
  lengthOf: (prefix) => {
    const length = prefix.readInt32BE();
    if (length < 0 || length > requestBytesMax) throw new NoLengthError(prefix.toString("latin1", 0, 4));
    return length;
  },
  endedWithin: () => new JuteError("the connection ended within a request"),
};

/** `countBytes` is called with the bytes that arrive, and with a negative number when a request is taken. */
export function requestsFrom(socket: Socket, countBytes: (bytes: number) => void): AsyncIterable<Buffer> {
  const take = (request: Buffer): Buffer => {
    countBytes(-framing.prefixBytes - request.length);
    return request;
  };
  return new FrameReader(socket, framing, take, countBytes);
}
