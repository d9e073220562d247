/** Ends a run once a test has failed with the expected message. After any other failure the search goes on. */

import type { Reporter, Vitest } from "vitest/node";

export function untilFound(expected: RegExp): Reporter {
  let vitest: Vitest;
  return {
    onInit: (started) => void (vitest = started),
    onTestCaseResult(test) {
      // A property reports the failed assertion as its cause.
      const isFound = test.result().errors?.some((error) => expected.test((error.cause ?? error).message));
      if (isFound === true) void vitest.cancelCurrentRun("test-failure");
    },
  };
}
