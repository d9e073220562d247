/**
 * Runs long work, such as encoding a list, in many turns of the event loop. All such work of the process shares a few
 * milliseconds of each turn, so Raft and renewals wait no longer for a hundred lists than for one.
 *
 * The state changes between two steps. So work takes what it needs from the state in its first step: instances and keys
 * are never changed, only replaced, and an array of them stays true for its revision.
 */

import type { Steps } from "../lib/steps.ts";

/** Work gets this long at once, whatever else waits. Short lists need less. */
const atOnceMs = 0.5;

/** In each turn, new work and long work each get this long. So a list of medium length never waits for a long one. */
const sliceMs = 5;

/** So many take turns at long work, and the others wait. That bounds the memory of lists that are half built. */
const runningMax = 4;

/** Takes steps until a time, and returns whether the work has ended. */
type Advance = (untilMs: number) => boolean;

/** Each gets one slice, and then counts as long. */
const newWork: Advance[] = [];
const longWork: Advance[] = [];
let isTurnPlanned = false;

/** Takes the first step before it returns. */
export function inTurns<Result>(work: Steps<Result>): Promise<Result> {
  return new Promise((resolve, reject) => {
    const advance = (untilMs: number): boolean => {
      try {
        for (let step = work.next(); ; step = work.next()) {
          if (step.done === true) {
            resolve(step.value);
            return true;
          }
          if (performance.now() >= untilMs) return false;
        }
      } catch (error) {
        reject(error as Error);
        return true;
      }
    };
    if (advance(performance.now() + atOnceMs)) return;
    newWork.push(advance);
    planTurn();
  });
}

function planTurn(): void {
  if (isTurnPlanned || newWork.length + longWork.length === 0) return;
  isTurnPlanned = true;
  setImmediate(takeTurn);
}

function takeTurn(): void {
  isTurnPlanned = false;
  for (const untilMs = performance.now() + sliceMs; newWork.length > 0 && performance.now() < untilMs;) {
    const advance = newWork.shift()!;
    if (!advance(performance.now() + sliceMs)) longWork.push(advance);
  }
  const advance = longWork.shift();
  if (advance?.(performance.now() + sliceMs) === false) longWork.splice(runningMax - 1, 0, advance);
  planTurn();
}
