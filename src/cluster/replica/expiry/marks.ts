/** Decides which holds the log must record. A mark shows a hold to users, and tells the next leader when it ends. */

import type { Mark } from "../../../state/machine/commands.ts";
import type { Provider } from "../../../state/machine/expiry-view.ts";
import { ownHold, type Held, type Hold } from "../../../state/registry/model.ts";
import { longestMs } from "./hold-times.ts";

/** A shorter hold, or a smaller change of one, is not worth an event for all subscribers. */
const markedMsMin = 2_000;

const clockSkewMsMax = 10_000;

export interface Kept {
  readonly provider: Provider;
  readonly hold: Hold;
  readonly isGrowing: boolean;
}

/** The marks that are missing or outdated. `now`: cluster time. `wallMs`: the leader's wall clock at that time. */
export function newMarks(kept: Iterable<Kept>, now: number, wallMs: number | undefined): Mark[] {
  const marks: Mark[] = [];
  for (const { provider, hold, isGrowing } of kept) {
    const { instance, dueAt } = provider;
    const marked = ownHold(instance);
    // A growing hold would need a new mark at every evaluation.
    const latest = dueAt + longestMs;
    const shown = isGrowing ? { ...hold, until: latest, locksUntil: latest } : hold;
    const isDue =
      marked === null
        ? hold.until - now >= markedMsMin || hold.cause === "protection"
        : differ(marked, shown) || isShownTooEarly(marked, now, wallMs);
    if (isDue) marks.push({ incarnation: instance.incarnation, dueAt, hold: shown });
  }
  return marks;
}

/** The peer that was heard first may have left since, and that must not prolong a hold while others are heard. */
export function notLaterThan(mark: Hold | null, field: "until" | "locksUntil", end: number): number {
  const isOfPeers = mark !== null && !["slow", "outage", "member"].includes(mark.cause);
  return isOfPeers && end < Infinity ? Math.min(end, mark[field]) : end;
}

function differ(left: Hold, right: Hold): boolean {
  const apartMs = Math.max(Math.abs(left.until - right.until), Math.abs(left.locksUntil - right.locksUntil));
  return left.cause !== right.cause || apartMs >= markedMsMin;
}

/** Cluster time stands still during an outage. */
function isShownTooEarly({ until, leavesAt }: Held, now: number, wallMs: number | undefined): boolean {
  return wallMs !== undefined && wallMs + until - now - leavesAt > clockSkewMsMax;
}
