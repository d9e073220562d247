/** The health checks of an instance in words, for the command line and the console. */

import type { CheckState } from "../types.ts";
import { timeInWords } from "../../base/lib/in-words.ts";

export function checkName({ id, name }: CheckState): string {
  return name ?? (id === "_service" ? "service check" : `check ${id}`);
}

/** As in "failing for 5 s, seen by n2: connection refused". `nowMs`: milliseconds since 1970. */
export function checkInWords(check: CheckState, nowMs: number): string {
  const { status, output, since, member, silentFor = [], held } = check;
  const silentMembers = silentFor.toSorted().join(", ");
  const silent = `no response at ${silentMembers}`;
  if (held === true) return silentFor.length === 0 ? "silent, and held" : `${silent}, and held`;
  const age = timeInWords(Math.max(0, nowMs - Date.parse(since)));
  const unconfirmed = silentFor.length > 0 && status !== "critical" ? `; ${silent}` : "";
  if (member === undefined) return `no result yet${silentFor.length === 0 ? "" : `; ${silent}`}`;
  const seenBy = status === "critical" && silentFor.includes(member) ? silentMembers : member;
  const word = status === "critical" ? "failing" : status;
  return `${word} for ${age}, seen by ${seenBy}${output === "" ? "" : `: ${output}`}${unconfirmed}`;
}

/** One remark for each check that is not simply passing. */
export function remarksOnChecks(checks: readonly CheckState[], nowMs: number): string[] {
  return checks
    .filter(({ status, silentFor, held }) => status !== "passing" || silentFor !== undefined || held === true)
    .map((check) => `${checkName(check)}: ${checkInWords(check, nowMs)}`);
}
