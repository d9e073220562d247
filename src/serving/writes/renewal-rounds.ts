/**
 * Lets renewals wait for each other, so that they share an entry of the log, its messages and its syncs.
 *
 * A client that renews many instances one after the other would pay for the wait with each of them. So a renewal waits
 * only if its client has paused before it, and only while its lease has time to spare.
 */

import { LRUCache } from "lru-cache";
import type { Deadline } from "../../state/registry/view.ts";
import type { IncomingRequest } from "../request.ts";

/** Rounds begin at multiples of this time on the wall clock, so that the rounds of all members share syncs too. */
export const roundMs = 100;

/** A larger round saves little more, and its responses would delay other requests. */
const waitersMax = 64;

/** The share of its pause that a client may wait. One that uses members or connections in turn seems to pause at each. */
const pauseShare = 0.05;

/** How long an address counts as several clients after two of its renewals overlapped. */
const sharedMs = 1_000;

/** A lease spares no time if it has less than this left, or less than half of its TTL. */
const leftMsMin = 2_000;

export function hasTimeToSpare(deadline: Deadline | null, now: number): boolean {
  return deadline !== null && deadline.dueAt - now > Math.max(deadline.ttlMs / 2, leftMsMin);
}

type Sender = Pick<IncomingRequest, "address" | "socket">;

/** The renewals from one address. */
interface Pace {
  open: number;
  endedAtMs: number;
  overlappedAtMs: number;
}

export class RenewalRounds {
  /** An address that is forgotten has paused for at least this many renewals of others. */
  readonly #addresses = new LRUCache<string, Pace>({ max: 4_096 });
  /** When the last renewal on each connection ended. */
  readonly #connections = new WeakMap<object, number>();
  #waiters: { readonly address: string; readonly begin: () => void }[] = [];
  #timer: NodeJS.Timeout | undefined;
  #beginsAtMs = Infinity;
  #joinedAtMs = -Infinity;

  /** Calls `renew` with the next round, which begins at once unless `mayWait`. `renew` must reject, and not throw. */
  async join<Result>(
    sender: Sender,
    mayWait: boolean,
    renew: (waitedMs: number) => Promise<Result>,
  ): Promise<Result> {
    const { address, socket } = sender;
    const nowMs = performance.now();
    const pace = this.#paceOf(address);
    if (pace.open > 0) pace.overlappedAtMs = nowMs;
    const waitMs = mayWait ? this.#patienceMs(sender, pace, nowMs) : 0;
    this.#joinedAtMs = nowMs;
    pace.open += 1;
    try {
      if (waitMs < 1 || this.#waiters.length >= waitersMax) {
        this.#begin();
        return await renew(0);
      }
      this.#beginWithin(Math.min(waitMs, roundMs - (Date.now() % roundMs)), nowMs);
      return await new Promise((resolve) =>
        this.#waiters.push({ address, begin: () => resolve(renew(performance.now() - nowMs)) }),
      );
    } finally {
      pace.open -= 1;
      pace.endedAtMs = performance.now();
      if (socket !== undefined) this.#connections.set(socket, pace.endedAtMs);
    }
  }

  /** Begins the round within this call if a renewal of the address waits. */
  hurry(address: string): void {
    if (this.#waiters.some((waiter) => waiter.address === address)) this.#begin();
  }

  #paceOf(address: string): Pace {
    const known = this.#addresses.get(address);
    if (known !== undefined) return known;
    const pace = { open: 0, endedAtMs: -Infinity, overlappedAtMs: -Infinity };
    this.#addresses.set(address, pace);
    return pace;
  }

  /** An address with many clients, such as that of a NAT, never pauses. There each connection stands for a client. */
  #patienceMs({ socket }: Sender, { endedAtMs, overlappedAtMs }: Pace, nowMs: number): number {
    // With so few renewals, no other would join.
    if (nowMs - this.#joinedAtMs > roundMs) return 0;
    const isShared = socket !== undefined && nowMs - overlappedAtMs <= sharedMs;
    const pausedAtMs = isShared ? (this.#connections.get(socket) ?? endedAtMs) : endedAtMs;
    return (nowMs - pausedAtMs) * pauseShare;
  }

  #beginWithin(ms: number, nowMs: number): void {
    // Timers count in whole milliseconds.
    if (nowMs + ms > this.#beginsAtMs - 1) return;
    clearTimeout(this.#timer);
    this.#beginsAtMs = nowMs + ms;
    this.#timer = setTimeout(() => this.#begin(), ms);
  }

  #begin(): void {
    const waiters = this.#waiters;
    if (waiters.length === 0) return;
    clearTimeout(this.#timer);
    this.#waiters = [];
    this.#beginsAtMs = Infinity;
    for (const { begin } of waiters) begin();
  }
}
