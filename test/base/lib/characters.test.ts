import { expect, test } from "vitest";
import { hasAtMost, withWholeCharacters } from "../../../src/base/lib/characters.ts";

test("a text's length is that of its characters, however many units each takes", () => {
  expect(hasAtMost(3, "abc")).toBe(true);
  expect(hasAtMost(3, "abcd")).toBe(false);
  expect(hasAtMost(3, "😀😀😀")).toBe(true);
  expect(hasAtMost(3, "😀😀😀😀")).toBe(false);
  expect(hasAtMost(3, "😀😀ab")).toBe(false);
  expect(hasAtMost(0, "")).toBe(true);
});

test.each([
  [String.raw`"disk \ud83d"`, "disk \ufffd"],
  [String.raw`"\uDE00\uD83D"`, "\ufffd\ufffd"],
  [String.raw`"\ud83d\ud83d\ude00"`, "\ufffd😀"],
  [String.raw`"\\ud83d"`, String.raw`\ud83d`],
  [String.raw`"\\\ud83d\u00e4"`, "\\\ufffdä"],
])("in the JSON %s, only half characters are replaced", (json, text) => {
  expect(JSON.parse(withWholeCharacters(json))).toBe(text);
});
