import { expect, test } from "vitest";
import { changedLines } from "../../../src/console/editor/line-diff.ts";

function shown(before: readonly string[], after: readonly string[]): readonly string[] {
  return changedLines(before.join("\n"), after.join("\n")).map(({ sign, text }) => sign + text);
}

test("changed lines are shown with two neighbours", () => {
  const before = ["a", "b", "c", "d", "e", "f", "g"];
  expect(shown(before, before)).toEqual([]);
  expect(shown(before, ["a", "b", "c", "D", "e", "f", "g"])).toEqual([" b", " c", "-d", "+D", " e", " f"]);
  expect(shown(["a", "b", "c"], ["b", "x", "c", "y"])).toEqual(["-a", " b", "+x", " c", "+y"]);
});

test("texts that are too long to compare are all removed and added", () => {
  const lines = (name: string): readonly string[] => Array.from({ length: 2_001 }, (_, i) => `${name}${i}`);
  const found = shown(lines("a"), lines("b"));
  expect(found).toHaveLength(2 * 2_001);
  expect([found[0], found.at(-1)]).toEqual(["-a0", "+b2000"]);
});

test("two changes far apart in a long text are found", () => {
  const lines = Array.from({ length: 20_000 }, (_, i) => String(i));
  expect(shown(lines, lines.with(5, "x").with(19_000, "y")).filter((line) => line[0] !== " ")).toEqual([
    "-5",
    "+x",
    "-19000",
    "+y",
  ]);
});
