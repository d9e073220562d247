/**
 * Straight-line code that waits for the disk.
 *
 * A function that waits is a generator: `yield*` in front of a call does what `await` does in front of a
 * promise. Promises would not do, because the simulator runs this same code and decides when each disk
 * operation ends: what follows an `await` runs only once the simulator has returned to Node's event loop.
 * README.md has the figures.
 *
 * A call without `yield*` does nothing at all.
 */

import type { Scheduler, StorageFailure } from "../replica/ports.ts";
import { DiskError } from "./disk/disk.ts";

type Done<Result> = (error: StorageFailure | null, result?: Result | null) => void;
type Operation = (done: Done<unknown>) => void;

/**
 * The return type of functions that wait for the disk: call such a function with `yield*` from another one, or give
 * it to `run`.
 */
export type DiskSteps<Result = void> = Generator<Operation, Result, unknown>;

/** Starts an operation and waits for its end. Returns its result, and throws the error that it ended with. */
export function* wait<Result = void>(start: (done: Done<Result>) => void): DiskSteps<Result> {
  return (yield start as Operation) as Result;
}

/** Lets the event loop do its other work first. */
export function* nextTurn(scheduler: Scheduler): DiskSteps {
  yield* wait((done) => scheduler.soon(() => done(null)));
}

/** Runs the steps to their end, and reports what they returned or threw. */
export function run<Result>(
  steps: DiskSteps<Result>,
  done: (error: Error | null, result: Result | null) => void,
): void {
  const goOn = (next: () => IteratorResult<Operation, Result>): void => {
    let step: IteratorResult<Operation, Result>;
    try {
      step = next();
    } catch (error) {
      return done(error as Error, null);
    }
    if (step.done === true) return done(null, step.value);
    step.value((error, result) => goOn(() => (error === null ? steps.next(result) : steps.throw(error))));
  };
  goOn(() => steps.next());
}

/** Runs the steps for a caller that is not simulated. */
export function promiseOf<Result>(steps: DiskSteps<Result>): Promise<Result> {
  return new Promise((resolve, reject) => {
    run(steps, (error, result) => (error === null ? resolve(result as Result) : reject(error)));
  });
}

/** The error that a caller outside of storage gets. Anything but an error of the disk is a bug, and is thrown. */
export function failureOf(error: Error | null): DiskError | null {
  if (error === null || error instanceof DiskError) return error;
  throw error;
}

/** Lets one function at a time use something, in the order of their calls. */
export class Mutex {
  #isTaken = false;
  readonly #waiting: (() => void)[] = [];

  get isTaken(): boolean {
    return this.#isTaken;
  }

  *acquire(): DiskSteps {
    if (this.#isTaken) yield* wait((done) => void this.#waiting.push(() => done(null)));
    this.#isTaken = true;
  }

  release(): void {
    this.#isTaken = false;
    this.#waiting.shift()?.();
  }

  *around(steps: DiskSteps): DiskSteps {
    yield* this.acquire();
    try {
      yield* steps;
    } finally {
      this.release();
    }
  }
}
