/**
 * How many failures the cluster tolerates. N means: if any N voters die now, and every connection must be opened again,
 * writes go on. Every report of that number, and every guard that depends on it, takes it from here.
 */

/** Why a member does not count. `unknown`: nothing has confirmed yet that it does. */
const memberCauses = ["down", "stopping", "recovering", "disk", "state", "behind", "unknown"] as const;

/** Why a member cannot open a new connection to another one. */
const connectionCauses = [
  "name",
  "connection",
  "certificate",
  "secret",
  "refused",
  "wiped",
  "cluster",
  "copy",
] as const;

export const weaknessCauses = [...memberCauses, ...connectionCauses] as const;
export type ConnectionCause = (typeof connectionCauses)[number];

/** A member that does not count, or two members that do not count together. */
export interface Weakness {
  readonly member: string;
  /** The member that it cannot connect to. Null if the weakness is its own. */
  readonly peer: string | null;
  readonly cause: (typeof weaknessCauses)[number];
  /** For the operator, without a full stop. */
  readonly detail: string;
}

/** During a membership change, a write needs a majority of `voters` and one of `outgoing`. */
export interface Voters {
  readonly voters: readonly string[];
  readonly outgoing: readonly string[];
}

export function failuresTolerated(voters: Voters, weaknesses: readonly Weakness[]): number {
  return Math.max(0, spareVoters(voters, weaknesses));
}

/** Whether writes go on without this member. */
export function canStop(id: string, voters: Voters, weaknesses: readonly Weakness[]): boolean {
  return spareVoters(voters, withStopped(id, weaknesses)) >= 0;
}

/** The weaknesses after this member has been stopped. */
export function withStopped(member: string, weaknesses: readonly Weakness[]): readonly Weakness[] {
  return [...weaknesses, { member, peer: null, cause: "stopping", detail: "" }];
}

/**
 * The size of the largest group of sound voters that all connect to each other, minus the quorum. It is negative if no
 * such group is a quorum. A voter that only some others reach is left out, because the leader that it needs may die, or
 * may lack the newest log.
 */
export function spareVoters({ voters, outgoing }: Voters, weaknesses: readonly Weakness[]): number {
  const halves = [voters, outgoing].filter((half) => half.length > 0);
  const spareIn = (group: readonly string[]): number =>
    Math.min(
      ...halves.map(
        (half) => half.filter((id) => group.includes(id)).length - (Math.floor(half.length / 2) + 1),
      ),
    );
  const best = (group: readonly string[]): number => {
    const isIn = (id: string | null): boolean => id !== null && group.includes(id);
    const pair = weaknesses.find(({ member, peer }) => isIn(member) && isIn(peer));
    if (pair === undefined) return spareIn(group);
    // Either the group does without this member, or without all that this member cannot work with.
    const { member } = pair;
    const isApart = (id: string): boolean =>
      weaknesses.some((one) => isBetween(one, member, id) || isBetween(one, id, member));
    return Math.max(best(group.filter((id) => id !== member)), best(group.filter((id) => !isApart(id))));
  };
  const isSound = (id: string): boolean => !weaknesses.some((one) => isBetween(one, id, null));
  return halves.length === 0 ? -1 : best([...new Set(halves.flat())].filter(isSound));
}

function isBetween(weakness: Weakness, member: string, peer: string | null): boolean {
  return weakness.member === member && weakness.peer === peer;
}

export function isKnown({ cause }: Weakness): boolean {
  return cause !== "unknown";
}

/** The weaknesses that concern only these members. */
export function among(ids: readonly string[], weaknesses: readonly Weakness[]): readonly Weakness[] {
  return weaknesses.filter(({ member, peer }) => ids.includes(member) && ids.includes(peer ?? member));
}

/** `newer` replaces what `older` says about the same members. */
export function withNewer(older: readonly Weakness[], newer: readonly Weakness[]): readonly Weakness[] {
  return [
    ...older.filter((one) => !newer.some(({ member, peer }) => isBetween(one, member, peer))),
    ...newer,
  ];
}
