/** Sends the responses and events of a connection, and disconnects a client that leaves too many of them unread. */

import type { Socket } from "node:net";
import type { JuteWriter } from "../../base/lib/jute.ts";
import type { BodyMemory } from "../../serving/overload/body-memory.ts";
import { readLimits } from "../common/read-budget.ts";

/** For one connection. Events may wait behind a large response. */
const unsentBytesMax = readLimits.bytes + 16 * 1024 * 1024;

/** More than the largest node, so that all clients can read that node at the same moment. */
export const uncountedBytes = 2 * 1024 * 1024;

export class Output {
  readonly #socket: Socket;
  readonly #tracked: ReturnType<BodyMemory["track"]>;
  #countedBytes = 0;

  /** `unread`: shared by all connections. */
  constructor(socket: Socket, unread: BodyMemory) {
    this.#socket = socket;
    this.#tracked = unread.track(socket, () => socket.destroy());
    socket.on("drain", () => this.#count());
  }

  /** Everything that is sent before the event loop goes on leaves in one write. */
  send(message: JuteWriter): void {
    const socket = this.#socket;
    if (socket.writableLength > unsentBytesMax) return void socket.destroy();
    if (socket.writableCorked === 0) {
      socket.cork();
      process.nextTick(uncork, socket);
    }
    for (const part of message.frameParts()) socket.write(part);
    this.#count();
  }

  #count(): void {
    const bytes = Math.max(0, this.#socket.writableLength - uncountedBytes);
    this.#tracked.add(bytes - this.#countedBytes);
    this.#countedBytes = bytes;
  }
}

function uncork(socket: Socket): void {
  socket.uncork();
}
