// The judge of ./scripts/torture bad-days: it excuses only what a client did itself.

import { expect, test } from "vitest";
import { isGood, Losses } from "../../../scripts/lib/torture/bad-days/losses.ts";

function followTwo() {
  const losses = new Losses();
  const deliver = losses.consumer(["a", "b"]);
  for (const list of [[], ["a"], ["a", "b"]]) deliver(list);
  return { losses, deliver };
}

test("a provider that has not registered yet is no loss", () => {
  expect(followTwo().losses.outcome(0)).toMatchObject({ lost: 0, emptyLists: 0 });
});

test("a loss fails the day even if the provider returns", () => {
  const { losses, deliver } = followTwo();
  for (const list of [[], [], ["a", "b"]]) deliver(list);
  expect(losses.outcome(0)).toMatchObject({ lost: 2, emptyLists: 1 });
  expect(isGood(losses.outcome(0))).toBe(false);
});

test("a lease that was given up excuses one disappearance, if the provider returns", () => {
  const { losses, deliver } = followTwo();
  losses.gaveUp("a");
  deliver(["b"]);
  expect(isGood(losses.outcome(0))).toBe(false);
  deliver(["a", "b"]);
  expect(isGood(losses.outcome(0))).toBe(true);
  deliver(["b"]);
  expect(losses.outcome(0)).toMatchObject({ lost: 1, givenUp: 1 });
});

test("a provider that has died is no loss", () => {
  const [losses, living] = [new Losses(), ["a", "b"]];
  const deliver = losses.consumer(living);
  deliver(["a", "b"]);
  living.pop();
  deliver(["a"]);
  expect(isGood(losses.outcome(0))).toBe(true);
});
