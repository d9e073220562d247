/** Values that options take. What is wrong ends as wrong usage, before a member is asked. */

import { parseHostAndPort, type HostAndPort } from "../base/lib/host-and-port.ts";
import { InvalidArgumentError } from "commander";
import { parseTime } from "../base/lib/in-words.ts";

export function wholeNumber(text: string): number {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw new InvalidArgumentError("It must be a whole number.");
}

export function numberBetween(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = wholeNumber(text);
    if (value >= min && value <= max) return value;
    throw new InvalidArgumentError(`It must be a number from ${min} to ${max}.`);
  };
}

/** Milliseconds. */
export function duration(text: string): number {
  const ms = parseTime(text);
  if (ms !== null) return ms;
  throw new InvalidArgumentError("It must be a time such as 500ms, 30s, 5m or 24h.");
}

/** For an option that may be repeated. */
export function collect(value: string, previous: readonly string[] = []): readonly string[] {
  return [...previous, value];
}

/** For a repeated KEY=VALUE; a value may hold further equals signs. */
export function collectPair(
  text: string,
  previous: Readonly<Record<string, string>> = {},
): Readonly<Record<string, string>> {
  const equals = text.indexOf("=");
  if (equals < 1) throw new InvalidArgumentError("It must be KEY=VALUE.");
  const [key, value] = [text.slice(0, equals), text.slice(equals + 1)];
  if (Object.hasOwn(previous, key) && previous[key] !== value)
    throw new InvalidArgumentError(`${key} has another value already.`);
  return { ...previous, [key]: value };
}

/** Where a member is reached. */
export function memberUrl(text: string): string {
  if (/^https?:\/\/[^/\s]+:\d+$/.test(text) && URL.canParse(text)) return text;
  throw new InvalidArgumentError("It must be http://HOST:PORT or https://HOST:PORT.");
}

export function listenAddress(text: string): HostAndPort {
  const address = parseHostAndPort(text);
  if (address === null) throw new InvalidArgumentError("It must be HOST:PORT, such as 127.0.0.1:7601.");
  return address;
}

const unitsBytes: Readonly<Record<string, number>> = { KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30 };

/** Bytes. */
export function size(text: string): number {
  const [, number = "", unit = ""] = /^(\d{1,12})(KiB|MiB|GiB)?$/.exec(text) ?? [];
  if (number !== "") return Number(number) * (unitsBytes[unit] ?? 1);
  throw new InvalidArgumentError("It must be a size such as 4096, 512KiB, 20MiB or 1GiB.");
}

/** Milliseconds since 1970. Without a time zone it is UTC, as in everything that is printed. */
export function pointInTime(text: string): number {
  if (/^\d+[a-z]*$/i.test(text)) return Date.now() - duration(text);
  const time = text.replace(" ", "T");
  const hasZone = !time.includes("T") || /(Z|[+-]\d\d:?\d\d)$/i.test(time);
  const ms = /^\d{4}-/.test(time) ? Date.parse(hasZone ? time : `${time}Z`) : Number.NaN;
  if (Number.isNaN(ms))
    throw new InvalidArgumentError("It must be a time such as 2026-12-24T22:00Z, or 12h.");
  return ms;
}
