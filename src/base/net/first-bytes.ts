/**
 * Looks at the first bytes of a connection, so that one port can take several protocols. The bytes stay in the socket.
 * Node's servers for HTTP and TLS then take it over with `server.emit("connection", socket)`.
 */

import type { Socket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";

/**
 * Resolves with what has arrived, as soon as `isEnough` accepts it. `isEnough` must accept some bounded length. If the
 * connection ends or `timeoutMs` passes before that, it destroys the socket and resolves with null.
 */
export function firstBytes(
  socket: Socket,
  timeoutMs: number,
  isEnough: (bytes: Buffer) => boolean = () => true,
): Promise<Buffer | null> {
  if (socket.destroyed) return Promise.resolve(null);
  return new Promise((resolve) => {
    let bytes: Buffer | null = null;
    const giveUp = (): void => void socket.destroy();
    const timer = setTimeout(giveUp, timeoutMs);
    const finish = (result: Buffer | null): void => {
      clearTimeout(timer);
      socket.off("readable", read).off("end", giveUp).off("close", closed);
      resolve(result);
    };
    const closed = (): void => finish(null);
    const read = (): void => {
      for (let chunk: Buffer | null; (chunk = socket.read() as Buffer | null) !== null;) {
        bytes = bytes === null ? chunk : Buffer.concat([bytes, chunk]);
        if (!isEnough(bytes)) continue;
        finish(bytes);
        return socket.unshift(bytes);
      }
    };
    // It stays, because an error may come before the next owner of the socket listens. `close` follows an error.
    socket.on("error", ignore);
    socket.on("readable", read).on("end", giveUp).on("close", closed);
  });
}

/**
 * Resolves with whether the client has already closed its side, and then destroys the socket. Otherwise the bytes
 * stay in the socket. Node reads the end of a connection one turn of the event loop after its last bytes.
 */
export async function hasGivenUp(socket: Socket): Promise<boolean> {
  const chunks: Buffer[] = [];
  const read = (): void => {
    for (let chunk: Buffer | null; (chunk = socket.read() as Buffer | null) !== null;) chunks.push(chunk);
  };
  socket.on("readable", read);
  read();
  await nextTurn();
  await nextTurn();
  socket.off("readable", read);
  if (socket.readableEnded) socket.destroy();
  if (socket.destroyed) return true;
  socket.unshift(Buffer.concat(chunks));
  return false;
}

/** A TLS connection begins with a handshake record (RFC 8446, 5.1). HTTP and ZooKeeper never begin with this byte. */
export function beginsWithTls(bytes: Buffer): boolean {
  return bytes[0] === 22;
}

function ignore(): void {}
