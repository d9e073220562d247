/** When a leader tries again to transfer leadership, and to whom first. */

import { expect, test } from "vitest";
import {
  failureCountsMs,
  TransferAttempts,
  transferPauseMs,
} from "../../../src/cluster/replica/leadership/transfer-attempts.ts";

/** The first pause is five times this. */
const electionMs = 1_000;

const successors = [{ id: "n2" }, { id: "n3" }, { id: "n4" }];

test("the first attempt is made at once, and the one after a transfer a minute later", () => {
  const attempts = new TransferAttempts(electionMs);
  const { sinceMs, pauseMs } = attempts.pause(0);
  expect(sinceMs).toBeGreaterThan(pauseMs);
  attempts.begun("n2", 100);
  expect(attempts.pause(700)).toEqual({ sinceMs: 600, pauseMs: transferPauseMs });
});

test("after a failure the next attempt comes soon, and the pause doubles with each further failure, up to a minute", () => {
  const attempts = new TransferAttempts(electionMs);
  const pauses = [0, 1, 2, 3, 4, 5].map((attempt) => {
    attempts.begun("n2", attempt * 1_000);
    attempts.failed("n2", attempt * 1_000 + 500);
    return attempts.pause(attempt * 1_000 + 700);
  });
  expect(pauses.map(({ pauseMs }) => pauseMs)).toEqual([5_000, 10_000, 20_000, 40_000, 60_000, 60_000]);
  expect(pauses.map(({ sinceMs }) => sinceMs)).toEqual([200, 200, 200, 200, 200, 200]);
});

test("members with the fewest failures come first, and old failures do not count", () => {
  const attempts = new TransferAttempts(electionMs);
  const tried = [0, 1, 2, 3].map((nowMs) => {
    const to = attempts.preferred(successors, nowMs)[0]![0]!.id;
    attempts.begun(to, nowMs);
    attempts.failed(to, nowMs);
    return to;
  });
  expect(tried).toEqual(["n2", "n3", "n4", "n2"]);
  expect(attempts.preferred(successors, 4)[0]![0]!.id).toBe("n3");
  expect(attempts.preferred(successors, 3 + failureCountsMs)[0]![0]!.id).toBe("n2");
});

test("members that have failed are considered too, after the others", () => {
  const attempts = new TransferAttempts(electionMs);
  attempts.begun("n3", 0);
  attempts.failed("n3", 0);
  const ids = attempts.preferred(successors, 1).map((group) => group.map(({ id }) => id));
  expect(ids).toEqual([
    ["n2", "n4"],
    ["n2", "n3", "n4"],
  ]);
});

test("a failed transfer that an operator asked for does not count", () => {
  const attempts = new TransferAttempts(electionMs);
  attempts.failed("n2", 0);
  expect(attempts.pause(1)).toEqual({ sinceMs: Infinity, pauseMs: 0 });
  attempts.begun("n2", 10);
  attempts.failed("n3", 20);
  expect(attempts.pause(30)).toEqual({ sinceMs: 20, pauseMs: transferPauseMs });
});
