/** The JSON reader of the gateways. */

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { numbersAsText, parseForeignJson } from "../../../src/serving/input/json.ts";

test("only the chosen numbers keep their text", () => {
  const text = String.raw`{"a\\": 1.0, "m": {"b": 1.10, "c": "\" 2", "d": -1E+3, "e": 1234567890123456789}}`;
  expect(parseForeignJson(text, { keepsText: (_number, _key, parentKey) => parentKey === "m" })).toEqual({
    "a\\": 1,
    m: { b: "1.10", c: '" 2', d: "-1E+3", e: "1234567890123456789" },
  });
});

test("keeping the text of numbers accepts and refuses the same texts as JSON.parse", async () => {
  const unit = fc.constantFrom("0", "1", "-", ".", "e", '"', "\\", ",", ":", " ");
  const asWritten = (_: string, value: unknown, context?: { source: string }) =>
    typeof value === "number" ? context?.source : value;
  const outcome = (parse: () => unknown): unknown => {
    try {
      return parse();
    } catch {
      return "refused";
    }
  };
  const property = fc.property(fc.string({ unit, maxLength: 6 }), (part) => {
    for (const text of [part, `[${part}]`, `{${part}:1}`, `["${part}",2]`])
      expect(
        outcome(() => parseForeignJson(text, numbersAsText)),
        text,
      ).toEqual(outcome(() => JSON.parse(text, asWritten)));
  });
  await fc.assert(property, { seed: 1, numRuns: 2_000 });
});
