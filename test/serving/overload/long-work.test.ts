import { PassThrough } from "node:stream";
import { expect, test } from "vitest";
import type { Steps } from "../../../src/base/lib/steps.ts";
import {
  inTurns,
  longJobsMax,
  ownWorkInTurns,
  restOfWriteInTurns,
} from "../../../src/serving/overload/long-work.ts";
import { signalOf } from "../../../src/serving/request.ts";

/** Takes steps until it is told to end, however fast the machine is. */
function* until(isOver: () => boolean): Steps<string> {
  while (!isOver()) yield;
  return "done";
}

test("the work for a client that has gone is dropped", async () => {
  const output = new PassThrough();
  const work = inTurns(
    until(() => false),
    { signal: signalOf(output) },
  );
  output.destroy();
  await expect(work).rejects.toMatchObject({ code: "unavailable" });
});

test("beyond the most long jobs a request is refused, and the member's own work goes ahead of them all (long)", async () => {
  let isOver = false;
  const jobs = Array.from({ length: longJobsMax + 1 }, () =>
    inTurns(
      until(() => isOver),
      null,
    ),
  );
  await expect(jobs.pop()).rejects.toMatchObject({ code: "overloaded" });

  let isNextTurn = false;
  setImmediate(() => (isNextTurn = true));
  expect(await ownWorkInTurns(until(() => isNextTurn))).toBe("done");

  isOver = true;
  expect(new Set(await Promise.all(jobs))).toEqual(new Set(["done"]));
});

test("the rest of a write is never refused, holds up no pushed list, and ends with its client (long)", async () => {
  const output = new PassThrough();
  const endless = () =>
    restOfWriteInTurns(
      until(() => false),
      { signal: signalOf(output) },
    );
  const outcomes = Promise.allSettled(Array.from({ length: longJobsMax + 1 }, endless));
  // In each turn at least one of them has its first slice.
  let turns = 0;
  const counting = setInterval(() => (turns += 1));
  await ownWorkInTurns(until(() => turns > longJobsMax + 1));
  clearInterval(counting);

  output.destroy();
  for (const outcome of await outcomes) expect(outcome).toMatchObject({ reason: { code: "unavailable" } });
});
