/** The problems of two clusters at the addresses of one: after a restore, or after a founder has lost its disk. */

import { rollcall } from "../../base/lib/own-command.ts";
import type { Cluster, ClusterMember, ReadinessCheck } from "../types.ts";
import { verdict, type Verdict } from "./verdict.ts";

const afterRestore = "restore";

const keepRestored = `Keep the restored cluster: stop the members of the old one, move their data folders aside, and start them. Their logs say how to add them. If the restore was a rehearsal or a mistake, do that with the restored members instead. Writes are not merged, so compare first: ${rollcall} services --server URL`;

/** Whether this response comes from the address of the member. */
export function isAt({ id, peerUrl }: ClusterMember, { member, members }: Cluster): boolean {
  return member === id && members.some((one) => one.id === id && one.peerUrl === peerUrl);
}

/** Whether `restored` began with the state of `old`, and runs in the place of one of its members. A copy elsewhere does not. */
export function isSuccessor(restored: Cluster, old: Cluster): boolean {
  return restored.restoredFrom === old.clusterId && old.members.some((one) => isAt(one, restored));
}

/** `restored` and `old` are members of two clusters that both serve. */
export function rivalCheck(restored: string, old: string): ReadinessCheck {
  const detail = `there are two clusters: ${restored} serves a restored one, and ${old} still serves the old one`;
  return { name: afterRestore, ok: true, detail, code: "two_clusters", member: old };
}

export function replacedCheck(id: string): ReadinessCheck {
  const detail = `the data folder of ${id} is left over from a restore, so ${id} serves nothing`;
  return { name: afterRestore, ok: true, detail, code: "member_replaced", member: id };
}

/** What a member of one cluster says when the members of another one call it as theirs. */
export function foreignCallChecks(
  id: string,
  calls: readonly {
    readonly from: string;
    readonly clusterId: string;
    readonly incarnation: string | null;
  }[],
  restoredFrom?: string,
): readonly ReadinessCheck[] {
  const namesOf = (isOld: boolean): readonly string[] => {
    const named = calls.filter(
      (one) => one.incarnation !== null && (one.clusterId === restoredFrom) === isOld,
    );
    return [...new Set(named.map(({ from }) => from))].toSorted();
  };
  const rivals = namesOf(true).map((old) => rivalCheck(id, old));
  const strangers = namesOf(false);
  if (strangers.length === 0) return rivals;
  const detail = `there are two clusters: ${id} is also called as a member of another cluster, by ${strangers.join(" and ")}`;
  return [...rivals, { name: "cluster", ok: true, detail, code: "two_clusters", member: id }];
}

/** For a check of the member `id` that has the code `two_clusters`. */
export function adviceOnTwoClusters(id: string, { name }: ReadinessCheck): string {
  if (name === afterRestore) return keepRestored;
  return `If the callers are left over from before a restore, stop them. Otherwise ask them: ${rollcall} doctor --server URL. ${giveUp(id)} --server URL`;
}

/** Null unless the process at the member's address serves another cluster. `own`: the response from that address. */
export function onOtherCluster(
  { id, clientUrl }: ClusterMember,
  own: Cluster | null,
  cluster: Cluster,
): Verdict | null {
  const isOther = own?.member === id && own.clusterId !== cluster.clusterId;
  const ofRestore = cluster.checks.filter(({ name }) => name === afterRestore);
  const isForeign =
    cluster.weaknesses.some(({ peer, cause }) => peer === id && cause === "cluster") &&
    !ofRestore.some(({ code, member }) => code === "member_replaced" && member === id);
  if (!isOther && !isForeign) return null;
  const here = cluster.members.find((one) => one.id === cluster.member)?.clientUrl;
  return verdict("two_clusters", {
    member: id,
    state: "other cluster",
    problem: `There are two clusters: ${id} is a member of the cluster ${cluster.clusterId}, but the process at ${clientUrl} serves ${isOther ? `the cluster ${own.clusterId}` : "another cluster"}. Neither gets the writes of the other.`,
    advice: ofRestore.some(({ code }) => code === "two_clusters")
      ? keepRestored
      : `Compare them with ${rollcall} services --server ${here}, and with --server ${clientUrl}. ${giveUp(id)} --server ${here}`,
  });
}

function giveUp(id: string): string {
  return `Unless you have restored one of them, the older one usually has your data. To give up the cluster of ${id}, stop ${id}, move its data folder aside, list all members in its --members, and start it. Then: ${rollcall} members replace ${id}`;
}
