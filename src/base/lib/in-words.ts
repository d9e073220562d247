/** Times and numbers as people read them, in the command line and in the console. */

/** Short, as in tables: 45s, 12m, 3h, 5d. */
export function timeInWords(ms: number): string {
  const seconds = Math.round(ms / 1_000);
  if (ms < 1_000) return `${Math.round(ms)}ms`;
  if (seconds < 120) return `${seconds}s`;
  if (seconds < 120 * 60) return `${Math.round(seconds / 60)}m`;
  if (seconds < 48 * 3_600) return `${Math.round(seconds / 3_600)}h`;
  return `${Math.round(seconds / 86_400)}d`;
}

const timeUnits = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000 };

/** Not rounded, in the largest unit that fits: 90d, 90s, 1500ms. */
export function exactTime(ms: number): string {
  const [unit, unitMs] = Object.entries(timeUnits).find(([, one]) => ms > 0 && ms % one === 0) ?? ["ms", 1];
  return `${ms / unitMs}${unit}`;
}

/** The inverse of `exactTime`, in milliseconds. A number alone counts as milliseconds. Null for any other text. */
export function parseTime(text: string): number | null {
  const [, number, unit] = /^(\d{1,12})(ms|s|m|h|d)?$/.exec(text) ?? [];
  const unitMs = Object.entries(timeUnits).find(([name]) => name === unit)?.[1] ?? 1;
  return number === undefined ? null : Number(number) * unitMs;
}

/** 1 member, 2 members. */
export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** 512 B, 1.5 KiB, 256 MiB. */
export function bytesInWords(bytes: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const number = bytes / 1024 ** power;
  return `${number < 10 ? Math.round(number * 10) / 10 : Math.round(number)} ${units[power]}`;
}

/** An ISO 8601 time without its milliseconds. */
export function toTheSecond(isoTime: string): string {
  return isoTime.replace(/\.\d+Z$/, "Z");
}
