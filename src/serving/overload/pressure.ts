/**
 * Measures the overload of this member as one number: 0 when every request is served, 3 when everything is
 * refused that may be refused. admission.ts says which priority is refused from which pressure on.
 *
 * Two times have a target: the event-loop lag, for which every client waits, and the time that requests wait for
 * earlier ones. The pressure rises while one of them is above its target, and falls
 * while both are below. So it does not matter how many clients there are. As long as each gets its response in time,
 * all are served; what would have to wait longer is refused at once.
 *
 * Only lag by this thread's own work counts. When others use the processor, refusing clients would not help.
 */

import { eventLoop, type Lag } from "../../cluster/runtime/event-loop.ts";

/** The targets under load. */
export interface PressureLimits {
  /**
   * Event-loop lag by the work of this thread, milliseconds. A write waits this long once or twice at each
   * member on its way, a renewal too.
   */
  readonly lagMs: number;
  /** How long requests wait for earlier ones before they begin (turns.ts), or are sent to the leader. Milliseconds. */
  readonly waitMs: number;
}

/** Clients usually give up after some seconds, so a response after one second is still useful. */
export const defaultPressureLimits: PressureLimits = { lagMs: 50, waitMs: 1_000 };

export const pressureMax = 3;

/** The lag is averaged over about this time, so that one garbage collection causes no refusals. */
const averageMs = 100;
/** How fast the pressure changes, per second, when a measure is off by its whole target. */
const risePerSecond = 1.5;
const fallPerSecond = 0.7;
/** Limits the effect of a single long lag. */
const excessMax = 2;

export class Pressure {
  readonly #limits: PressureLimits;
  readonly #waitMs: () => number;
  readonly stop: () => void;
  #lagMs = 0;
  #level = 0;

  constructor(limits: PressureLimits, waitMs: () => number) {
    this.#limits = limits;
    this.#waitMs = waitMs;
    this.stop = eventLoop.onLag(0, (lag) => this.#follow(lag));
  }

  /** Call this at each request: while very many arrive, the event loop runs no timers. */
  update(): void {
    eventLoop.check();
  }

  /** 0 to `pressureMax`. */
  get level(): number {
    return this.#level;
  }

  /** 0 to 1: how far clients should slow down. */
  get load(): number {
    return Math.min(1, this.#level);
  }

  /** The recent lag by this thread's own work, milliseconds. */
  get lagMs(): number {
    return this.#lagMs;
  }

  #follow({ workMs, elapsedMs }: Lag): void {
    this.#lagMs += (workMs - this.#lagMs) * Math.min(1, elapsedMs / averageMs);
    this.#level = nextLevel(this.#level, this.#excess(), elapsedMs / 1000);
  }

  /** How far the worse measure is from its target, in targets: -1 when idle, 0 at the target. */
  #excess(): number {
    const { lagMs, waitMs } = this.#limits;
    return Math.max(this.#lagMs / lagMs, this.#waitMs() / waitMs) - 1;
  }
}

/** The pressure after `seconds` with this excess. */
export function nextLevel(level: number, excess: number, seconds: number): number {
  const bounded = Math.min(excess, excessMax);
  const change = bounded * (bounded > 0 ? risePerSecond : fallPerSecond) * Math.min(seconds, 0.25);
  return Math.min(pressureMax, Math.max(0, level + change));
}
