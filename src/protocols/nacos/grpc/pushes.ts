/** The pushes to one gRPC client. Clients never poll, so a push is repeated until it is acknowledged. */

import type { TrackedStream } from "../../../serving/follow/propagation.ts";
import { frameOf, type Frame } from "../../../serving/listeners/grpc/framing.ts";
import { isBlocked } from "../../../base/net/slow-reader.ts";
import { messageOf, type EncodeFields, type PayloadStream } from "./payload.ts";

/** A request of the server, encoded once for all its receivers. */
export interface Notification {
  /** Grows with each notification. Clients repeat it in their acknowledgement. */
  readonly id: number;
  readonly frame: Frame;
}

let lastId = 0;

export function notificationOf(type: string, fields: object, encode?: EncodeFields): Notification {
  lastId += 1;
  const message = messageOf(type, { headers: {}, requestId: String(lastId), ...fields }, encode);
  return { id: lastId, frame: frameOf(message) };
}

/** 5 s for the acknowledgement, and a pause of 1 s. */
const repeatMs = 6_000;

interface Pending {
  notification: Notification;
  /** The id of the first notification since the last acknowledgement. */
  readonly since: number;
  timer?: NodeJS.Timeout;
}

/** A drain waits until the client has acknowledged what was pushed to it. */
export class Pushes implements TrackedStream {
  readonly #stream: Pick<PayloadStream, "output" | "sendFrame">;
  /** By topic: a service or a configuration. Only the newest notification of a topic matters. */
  readonly #pending = new Map<string, Pending>();

  constructor(stream: Pick<PayloadStream, "output" | "sendFrame">) {
    this.#stream = stream;
  }

  push(topic: string, notification: Notification, afterMs = 0): void {
    const pending = this.#pending.get(topic) ?? { notification, since: notification.id };
    pending.notification = notification;
    this.#pending.set(topic, pending);
    clearTimeout(pending.timer);
    if (afterMs > 0) pending.timer = setTimeout(() => this.#send(pending), afterMs);
    else this.#send(pending);
  }

  #send(pending: Pending): void {
    // A client that reads too slowly gets the newest notification later.
    if (!isBlocked(this.#stream)) this.#stream.sendFrame(pending.notification.frame);
    pending.timer = setTimeout(() => this.#send(pending), repeatMs);
  }

  /** The acknowledgement of an older notification changes nothing. */
  acknowledged(id: number): void {
    for (const [topic, { notification }] of this.#pending)
      if (notification.id === id) return this.cancel(topic);
  }

  cancel(topic: string): void {
    clearTimeout(this.#pending.get(topic)?.timer);
    this.#pending.delete(topic);
  }

  mark(): number {
    return lastId;
  }

  hasFlushed(mark: number): boolean {
    return this.#pending.values().every(({ since }) => since > mark);
  }
}
