/** Why a member is slow: its disk or its CPU. And who sends it most requests. */

import { counted, timeInWords } from "../../base/lib/in-words.ts";
import { printableLine } from "../../base/lib/printable.ts";
import type { ClusterMember, Json } from "../types.ts";
import { isIn } from "./condition.ts";
import { verdict, type Code, type Verdict } from "./verdict.ts";

/** A write takes about four turns of the event loop, and may wait for the write before it. */
const turnsPerWrite = 8;

/** The event loop times the writes, so its lag makes a fast disk look slow. */
export function isExplainedByLag(writeMs: number, lagMs: number): boolean {
  return writeMs < turnsPerWrite * lagMs;
}

export const fasterDisk =
  "See what else uses the disk; iostat -x 1 shows how busy it is. The log of a member needs a disk of its own.";

export const moreCpu =
  "Check its CPU limit, and whether its machine is busy or swaps (see top). If one client sends most requests, stop that client. Otherwise spread the clients over more members.";

/** What a member measures of itself. */
export function onSpeed({ id, diskWriteMs, eventLoopLagMs }: ClusterMember): readonly Verdict[] {
  const [writeMs, lagMs] = [diskWriteMs ?? 0, eventLoopLagMs ?? 0];
  const areWritesSlow = isIn("lagging_disk", { writeMs });
  const isDiskSlow = areWritesSlow && !isExplainedByLag(writeMs, lagMs);
  const verdicts: Verdict[] = [];
  if (isDiskSlow)
    verdicts.push(
      verdict("disk_slow", {
        member: id,
        state: "slow",
        problem: `The disk of ${id} takes ${timeInWords(writeMs)} for a write.`,
        advice: fasterDisk,
      }),
    );
  if (isIn("lagging", { lagMs }) || (areWritesSlow && !isDiskSlow))
    verdicts.push(
      verdict("member_slow", {
        member: id,
        state: "slow",
        problem: `${id} is short of CPU: it has an event-loop lag of ${timeInWords(lagMs)}.`,
        advice: moreCpu,
      }),
    );
  return verdicts;
}

const codesOfLoad: readonly Code[] = [
  "member_slow",
  "member_silent",
  "member_behind",
  "disk_slow",
  "no_leader",
  "expiry_held",
];

/** Fewer requests a second load no member. */
const loadPerSecond = 50;

/** Whether these requests may be the cause of a problem. */
export function mayExplain({ perSecond }: Json<"recentRequests">, problems: readonly Verdict[]): boolean {
  return perSecond >= loadPerSecond && problems.some(({ code }) => codesOfLoad.includes(code));
}

export function requestsInWords(
  member: string,
  { perSecond, token, address }: Json<"recentRequests">,
): string {
  const busiest = Object.entries({ token, address }).map(([kind, one]) =>
    one === null ? "" : ` The busiest ${kind} is ${one.name}, with ${one.percent} %.`,
  );
  return printableLine(`${member} gets ${counted(perSecond, "request")} a second.${busiest.join("")}`);
}
