/**
 * Admission control: decides from the first line of a request whether it is served. Refusing early and
 * cheaply keeps everything else fast.
 *
 * Two bounds: the number of requests, some of which are reserved for those of high priority; and the pressure
 * (pressure.ts), under which a part of the requests is refused, those of the lowest priority first. Requests
 * that wait for a change are counted in follow/subscriptions.ts instead.
 */

import { priorities, type Priority } from "../policy.ts";
import { pressureMax, type Pressure } from "./pressure.ts";

export interface AdmissionLimits {
  readonly requestsMax: number;
  /** This many of them are reserved for requests of high priority. */
  readonly reserved: number;
  /**
   * With fewer requests than this in flight, or done in this turn of the event loop, nothing is refused for
   * the pressure. The loop is then busy with the member's own work, such as catching up after a start, and
   * refusing a few clients would not help. Requests done in this turn count, because a read ends within the turn
   * in which it begins, so that hundreds of them are never in flight together.
   *
   * Requests of a lower priority do not count. When a member restarts, hundreds of watches try again and again at the
   * others. They would take each of these places, and a provider could not register before its old lease ends.
   */
  readonly servedAnyway: number;
}

export const defaultAdmissionLimits: AdmissionLimits = {
  requestsMax: 10_000,
  reserved: 2_000,
  servedAnyway: 16,
};

/**
 * The pressure from which a part of the requests is refused, and the one from which all are. At every
 * pressure, a priority is served at least as well as the ones below it. Reads are not starved by
 * registrations, because many reads cost no more than one registration.
 */
const refusals: Readonly<Record<Priority, { readonly from: number; readonly all: number }>> = {
  list: { from: 0.5, all: 1.5 },
  read: { from: 1, all: pressureMax },
  registration: { from: 1.5, all: pressureMax },
  high: { from: Number.POSITIVE_INFINITY, all: Number.POSITIVE_INFINITY },
};

/** From this pressure on, all lists are refused, and some registrations. */
export const allListsRefusedFrom = refusals.list.all;

/** Gives the place back. May be called more than once. */
type Leave = () => void;

export class Admission {
  readonly #limits: AdmissionLimits;
  readonly #pressure: Pick<Pressure, "update" | "level">;
  readonly #refused: (priority: Priority) => void;
  readonly #random: () => number;
  #inFlight = 0;
  /** The requests that are in flight, or were done in this turn. In the order of `priorities`. */
  readonly #recent = priorities.map(() => 0);
  /** For each request that was done in this turn, its place in `priorities`. */
  #doneInTurn: number[] = [];

  /** `refused` is called for each refusal. */
  constructor(
    limits: AdmissionLimits,
    pressure: Pick<Pressure, "update" | "level">,
    refused: (priority: Priority) => void,
    random: () => number,
  ) {
    this.#limits = limits;
    this.#pressure = pressure;
    this.#refused = refused;
    this.#random = random;
  }

  get inFlight(): number {
    return this.#inFlight;
  }

  /** Whether so many places are free that a request may keep one longer than it must. */
  get hasPlacesToSpare(): boolean {
    return this.#inFlight < this.#limits.requestsMax / 10;
  }

  /** Takes a place; null if the request must be refused. */
  enter(priority: Priority): Leave | null {
    const leave = this.enterAgain(priority);
    if (leave === null) this.#refused(priority);
    return leave;
  }

  /** The same for a request that has been counted as refused already. */
  enterAgain(priority: Priority): Leave | null {
    this.#pressure.update();
    const { requestsMax, reserved, servedAnyway } = this.#limits;
    const places = priority === "high" ? requestsMax : requestsMax - reserved;
    const isFull = this.#inFlight >= places;
    const rank = priorities.indexOf(priority);
    if (isFull || (this.#recentUpTo(rank) >= servedAnyway && this.#isTooMuch(priority))) return null;
    this.#inFlight += 1;
    this.#recent[rank]! += 1;
    let isInside = true;
    return () => {
      if (isInside) this.#leave(rank);
      isInside = false;
    };
  }

  #recentUpTo(rank: number): number {
    return this.#recent.reduce((sum, count, other) => (other <= rank ? sum + count : sum), 0);
  }

  #leave(rank: number): void {
    this.#inFlight -= 1;
    if (this.#doneInTurn.length === 0) setImmediate(() => this.#endTurn());
    this.#doneInTurn.push(rank);
  }

  #endTurn(): void {
    for (const rank of this.#doneInTurn) this.#recent[rank]! -= 1;
    this.#doneInTurn = [];
  }

  #isTooMuch(priority: Priority): boolean {
    const { from, all } = refusals[priority];
    const { level } = this.#pressure;
    return level > from && this.#random() < (level - from) / (all - from);
  }
}
