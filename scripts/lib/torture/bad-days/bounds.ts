/** How long a dead provider may stay listed. Each day names one of these bounds for each death. */

import type { Protocol } from "./clients/protocol.ts";

/** Killed: its connections close, and its port refuses. Vanished: it is silent. */
export type Death = "killed" | "vanished";

/** Times count from the death, and are infinite until the event has happened. */
export interface Dead {
  readonly protocol: Pick<Protocol, "ttlMs" | "lingerMs" | "refusalMs" | "hasTtlCheck" | "pollMs">;
  readonly death: Death;
  /** Until a living instance of its service was listed. */
  serviceHeardAfterMs: number;
  /** Until another provider was listed with its address. */
  reusedAfterMs: number;
}

/** Milliseconds from the death. */
export type Bound = (dead: Dead) => number;

function usualMs({ protocol: { ttlMs, lingerMs, refusalMs }, death }: Dead): number {
  return death === "killed" ? (lingerMs ?? refusalMs ?? ttlMs) : ttlMs;
}

/** It died alone, or only another namespace has trouble, or at least half of its service was heard all along. */
export const usual: Bound = (dead) => usualMs(dead) + 2_000;

/** One member failed, and the provider used that member. A TTL check waits 2 s more, to see whether the member is back. */
export const withMember: Bound = ({ protocol: { ttlMs, lingerMs, hasTtlCheck } }) =>
  lingerMs === undefined ? 2 * ttlMs + (hasTtlCheck ? 2_000 : 0) : 30_000;

/** The cluster pauses for `pauseMs` after each `runMs`. The provider gets the time that was lost. */
export function withPauses(pauseMs: number, runMs: number): Bound {
  return (dead) => usualMs(dead) + pauseMs * Math.ceil(usualMs(dead) / runMs);
}

/** Most of its service is silent too, so it may be held. */
export const held: Bound = ({ protocol, serviceHeardAfterMs }) =>
  Math.min(300_000, serviceHeardAfterMs + Math.max(protocol.ttlMs, 60_000));

/** It may be held, but only until another provider registers its address. */
export const untilReused: Bound = (dead) => Math.min(held(dead), Math.max(usual(dead), dead.reusedAfterMs));

/** It may be held, but only until an operator ends the hold. */
export function untilReleased(afterMs: number): Bound {
  return (dead) => Math.max(usual(dead), afterMs);
}
