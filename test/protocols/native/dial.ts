/** A connection for raw HTTP: several requests, or parts of one. */

import { connect, type Socket } from "node:net";

export async function dial(port: number): Promise<{ readonly socket: Socket; readonly text: () => string }> {
  const socket = connect(port, "127.0.0.1");
  let received = "";
  socket.on("data", (chunk: Buffer) => (received += chunk.toString()));
  await new Promise<void>((resolve) => socket.once("connect", resolve));
  return { socket, text: () => received };
}

/** The statuses of all answers so far. */
export function statusesIn(text: string): string[] {
  return [...text.matchAll(/HTTP\/1\.1 (\d+)/g)].map((match) => match[1]!);
}

/** Blocks the event loop, like a pause of the process. What arrives meanwhile waits in the sockets. */
export function pauseProcess(ms: number): void {
  const endMs = performance.now() + ms;
  while (performance.now() < endMs);
}
