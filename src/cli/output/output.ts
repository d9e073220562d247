/** How commands print: a table, JSON, or names. In a pipe a table has tabs between its columns. */

import { printable, printableLine } from "../../base/lib/printable.ts";

export const outputFormats = ["table", "wide", "json", "name"] as const;
export type OutputFormat = (typeof outputFormats)[number];

export interface Column<Row> {
  readonly title: string;
  readonly of: (row: Row) => string | number | boolean | null | undefined;
  /** Shown only with `-o wide`. */
  readonly isWide?: true;
  /** Has the row's name, for `-o name`; if none does, the first column has it. */
  readonly isName?: true;
}

export interface Table<Row> {
  readonly rows: readonly Row[];
  readonly columns: readonly Column<Row>[];
  /** The value for JSON output. */
  readonly json: unknown;
}

export interface Style {
  readonly format: OutputFormat;
  /** People get aligned columns. */
  readonly isTerminal: boolean;
  readonly hasHeadings: boolean;
}

/** For a question or a warning, wherever it goes. */
export const forPeople: Style = { format: "table", isTerminal: true, hasHeadings: true };

export function asText<Row>(table: Table<Row>, { format, isTerminal, hasHeadings }: Style): string {
  const { rows, columns, json } = table;
  if (format === "json") return asJson(json);
  const [first, ...others] = columns;
  if (first === undefined) return "";
  if (format === "name") {
    const name = columns.find(({ isName }) => isName === true) ?? first;
    return [...new Set(rows.map((row) => cell(name.of(row), "")))].join("\n");
  }
  const shown = [first, ...others.filter(({ isWide }) => isWide !== true || format === "wide")];
  const empty = isTerminal ? "-" : "";
  const cells = rows.map((row) => shown.map((column) => cell(column.of(row), empty)));
  // An empty list is an empty text to a script.
  const isHeaded = hasHeadings && (isTerminal || rows.length > 0);
  const lines = isHeaded ? [shown.map(({ title }) => title), ...cells] : cells;
  return isTerminal ? aligned(lines) : lines.map((line) => line.join("\t")).join("\n");
}

function aligned(lines: readonly (readonly string[])[]): string {
  const widths: number[] = [];
  for (const line of lines)
    for (const [index, text] of line.entries()) widths[index] = Math.max(widths[index] ?? 0, text.length);
  const padded = lines.map((line) => line.map((text, index) => text.padEnd(widths[index] ?? 0)).join("  "));
  return padded.map((line) => line.trimEnd()).join("\n");
}

function cell(value: string | number | boolean | null | undefined, empty: string): string {
  if (value === null || value === undefined || value === "") return empty;
  if (typeof value === "boolean") return value ? "yes" : "no";
  return printableLine(String(value));
}

/** Escapes the control characters that JSON.stringify leaves as they are. */
export function asJson(value: unknown, indent = 2): string {
  return printable(JSON.stringify(value, null, indent));
}

/** A result, to standard output. */
export function print(text: string): void {
  if (text !== "") process.stdout.write(`${printable(text)}\n`);
}

/** A message for people, to standard error, so that programs do not read it. */
export function note(text: string): void {
  process.stderr.write(`${printable(text)}\n`);
}
