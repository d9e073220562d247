/**
 * The rules for a member that finds another cluster at the address of one of its peers, without network, disk or clock.
 * `member/succession.ts` carries them out.
 *
 * A restore replaces a cluster only if that cluster has had no leader since. So a rehearsal, a copy or a mistaken restore
 * cannot stop a cluster that has kept working. Members compare ages instead of times, so their clocks may differ.
 */

import { hasQuorum, type Voters } from "../../raft/quorum.ts";
import type { NodeId } from "../../raft/types.ts";
import type { Standing } from "./bootstrap-port.ts";

/** A member of any cluster, as it describes itself. */
export interface Peer {
  readonly memberId: NodeId;
  readonly clusterId: string;
  /** Null while it loads its state. */
  readonly standing: Standing | null;
}

export type KnownPeer = Peer & { readonly standing: Standing };

export type Judgement =
  | { readonly kind: "serve" }
  /** Another unused member is still deciding, and may not have seen this one. */
  | { readonly kind: "askAgain" }
  | { readonly kind: "stop"; readonly for: KnownPeer };

/** `peers`: those that have responded, of this member's membership and its `--members`. */
export function judge(own: KnownPeer, voters: Voters, peers: readonly Peer[]): Judgement {
  const relatives = relativesOf(own, peers);
  if (own.standing.phase === "unused") return judgeUnused(own, relatives);
  const successor = relatives.find((one) => hasReplaced(one.standing, own, voters, peers));
  return successor === undefined ? { kind: "serve" } : { kind: "stop", for: successor };
}

/** The members of other clusters whose data comes from the same first cluster. */
export function relativesOf(own: KnownPeer, peers: readonly Peer[]): readonly KnownPeer[] {
  return peers.filter(
    (one): one is KnownPeer =>
      one.clusterId !== own.clusterId && one.standing?.lineage === own.standing.lineage,
  );
}

/**
 * An unused member has nothing to lose, so it gives way to a cluster that works. Of several unused ones, the lowest id
 * goes on. Each publishes its standing before it asks, so of any two at least one sees the other.
 */
function judgeUnused(own: KnownPeer, relatives: readonly KnownPeer[]): Judgement {
  const unused = relatives.filter(({ standing }) => standing.phase === "unused");
  const winner =
    relatives.find(({ standing }) => standing.phase === "working") ??
    unused.find(({ memberId }) => memberId < own.memberId);
  if (winner !== undefined) return { kind: "stop", for: winner };
  return { kind: unused.length > 0 ? "askAgain" : "serve" };
}

function hasReplaced(
  { phase, restoredAgoMs }: Standing,
  own: KnownPeer,
  voters: Voters,
  peers: readonly Peer[],
): boolean {
  if (restoredAgoMs === null || phase === "unused" || phase === "replaced") return false;
  const known = [own, ...peers].filter((one): one is KnownPeer => one.standing !== null);
  const hasWorkedSince = known.some(
    ({ clusterId, standing }) => clusterId === own.clusterId && standing.idleMs <= restoredAgoMs,
  );
  // The voters that say nothing could be working without this member.
  const mayWorkUnseen = hasQuorum(voters, (id) => !known.some(({ memberId }) => memberId === id));
  return !hasWorkedSince && !mayWorkUnseen;
}

/**
 * Finds out at the start that the data folder and the `--members` list belong to different clusters. The member would be
 * refused by all others, and wait forever. Returns their cluster, if a majority of the list responds and all agree.
 */
export function foreignCluster(
  clusterId: string,
  listed: readonly NodeId[],
  peers: readonly Peer[],
): string | null {
  const found = peers
    .filter(({ memberId, standing }) => listed.includes(memberId) && standing?.phase !== "replaced")
    .map((one) => one.clusterId);
  const [first = null] = found;
  const isMajority = found.length > listed.length / 2;
  return isMajority && found.every((one) => one === first && one !== clusterId) ? first : null;
}
