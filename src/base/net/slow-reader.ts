/** Backpressure of a stream or a socket whose client reads slowly. */

import type { Duplex, Writable } from "node:stream";

/** Whether the client reads too slowly. False once the output has ended or is destroyed. */
export function isBlocked({ output }: { readonly output: Writable }): boolean {
  return output.writableNeedDrain;
}

/** Resolves when the client has read what was written, or has gone. */
export async function drained({ output }: { readonly output: Writable }): Promise<void> {
  if (!isBlocked({ output })) return;
  await new Promise<void>((resolve) => {
    const go = (): void => {
      output.off("drain", go).off("close", go);
      resolve();
    };
    output.on("drain", go).on("close", go);
  });
}

/** A refused client has this long to read the reason, milliseconds. */
const lastReadMs = 5_000;

/** Sends a last response, and closes the connection even if the client never closes its side. */
export function endWith(socket: Duplex, response: string): void {
  // Closing with unread bytes would reset the connection, and the client might lose the response.
  const timer = setTimeout(() => socket.destroy(), lastReadMs);
  socket.once("close", () => clearTimeout(timer));
  socket.resume().end(response);
}
