/** Prints a list: once, or with `-w` after every change. */

import { Option } from "commander";
import { setTimeout as sleep } from "node:timers/promises";
import { printable } from "../../base/lib/printable.ts";
import type { Context } from "../context.ts";
import { CommandFailure } from "../exit-codes.ts";
import { asJson, asText, note, print, type Table } from "./output.ts";

export interface Shown<Row> extends Table<Row> {
  /** Sentences above and below the table, for people. */
  readonly above?: string;
  readonly below?: string;
  /** For standard error, in every format. */
  readonly warning?: string;
}

export interface WatchOptions {
  readonly watch?: true;
}

export const watchOption = (): Option =>
  new Option("-w, --watch", "keeps the output up to date, until Ctrl-C");

const intervalMs = 1_000;

/** Does not resolve with `watch`. */
export async function show<Row>(
  context: Context,
  { watch }: WatchOptions,
  read: () => Promise<Shown<Row>>,
): Promise<void> {
  if (watch !== true) {
    const { warning = "", ...shown } = await read();
    print(textOf(shown, context));
    if (warning !== "") note(warning);
    return;
  }
  let before: readonly string[] = [];
  let noted = "";
  for (;;) {
    try {
      const { warning = "", ...shown } = await read();
      const text = context.isJson ? asJson(shown.json, 0) : textOf(shown, context);
      // What was noted on standard error is drawn over.
      if (process.stdout.isTTY && !context.isJson)
        redraw([text, warning, context.api.warning].filter((part) => part !== "").join("\n"));
      else {
        print(newLines(text, before));
        if (warning !== "" && warning !== noted) note(warning);
      }
      before = text.split("\n");
      noted = warning;
    } catch (error) {
      // Keep watching: the cluster may come back.
      if (!(error instanceof CommandFailure)) throw error;
      if (error.message !== noted) note(error.message);
      noted = error.message;
    }
    await sleep(intervalMs);
  }
}

function textOf<Row>(shown: Shown<Row>, { style }: Context): string {
  const table = asText(shown, style);
  const isForPeople = style.format === "table" || style.format === "wide";
  const { above = "", below = "" } = isForPeople ? shown : {};
  return [above, table, below].filter((part) => part !== "").join("\n");
}

function newLines(text: string, before: readonly string[]): string {
  const known = new Set(before);
  return text
    .split("\n")
    .filter((line) => !known.has(line))
    .join("\n");
}

/** Overwrites the screen in place. Long lines are cut. */
function redraw(text: string): void {
  const { columns, rows } = process.stdout;
  const lines = printable(text).split("\n");
  const shown =
    lines.length < rows ? lines : [...lines.slice(0, rows - 2), `... ${lines.length - rows + 2} more lines`];
  const clearToEnd = "\x1b[K";
  process.stdout.write(
    `\x1b[H${shown.map((line) => `${line.slice(0, columns)}${clearToEnd}\n`).join("")}\x1b[J`,
  );
}
