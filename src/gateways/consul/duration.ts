/** Durations as Go writes them, `10s`, `1m30s`, `55000ms`, or as a number of nanoseconds. */

import { invalidArgument, preview } from "../../serving/input/invalid.ts";

const unitsMs: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  ms: 1,
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
};

/** Milliseconds; null for an empty text. Throws `invalid_argument` with the name of the field. */
export function durationMs(given: string | number, field: string): number | null {
  if (given === "") return null;
  if (typeof given === "number") return Math.round(given / 1e6);
  if (!/^(?:0|(?:(?:\d+\.?\d*|\.\d+)(?:ns|us|µs|ms|s|m|h))+)$/.test(given))
    throw invalidArgument([
      { pointer: field, detail: `has an invalid duration, ${preview(given)}: write it like 10s` },
    ]);
  const parts = [...given.matchAll(/([\d.]+)([a-zµ]+)/g)];
  return Math.round(
    parts.reduce((sum, [, number, unit = ""]) => sum + Number(number) * (unitsMs[unit] ?? 0), 0),
  );
}
