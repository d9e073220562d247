/**
 * A candidate that is alone in a later term (test/cluster/raft/testscripts/election/stuck-candidate.txt). Its leader
 * was paused for an election timeout, and continued before anybody voted for the candidate. The others hear
 * the leader and refuse to vote. The candidate ignores the leader, whose term is older. It can only come back
 * by answering the leader, which then learns of the later term.
 */

import type { Links } from "./world/links.ts";
import type { SimMember } from "./world/member.ts";

/** In longest election timeouts: until a member campaigns, and until the others follow their leader again. */
const candidacyMax = 4;
const reunionMax = 3;

export interface Stranding {
  readonly links: Links;
  /** All members. They run and are undamaged. */
  readonly members: readonly SimMember[];
  /** The leader that all voters among these members follow. Null if there is none. */
  readonly leaderOf: (members: readonly SimMember[]) => SimMember | null;
  /** Returns whether it became true within this many longest election timeouts. */
  readonly comes: (timeouts: number, isTrue: () => boolean) => boolean;
  readonly nowMs: () => number;
  readonly paused: (ms: number) => void;
}

/**
 * Heals the network at the end. Returns whether a candidate is now in a later term than the leader that all
 * others follow.
 */
export function strandCandidate({ links, members, leaderOf, comes, nowMs, paused }: Stranding): boolean {
  const leader = leaderOf(members);
  const process = leader?.process ?? null;
  if (leader === null || process === null) return false;
  const candidate = (): SimMember | undefined =>
    members.find(({ core }) => core?.view.role.role === "candidate");
  const sinceMs = nowMs();
  process.pause();
  comes(candidacyMax, () => candidate() !== undefined);
  const stranded = candidate();
  const others = members.filter((member) => member !== stranded);
  if (stranded !== undefined)
    links.split(
      [stranded.id],
      others.map(({ id }) => id),
      "both",
    );
  paused(nowMs() - sinceMs);
  process.resume();
  const isStranded = (): boolean =>
    stranded !== undefined &&
    leaderOf(others) === leader &&
    (stranded.core?.term ?? 0) > (leader.core?.term ?? Infinity);
  const hasCome = stranded !== undefined && comes(reunionMax, isStranded);
  links.heal();
  return hasCome;
}
