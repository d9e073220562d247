/**
 * Runs long work, such as encoding a list, in many turns of the event loop. All such work of the process shares a few
 * milliseconds of each turn, so Raft and renewals wait no longer for a hundred lists than for one.
 *
 * The state changes between two steps. So work takes what it needs from the state in its first step: instances and keys
 * are never changed, only replaced, and an array of them stays true for its revision.
 */

import { RollcallError } from "../../base/lib/errors.ts";
import type { Steps } from "../../base/lib/steps.ts";

/** Work gets this long at once, whatever else waits. Short lists need less. */
const atOnceMs = 0.5;

/**
 * In each turn, new work, long work and the member's own work each get this long. So a list of medium length never waits
 * for a long one.
 */
const sliceMs = 5;

/** At most this many jobs of a queue take turns, and the others wait. That bounds the memory of lists that are half built. */
const runningMax = 4;

/** Beyond this many long jobs, further requests that need one are refused. */
export const longJobsMax = 256;

/** Takes steps until a time, and returns whether the work has ended. */
type Advance = (untilMs: number) => boolean;

/** The request that the work is for. */
type Waiting = { readonly signal: AbortSignal } | null;

/** Each gets one slice, and then counts as long. */
const newWork: { readonly advance: Advance; readonly refuse: (() => void) | null }[] = [];
const longWork: Advance[] = [];
const ownWork: Advance[] = [];
let isTurnPlanned = false;

/**
 * For the work of a request. Takes the first step before it returns. Rejects with `overloaded` if too much long work
 * waits, and with `unavailable` once the client has gone. `caller` is null for work that several requests share.
 */
export function inTurns<Result>(work: Steps<Result>, caller: Waiting): Promise<Result> {
  return begin(work, "read", caller);
}

/**
 * `inTurns` for the rest of a write that has begun. It is never refused: the client would take a refusal to mean that
 * nothing was written.
 */
export function restOfWriteInTurns<Result>(work: Steps<Result>, caller: Waiting): Promise<Result> {
  return begin(work, "write", caller);
}

/** For indexes and pushed lists, which many clients wait for. It is never refused, and does not wait behind requests. */
export function ownWorkInTurns<Result>(work: Steps<Result>): Promise<Result> {
  return begin(work, "own", null);
}

function begin<Result>(
  work: Steps<Result>,
  kind: "read" | "write" | "own",
  caller: Waiting,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    let hasBegun = false;
    const advance = (untilMs: number): boolean => {
      try {
        // Short work ends in its first slice, and needs no signal.
        if (hasBegun) caller?.signal.throwIfAborted();
        hasBegun = true;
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
    if (kind === "own") ownWork.push(advance);
    else newWork.push({ advance, refuse: kind === "read" ? () => reject(tooManyLists()) : null });
    planTurn();
  });
}

function tooManyLists(): RollcallError {
  const detail = `This member is building ${longJobsMax} long lists already. Ask another member, or try again later.`;
  return new RollcallError("overloaded", detail, { retryAfterMs: 1_000 });
}

function planTurn(): void {
  if (isTurnPlanned || newWork.length + longWork.length + ownWork.length === 0) return;
  isTurnPlanned = true;
  setImmediate(takeTurn);
}

function takeTurn(): void {
  isTurnPlanned = false;
  for (const untilMs = performance.now() + sliceMs; newWork.length > 0 && performance.now() < untilMs;) {
    const job = newWork.shift()!;
    if (job.advance(performance.now() + sliceMs)) continue;
    if (longWork.length < longJobsMax || job.refuse === null) longWork.push(job.advance);
    else job.refuse();
  }
  for (const queue of [ownWork, longWork]) {
    const advance = queue.shift();
    if (advance?.(performance.now() + sliceMs) === false) queue.splice(runningMax - 1, 0, advance);
  }
  planTurn();
}
