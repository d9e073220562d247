/** Durations, booleans and zero values as Go reads and writes them. */

import { invalidArgument, preview } from "../../../serving/input/invalid.ts";

const unitsMs: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  ms: 1,
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
};

/**
 * Reads `10s`, `1m30s`, `55000ms`, or a number of nanoseconds. Returns milliseconds, and null for an empty text. Throws
 * `invalid_argument` with the name of the field.
 */
export function durationMs(given: string | number, field: string): number | null {
  if (given === "") return null;
  if (typeof given === "number") return Math.round(given / 1e6);
  if (!/^(?:0|(?:(?:\d+(?:\.\d*)?|\.\d+)(?:ns|us|µs|ms|s|m|h)){1,16})$/.test(given))
    throw invalidArgument([
      { pointer: field, detail: `has an invalid duration, ${preview(given)}: write it like 10s` },
    ]);
  const parts = [...given.matchAll(/([\d.]+)([a-zµ]+)/g)];
  return Math.round(
    parts.reduce((sum, [, number, unit = ""]) => sum + Number(number) * (unitsMs[unit] ?? 0), 0),
  );
}

/** `500ms`, `10s`, `1m30s`, `1h0m0s`. */
export function durationText(ms: number): string {
  if (ms < 1_000) return ms === 0 ? "0s" : `${ms}ms`;
  const [hours, minutes] = [Math.floor(ms / 3_600_000), Math.floor(ms / 60_000) % 60];
  return `${hours > 0 ? `${hours}h` : ""}${ms >= 60_000 ? `${minutes}m` : ""}${(ms % 60_000) / 1_000}s`;
}

/** Null for a text that is neither true nor false. */
export function goFlag(text: string): boolean | null {
  if (/^(?:1|t|true)$/i.test(text)) return true;
  return /^(?:0|f|false)$/i.test(text) ? false : null;
}

export function isZero(value: unknown): boolean {
  return typeof value === "object" && value !== null ? Object.values(value).every(isZero) : !value;
}
