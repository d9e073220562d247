import { expect, test } from "vitest";
import { encodeRecord } from "../../../src/state/common/record-format.ts";
import { commandVersion } from "../../../src/state/common/versions.ts";
import { barriersBetween } from "../../../src/state/machine/barrier.ts";
import { Machine } from "../../../src/state/machine/machine.ts";
import { comesAfter, kindOf, recordKinds } from "../../../src/state/machine/record-keys.ts";

test("the kinds of records are listed in the order of their keys", () => {
  const keys = recordKinds.map((kind) => `${kind}/1`);
  expect(keys).toEqual(keys.toSorted());
});

test("the barriers come before all other records", () => {
  const barriers = barriersBetween(1, commandVersion).map(({ recordKey }) => kindOf(recordKey));
  expect(new Set(recordKinds.slice(0, barriers.length))).toEqual(new Set(barriers));
});

test("the newest command version has a barrier", () => {
  expect(barriersBetween(commandVersion - 1, commandVersion), "add one in barrier.ts").toHaveLength(1);
});

test.each([
  ["registration", "meta"],
  ["window", "meta"],
  ["window", "key"],
  ["window", "owned-key"],
  ["idempotency", "event"],
] as const)("%s is loaded after %s", (kind, other) => {
  expect(comesAfter(kind, other)).toBe(true);
  expect(comesAfter(other, kind)).toBe(false);
});

test("a record of an unknown kind ends the loading, and the error names its key", () => {
  expect(() => Machine.load([["rack/1", encodeRecord("rack/1", [])]])).toThrow(
    "cannot be read at rack/1: its kind is unknown",
  );
});
