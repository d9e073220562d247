/** Skips the rest of a file once a test has failed with PLANTED_ERROR. After any other failure the search goes on. */

import { beforeEach } from "vitest";

const expected = new RegExp(process.env["PLANTED_ERROR"]!);
let isFound = false;

beforeEach(({ skip, onTestFailed }) => {
  skip(isFound, "the bug is found");
  onTestFailed(({ task }) => {
    // A property reports the failed assertion as its cause.
    isFound = (task.result?.errors ?? []).some((error) => expected.test((error.cause ?? error).message));
  });
});
