/** What differs between two texts, line by line. */

import { diffArrays } from "diff";

export interface Line {
  readonly sign: "+" | "-" | " ";
  readonly text: string;
}

/** Unchanged lines around each change. */
const around = 2;

/** The time grows with the square of the changed lines. Beyond this many, the whole text counts as replaced. */
const maxEditLength = 1_000;

/** The lines that were removed and added, with their neighbours. Empty if nothing was. */
export function changedLines(before: string, after: string): readonly Line[] {
  if (before === after) return [];
  const lines = diff(before.split("\n"), after.split("\n"));
  return lines.filter((_, i) => lines.slice(Math.max(0, i - around), i + around + 1).some(isChange));
}

function isChange({ sign }: Line): boolean {
  return sign !== " ";
}

function diff(before: string[], after: string[]): readonly Line[] {
  const parts = diffArrays(before, after, { maxEditLength }) ?? [
    { added: false, removed: true, value: before },
    { added: true, removed: false, value: after },
  ];
  return parts.flatMap(({ added, removed, value }) =>
    value.map((text): Line => ({ sign: added ? "+" : removed ? "-" : " ", text })),
  );
}
