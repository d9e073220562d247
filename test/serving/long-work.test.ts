import { expect, test } from "vitest";
import type { Steps } from "../../src/lib/steps.ts";
import { inTurns, longJobsMax, ownWorkInTurns } from "../../src/serving/long-work.ts";

/** Takes steps until it is told to end, however fast the machine is. */
function* until(isOver: () => boolean): Steps<string> {
  while (!isOver()) yield;
  return "done";
}

test("the work for a client that has gone is dropped", async () => {
  const output = { destroyed: false };
  const work = inTurns(
    until(() => false),
    output,
  );
  output.destroyed = true;
  await expect(work).rejects.toMatchObject({ code: "unavailable" });
});

test("beyond the most long jobs a request is refused, and the member's own work goes ahead of them all", async () => {
  let isOver = false;
  const jobs = Array.from({ length: longJobsMax + 1 }, () => inTurns(until(() => isOver)));
  await expect(jobs.pop()).rejects.toMatchObject({ code: "overloaded" });

  let isNextTurn = false;
  setImmediate(() => (isNextTurn = true));
  expect(await ownWorkInTurns(until(() => isNextTurn))).toBe("done");

  isOver = true;
  expect(new Set(await Promise.all(jobs))).toEqual(new Set(["done"]));
});
