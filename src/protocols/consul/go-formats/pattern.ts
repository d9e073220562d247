/** Regular expressions from clients, in Go's syntax. RE2 matches in linear time, which JavaScript's engine does not. */

import { RE2JS } from "re2js";
import { memoize } from "../../../base/text/memoize.ts";
import { invalidArgument, preview } from "../../../serving/input/invalid.ts";

/** Compiling takes up to 10 µs for each instruction. */
const instructionsMax = 1_000;

/** Returns a test for whether a text contains a match. Throws `invalid_argument` with the name of the parameter. */
export const goPattern = memoize((pattern: string, parameter: string): ((text: string) => boolean) => {
  const wrong = (why: string): Error =>
    invalidArgument([
      { pointer: parameter, detail: `has the regular expression ${preview(pattern)}, ${why}` },
    ]);
  if (instructionsOf(pattern) > instructionsMax) throw wrong("which is too long, or repeats too much");
  try {
    const compiled = RE2JS.compile(pattern);
    return (text) => compiled.test(text);
  } catch {
    throw wrong("which is not valid");
  }
});

/** An estimate from above: `x{3}` compiles to three copies of `x`, and a group may hold the whole pattern. */
function instructionsOf(pattern: string): number {
  let instructions = pattern.length;
  for (const [, group, least, most] of pattern.matchAll(/(\))?\{(\d+),?(\d*)\}/g)) {
    const copies = Math.max(1, Number(least), Number(most));
    instructions = group === undefined ? instructions + copies : instructions * copies;
  }
  return instructions;
}
