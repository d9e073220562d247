/**
 * Bounds the bytes of all request bodies that this member holds at a time. When they are too many, the
 * largest body that is still arriving is refused. So many clients with large or unfinished bodies cannot keep
 * out a small one. ZooKeeper's port bounds its unread responses in the same way.
 */

import type { Writable } from "node:stream";
import { Bag, type InBag } from "../../base/lib/bag.ts";

interface TrackedBody extends InBag {
  bytes: number;
  /** Null once the whole body is there. */
  refuse: (() => void) | null;
}

export class BodyMemory {
  readonly bytesMax: number;
  readonly #bodies = new Bag<TrackedBody>();
  #bytes = 0;

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  get isHalfFull(): boolean {
    return this.#bytes > this.bytesMax / 2;
  }

  /** Counts a body until `response` closes. `refuse` is called if it must go before it is complete. */
  track(response: Writable, refuse: () => void): { add: (bytes: number) => void; complete: () => void } {
    const body: TrackedBody = { bytes: 0, refuse, place: -1 };
    this.#bodies.add(body);
    response.on("close", () => this.#drop(body));
    return {
      add: (bytes) => {
        if (!this.#bodies.has(body)) return;
        body.bytes += bytes;
        this.#bytes += bytes;
        if (this.#bytes > this.bytesMax) this.#refuseLargest();
      },
      complete: () => {
        body.refuse = null;
      },
    };
  }

  #refuseLargest(): void {
    let largest: TrackedBody | null = null;
    // If bodies are equally large, an older one is refused, because it may be stuck.
    for (const body of this.#bodies)
      if (body.refuse !== null && body.bytes >= (largest?.bytes ?? 1)) largest = body;
    if (largest === null) return;
    this.#drop(largest);
    largest.refuse?.();
  }

  #drop(body: TrackedBody): void {
    if (this.#bodies.delete(body)) this.#bytes -= body.bytes;
  }
}
