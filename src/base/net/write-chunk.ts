/** Writes a small part of a long HTTP response with less work than Node does. */

import type { ServerResponse } from "node:http";

/** Larger parts are not worth a copy, and may fill the socket. */
const smallBytes = 4 * 1024;

/**
 * The same as `response.write`, once the headers have been sent. Node would hand a chunk to the socket in four parts, and
 * join them again at the end of the turn.
 */
export function writeChunk(response: ServerResponse, bytes: Buffer, flushed: () => void): void {
  const { socket } = response;
  // Only `response.write` keeps the order behind earlier parts, and leads to a `drain`.
  const isIdle = socket?.writable === true && response.writableLength === 0 && !response.writableEnded;
  if (!isIdle || !response.chunkedEncoding || bytes.length === 0 || bytes.length > smallBytes)
    return void response.write(bytes, flushed);
  const size = bytes.length.toString(16);
  const chunk = Buffer.allocUnsafe(size.length + bytes.length + 4);
  for (let i = 0; i < size.length; i += 1) chunk[i] = size.charCodeAt(i);
  chunk.set(bytes, size.length + 2);
  chunk[size.length] = chunk[chunk.length - 2] = 13;
  chunk[size.length + 1] = chunk[chunk.length - 1] = 10;
  socket.write(chunk, flushed);
}
