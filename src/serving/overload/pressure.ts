/**
 * Measures the overload of this member as one number: 0 when every request is served, 3 when everything is
 * refused that may be refused. admission.ts says which priority is refused from which pressure on.
 *
 * The pressure rises while the member is in the state `busy` or `queueing`, and falls while it is in neither. So it does
 * not matter how many clients there are. As long as each gets its response in time, all are served. A request that would
 * have to wait longer is refused at once.
 */

import { thresholdOf, type Thresholds } from "../../api/diagnosis/condition.ts";
import type { LagMeter } from "../../cluster/replica/condition/lag.ts";
import { eventLoop } from "../../cluster/runtime/event-loop.ts";

export const pressureMax = 3;

/** How fast the pressure changes, per second, when a measure is off by its whole threshold. */
const risePerSecond = 1.5;
const fallPerSecond = 0.7;
/** Limits the effect of a single long lag. */
const excessMax = 2;

export class Pressure {
  readonly #lag: Pick<LagMeter, "workLagMs">;
  readonly #waitMs: () => number;
  readonly #thresholds: Thresholds | undefined;
  readonly stop: () => void;
  #level = 0;

  /** `waitMs`: how long requests wait for earlier ones before they begin (turns.ts), or are sent to the leader. */
  constructor(lag: Pick<LagMeter, "workLagMs">, waitMs: () => number, thresholds?: Thresholds) {
    this.#lag = lag;
    this.#waitMs = waitMs;
    this.#thresholds = thresholds;
    this.stop = eventLoop.onLag(0, ({ elapsedMs }) => {
      this.#level = nextLevel(this.#level, this.#excess(), elapsedMs / 1000);
    });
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

  /** How far the worse figure is from its threshold, in thresholds: -1 when idle, 0 at the threshold. */
  #excess(): number {
    const busy = this.#lag.workLagMs / thresholdOf("busy", this.#thresholds);
    return Math.max(busy, this.#waitMs() / thresholdOf("queueing", this.#thresholds)) - 1;
  }
}

/** The pressure after `seconds` with this excess. */
export function nextLevel(level: number, excess: number, seconds: number): number {
  const bounded = Math.min(excess, excessMax);
  const change = bounded * (bounded > 0 ? risePerSecond : fallPerSecond) * Math.min(seconds, 0.25);
  return Math.min(pressureMax, Math.max(0, level + change));
}
