import { expect, test } from "vitest";
import { asTyped, withLineBreaksOf } from "../../../src/console/editor/line-breaks.ts";

test("a text keeps its line breaks while it is changed in a text field", () => {
  for (const lineBreak of ["\r\n", "\n", "\r"]) {
    const original = ["a", "", "b", ""].join(lineBreak);
    expect(asTyped(original)).toBe("a\n\nb\n");
    expect(withLineBreaksOf(original, "a\n\nb\n")).toBe(original);
    expect(withLineBreaksOf(original, "a\nc")).toBe(`a${lineBreak}c`);
  }
  expect(withLineBreaksOf("", "a\nb")).toBe("a\nb");
});
