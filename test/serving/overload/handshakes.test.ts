import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { Handshakes, handshakesPerTurn } from "../../../src/serving/overload/handshakes.ts";

test("of many connections only a few begin in each turn, the newest first, until none waits", async () => {
  const handshakes = new Handshakes();
  const numbers = Array.from({ length: 2 * handshakesPerTurn + 1 }, (_, i) => i);
  const begun: number[] = [];
  for (const number of numbers) void handshakes.enter().then(() => begun.push(number));
  await nextTurn();
  expect(begun.splice(0)).toEqual(numbers.slice(-handshakesPerTurn));
  await nextTurn();
  expect(begun.splice(0)).toEqual(numbers.slice(1, -handshakesPerTurn));
  await nextTurn();
  expect(begun).toEqual([0]);
  await handshakes.enter();
});
