/** Reads a whole HTTP body, of a request or of a response, with bounds on its size and time. */

import type { Readable } from "node:stream";

export interface BodyLimits {
  readonly bytesMax: number;
  /** Null: the caller has a timer of its own. */
  readonly timeoutMs: number | null;
}

/**
 * Why there is no body. After `tooLarge` and `timeout` the rest is read and dropped, until the caller closes
 * the connection.
 */
export type BodyFailure = "tooLarge" | "timeout" | "broken";

/**
 * `done` is called exactly once, `arrived` with the size of each part before that. Returns how to end it early, for a
 * reason of the caller.
 */
export function readBody(
  stream: Readable,
  limits: BodyLimits,
  done: (failure: BodyFailure | null, body: Buffer) => void,
  arrived: (bytes: number) => void = () => {},
): (failure: BodyFailure) => void {
  const parts: Buffer[] = [];
  let bytes = 0;
  let ended = false;
  const end = (failure: BodyFailure | null): void => {
    if (ended) return;
    ended = true;
    clearTimeout(timer);
    const body = failure === null ? Buffer.concat(parts, bytes) : Buffer.alloc(0);
    // The stream may live on for long.
    parts.length = 0;
    done(failure, body);
  };
  const timer = limits.timeoutMs === null ? undefined : setTimeout(() => end("timeout"), limits.timeoutMs);

  stream.on("data", (part: Buffer) => {
    if (ended) return;
    bytes += part.byteLength;
    if (bytes > limits.bytesMax) return end("tooLarge");
    parts.push(part);
    arrived(part.byteLength);
  });
  stream.on("end", () => end(null));
  stream.on("error", () => end("broken"));
  stream.on("close", () => end("broken"));
  return end;
}
