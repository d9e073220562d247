/** Replaces a mutant's text in the source of its file. */

import type { Mutant } from "./mutant.ts";

/** How often the mutant's text occurs. White space is ignored, so that formatting a file does not matter. */
export function occurrences(source: string, mutant: Mutant): number {
  return [...source.matchAll(pattern(mutant.find))].length;
}

/** Throws unless the text occurs exactly once. */
export function plant(source: string, mutant: Mutant): string {
  const found = occurrences(source, mutant);
  if (found !== 1)
    throw new Error(
      `mutant "${mutant.name}": its text occurs ${found} times in src/${mutant.file}, not once`,
    );
  return source.replace(pattern(mutant.find), () => mutant.replace);
}

function pattern(text: string): RegExp {
  const words = text.trim().split(/\s+/);
  return new RegExp(words.map((word) => RegExp.escape(word)).join("\\s*"), "g");
}
