/** A test of the right behaviour that fails because of a fault in `src/`. The result lists it with the fault. */

import type { TestContext } from "vitest";

export interface KnownFailure {
  /** What is wrong with the product, in one sentence. */
  readonly fault: string;
  /** Matches the message with which the test fails. Any other failure counts as usual. */
  readonly error: RegExp;
}

/** Runs the body of a test. With a known failure the test passes only if the body fails in that way. */
export async function unlessKnown(
  { task }: TestContext,
  known: KnownFailure | undefined,
  body: () => unknown,
): Promise<void> {
  try {
    await body();
  } catch (error) {
    if (known === undefined || !(error instanceof Error) || !known.error.test(error.message)) throw error;
    task.meta.knownFailure = known.fault;
    return;
  }
  if (known !== undefined) throw new Error(`This test passes now. Remove its known failure: ${known.fault}`);
}
