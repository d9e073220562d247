import * as fc from "fast-check";
import { expect, test } from "vitest";
import { JsonPairs, jsonText } from "../../../src/base/lib/long-text.ts";
import { SortedByName } from "../../../src/base/lib/sorted-by-name.ts";
import { finish, sortInSteps } from "../../../src/base/lib/steps.ts";
import { checkProperty } from "../../support/property.ts";

const file = "test/base/lib/steps.test.ts";

test("sorting in steps gives the order of a stable sort", () => {
  const items = Array.from({ length: 10_000 }, (_, i) => ({ i, rank: Math.imul(i, 0x9e3779b1) % 50 }));
  const compare = (left: { rank: number }, right: { rank: number }): number => left.rank - right.rank;
  expect(finish(sortInSteps(items, compare))).toEqual(items.toSorted(compare));
});

test("JSON in steps is the text of JSON.stringify, without the items that are undefined", async () => {
  const items = fc.array(fc.option(fc.jsonValue({ maxDepth: 1 }), { nil: undefined, freq: 2 }), {
    maxLength: 100,
    size: "max",
  });
  await checkProperty(file, 200, fc.tuple(fc.jsonValue(), items), ([plain, all]) => {
    const pairs = all.map((item, i) => (item === undefined ? undefined : ([`"${i}`, item] as const)));
    const long = { plain, toJSON: 1, absent: undefined, list: all.values(), map: new JsonPairs(pairs) };
    const map = Object.fromEntries(pairs.filter((pair) => pair !== undefined));
    const whole = { ...long, list: all.filter((item) => item !== undefined), map };
    expect([...jsonText(long)].join("")).toBe(JSON.stringify(whole));
  });
});

test("items stay sorted by name through any changes, and an array that was read stays as it is", async () => {
  const change = fc.tuple(fc.nat(150).map(String), fc.constantFrom("set", "set", "set", "remove", "read"));
  await checkProperty(file, 20, fc.array(change, { maxLength: 400, size: "max" }), (changes) => {
    const sorted = new SortedByName<readonly [string, number]>(([name]) => name);
    const model = new Map<string, number>();
    const read: [unknown, unknown][] = [];
    for (const [i, [name, what]] of changes.entries()) {
      if (what === "read")
        read.push([sorted.items, [...model.keys()].sort().map((one) => [one, model.get(one)])]);
      else sorted.set(name, what === "set" ? [name, i] : null);
      if (what === "set") model.set(name, i);
      if (what === "remove") model.delete(name);
    }
    for (const [items, expected] of read) expect(items).toEqual(expected);
  });
});
