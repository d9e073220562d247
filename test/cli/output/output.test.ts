import { timeInWords } from "../../../src/base/lib/in-words.ts";
import { expect, test } from "vitest";
import { asJson, asText, forPeople, type Column, type Style } from "../../../src/cli/output/output.ts";

type Row = readonly [name: string, isOk: boolean | null, detail: string];
const columns: readonly Column<Row>[] = [
  { title: "NAME", of: ([name]) => name },
  { title: "OK", of: ([, isOk]) => isOk },
  { title: "DETAIL", of: ([, , detail]) => detail, isWide: true },
];
const rows: readonly Row[] = [
  ["a", true, "x"],
  ["longer", null, "y"],
];
const terminal = forPeople;
const pipe: Style = { ...forPeople, isTerminal: false };
const table = { rows, columns, json: { rows: 2 } };

test("people get headings and aligned columns, without blanks at the ends of lines", () => {
  expect(asText(table, terminal)).toBe("NAME    OK\na       yes\nlonger  -");
  expect(asText(table, { ...terminal, format: "wide" })).toBe(
    "NAME    OK   DETAIL\na       yes  x\nlonger  -    y",
  );
});

test("in a pipe the headings stay, with tabs between the columns, and an empty list is an empty text", () => {
  expect(asText(table, pipe)).toBe("NAME\tOK\na\tyes\nlonger\t");
  expect(asText(table, { ...pipe, hasHeadings: false })).toBe("a\tyes\nlonger\t");
  expect(asText({ ...table, rows: [] }, pipe)).toBe("");
  expect(asText({ ...table, rows: [] }, terminal)).toBe("NAME  OK");
});

test("names and JSON are the same everywhere, without headings", () => {
  for (const style of [terminal, pipe]) {
    expect(asText(table, { ...style, format: "name" })).toBe("a\nlonger");
    expect(asText(table, { ...style, format: "json" })).toBe('{\n  "rows": 2\n}');
  }
});

test("text from clients cannot move the cursor, add a line or a column, or turn the direction of writing", () => {
  const text = "\u001b[31mred\u009b0m\r\n\t\u202eback";
  const shown = "\\u001b[31mred\\u009b0m\\u000d\\n\\t\\u202eback";
  expect(asText({ ...table, rows: [[text, null, ""]] }, { ...pipe, format: "name" })).toBe(shown);
  expect(JSON.parse(asJson(text))).toBe(text);
  // oxlint-disable-next-line no-control-regex -- what must not be there
  expect(asJson(text)).not.toMatch(/[\u0000-\u001f\u007f-\u009f\u202e]/);
});

test("a table may have more rows than a function takes arguments", () => {
  const many = Array.from({ length: 200_000 }, (): Row => ["a", true, ""]);
  expect(asText({ ...table, rows: many }, terminal)).toHaveLength("NAME  OK".length + many.length * 10);
});

test.each([
  [999, "999ms"],
  [30_000, "30s"],
  [600_000, "10m"],
  [86_400_000, "24h"],
  [864_000_000, "10d"],
])("%i ms are shown as %s", (ms, text) => {
  expect(timeInWords(ms)).toBe(text);
});
