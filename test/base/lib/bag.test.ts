import { expect, test } from "vitest";
import { Bag, type InBag } from "../../../src/base/lib/bag.ts";

function someThings(count: number): InBag[] {
  return Array.from({ length: count }, () => ({ place: -1 }));
}

test("a bag holds what was added and not deleted", () => {
  const bag = new Bag();
  const [first, second, third] = someThings(3) as [InBag, InBag, InBag];
  for (const thing of [first, second, third]) bag.add(thing);
  expect([bag.delete(first), bag.delete(first)]).toEqual([true, false]);
  expect([...bag]).toEqual([second, third]);
  expect(bag.size).toBe(2);
  expect([bag.delete(third), bag.delete(second), bag.size]).toEqual([true, true, 0]);
});

test("whatever is deleted in a loop over a bag, the loop comes to everything else", () => {
  for (let kept = 0; kept < 5; kept += 1) {
    const bag = new Bag();
    const things = someThings(5);
    for (const thing of things) bag.add(thing);
    const seen = new Set<InBag>();
    for (const thing of bag) {
      seen.add(thing);
      if (thing !== things[kept]) bag.delete(thing);
    }
    expect(seen.size).toBe(5);
    expect([...bag]).toEqual([things[kept]]);
  }
});
