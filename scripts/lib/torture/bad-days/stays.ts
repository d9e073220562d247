/** Judges for how long dead providers stay listed. All times are by `performance.now()`. */

import type { Bound, Dead } from "./bounds.ts";

/** For the way from the leader's decision to a consumer, on a busy machine. */
export const allowanceMs = 3_000;

/** A provider that is late is watched for this much longer, which tells a near miss from a hold. */
const patienceMs = 5_000;

/** Who has the list: a consumer that watches the members directly, or one of the provider's protocol. */
export const viewers = ["members", "consumer"] as const;
export type Viewer = (typeof viewers)[number];

export interface Span {
  readonly ms: number;
  /** The provider was still listed when the day ended. */
  readonly isOpen: boolean;
}

export interface Stays extends Readonly<Record<Viewer, Span>> {
  readonly boundMs: number;
  readonly isLate: boolean;
}

/** The stay of one dead provider. */
export class Stay {
  readonly dead: Dead;
  readonly diedAtMs: number;
  readonly #bound: Bound;
  readonly #leftAtMs: Record<Viewer, number | null> = { members: null, consumer: null };

  constructor(dead: Dead, bound: Bound, diedAtMs: number) {
    this.dead = dead;
    this.#bound = bound;
    this.diedAtMs = diedAtMs;
  }

  /** If a provider returns to a list, its stay continues. */
  see(viewer: Viewer, isListed: boolean, nowMs: number): void {
    this.#leftAtMs[viewer] = isListed ? null : (this.#leftAtMs[viewer] ?? nowMs);
  }

  /** Whether it has left, or is so late that the day need not wait for it. */
  isDecided(nowMs: number): boolean {
    return viewers.every(
      (viewer) => this.#leftAtMs[viewer] !== null || this.#lateMs(viewer, nowMs) > patienceMs,
    );
  }

  outcome(nowMs: number): Stays {
    return {
      members: this.#span("members", nowMs),
      consumer: this.#span("consumer", nowMs),
      boundMs: this.#bound(this.dead),
      isLate: viewers.some((viewer) => this.#lateMs(viewer, nowMs) > 0),
    };
  }

  #span(viewer: Viewer, nowMs: number): Span {
    const leftAtMs = this.#leftAtMs[viewer];
    return { ms: (leftAtMs ?? nowMs) - this.diedAtMs, isOpen: leftAtMs === null };
  }

  #lateMs(viewer: Viewer, nowMs: number): number {
    const pollMs = viewer === "consumer" ? (this.dead.protocol.pollMs ?? 0) : 0;
    return this.#span(viewer, nowMs).ms - this.#bound(this.dead) - allowanceMs - pollMs;
  }
}

/** The longest of the stays, with the longest bound among the late ones if any is late. Null if nobody died. */
export function longest(all: readonly Stays[]): Stays | null {
  if (all.length === 0) return null;
  const late = all.filter(({ isLate }) => isLate);
  const span = (viewer: Viewer): Span => ({
    ms: Math.max(...all.map((one) => one[viewer].ms)),
    isOpen: all.some((one) => one[viewer].isOpen),
  });
  return {
    members: span("members"),
    consumer: span("consumer"),
    boundMs: Math.max(...(late.length > 0 ? late : all).map(({ boundMs }) => boundMs)),
    isLate: late.length > 0,
  };
}
