import { expect, test } from "vitest";
import { syntaxFault } from "../../../src/console/editor/syntax.ts";

test("YAML may have several documents, tags and placeholders", () => {
  expect(syntaxFault("a: ${B:1}\n---\na: !custom x\n", "yaml")).toBeNull();
  expect(syntaxFault("", "yaml")).toBeNull();
});

test("a fault names its line", () => {
  expect(syntaxFault("a: 1\n---\nb: 1\nb: 2\n", "yaml")?.message).toMatch(/^Invalid YAML in line 4: /);
  expect(syntaxFault("a:\n\tb: 1\n", "yaml")?.message).toMatch(/^Invalid YAML in line 2: Tabs/);
  expect(syntaxFault('{\n"a": 1\n"b": 2}', "json")?.message).toBe("Invalid JSON in line 3: comma expected.");
});

test.each(['{"a": 1,}', '{"a": 1} // one', "{'a': 1}", "[01]", ""])(
  "JSON is as strict as JSON.parse: %s",
  (text) => {
    expect(() => JSON.parse(text)).toThrow(SyntaxError);
    expect(syntaxFault(text, "json")).not.toBeNull();
  },
);

test("valid JSON has no fault", () => {
  expect(syntaxFault('{"a": [1, null, "\\u00e4"]}', "json")).toBeNull();
});

test("a text that is nested too deeply does not break the editor", () => {
  expect(syntaxFault("[".repeat(200_000), "json")).toBeNull();
});
