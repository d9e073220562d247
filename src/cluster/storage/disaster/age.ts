/** How the tools say when a state was saved. */

import { timeInWords, toTheSecond } from "../../../base/lib/in-words.ts";

/** 2030-01-01T02:00:00Z (3h ago). `atMs`: ms since 1970. */
export function timeAndAge(atMs: number): string {
  const ageMs = Date.now() - atMs;
  const age =
    ageMs < -1_000 ? `${timeInWords(-ageMs)} ahead of this clock` : `${timeInWords(Math.max(0, ageMs))} ago`;
  return `${toTheSecond(new Date(atMs).toISOString())} (${age})`;
}
