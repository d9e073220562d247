/** The verdicts and words on fault tolerance: what the cluster can stand, and which connections would not open again. */

import { counted } from "../../base/lib/in-words.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import type { Cluster, ClusterMember } from "../types.ts";
import {
  among,
  isKnown,
  spareVoters,
  withStopped,
  type ConnectionCause,
  type Weakness,
} from "./tolerance.ts";
import { verdict, type Verdict } from "./verdict.ts";

function votersOf({ members }: Cluster): readonly string[] {
  return members.filter(({ voter }) => voter).map(({ id }) => id);
}

/** The known ones among the voters. The connections of a voter that does not count anyway are left out. */
function ofVoters(cluster: Cluster): {
  readonly own: readonly Weakness[];
  readonly pairs: readonly Weakness[];
} {
  const voters = votersOf(cluster);
  const known = among(voters, cluster.weaknesses).filter(isKnown);
  const own = voters.flatMap((id) => known.find(({ member, peer }) => member === id && peer === null) ?? []);
  const sound = voters.filter((id) => !own.some(({ member }) => member === id));
  return { own, pairs: oneOfEachPair(among(sound, known)) };
}

function spareBy(cluster: Cluster, weaknesses: readonly Weakness[]): number {
  return spareVoters({ voters: votersOf(cluster), outgoing: [] }, weaknesses);
}

/**
 * Only known weaknesses raise an alarm. A cluster that cannot lose a voter though all count, because it is small, is as
 * its operator wants it.
 */
export function onTolerance(cluster: Cluster): readonly Verdict[] {
  const { own, pairs } = ofVoters(cluster);
  const spare = spareBy(cluster, [...own, ...pairs]);
  if (own.length + pairs.length === 0 || spare > 0) return [];
  const voters = votersOf(cluster).length;
  const left = voters - own.length;
  const count = `${left} of ${voters} voters can confirm a write, and ${cluster.quorum} are needed.`;
  const names = own.map(({ member }) => member).join(" and ");
  if (left < cluster.quorum)
    return [
      verdict("no_quorum", {
        problem: `Nothing can be registered or changed: ${count}`,
        advice: `Bring back ${names}. To watch them return: ${rollcall} status -w`,
      }),
    ];
  if (left === cluster.quorum && spare === 0)
    return [
      verdict("one_failure_left", {
        problem: `One more failure stops all writes: ${count}`,
        advice: `Bring back ${names} before you stop any other member. To watch it return: ${rollcall} status -w`,
      }),
    ];
  const event = spare < 0 ? "One broken connection" : "One failure or restart";
  return [
    verdict("one_failure_left", {
      problem: `${event} can stop all writes: there is no new connection between ${pairsInWords(pairs)}.`,
      advice: `Stop no member until that is repaired. To see the causes: ${rollcall} doctor`,
    }),
  ];
}

function pairsInWords(pairs: readonly Weakness[]): string {
  const shown = pairs.slice(0, 3).map(({ member, peer }) => `${member} and ${peer}`);
  const more = pairs.length - shown.length;
  return `${shown.join(", or between ")}${more > 0 ? `, and ${counted(more, "more pair")}` : ""}`;
}

/** What to do about each cause. If two members give different causes for each other, the one that comes first is shown. */
const adviceOn = {
  copy: () =>
    "A machine or its data folder was cloned. Stop the process that does not run at the member's peer URL, and delete its data folder.",
  secret: ({ member, peer }) =>
    `Give ${member} and ${peer} the same --peer-secret-file. A member reads it within 10 s, without a restart.`,
  certificate: ({ member, peer }) =>
    `Check --peer-tls-cert-file and --peer-tls-ca-file of ${member} and ${peer}. A certificate must come from that CA, name the host of the peer URL, and allow serverAuth and clientAuth. A member reads new files within 10 s.`,
  name: ({ member, peer }) => `Check DNS and /etc/hosts on the machine of ${member}: it must find ${peer}.`,
  refused: ({ member, peer }) =>
    `Check that the peer URL of ${peer} leads to ${peer}. The log of ${member} says more.`,
  connection: ({ member, peer }) =>
    `Check the firewall, the route and the MTU from ${member} to the peer port of ${peer}. Each member must be able to connect to the peer port of every other one.`,
} satisfies Partial<Record<ConnectionCause, (pair: Weakness) => string>>;

type PairWeakness = Weakness & { readonly peer: string; readonly cause: keyof typeof adviceOn };

function oneOfEachPair(weaknesses: readonly Weakness[]): readonly Weakness[] {
  const order: readonly string[] = Object.keys(adviceOn);
  const rank = ({ cause }: Weakness): number => (order.includes(cause) ? order.indexOf(cause) : -1);
  const byPair = new Map<string, Weakness>();
  for (const one of weaknesses.filter(({ peer }) => peer !== null).filter(isKnown)) {
    const pair = JSON.stringify([one.member, one.peer].toSorted((a, b) => a!.localeCompare(b!)));
    const other = byPair.get(pair);
    if (other === undefined || rank(one) < rank(other)) byPair.set(pair, one);
  }
  return [...byPair.values()];
}

/**
 * `absent`: the members that do not run, as far as the asker can tell. It is no news that they take no connections, or
 * that a container's name has gone with it.
 */
export function onConnections(
  weaknesses: readonly Weakness[],
  absent: readonly string[],
): readonly Verdict[] {
  const isExplained = ({ member, peer, cause }: PairWeakness): boolean =>
    (cause === "connection" || cause === "name") && (absent.includes(member) || absent.includes(peer));
  return oneOfEachPair(weaknesses)
    .filter((one): one is PairWeakness => Object.hasOwn(adviceOn, one.cause))
    .filter((one) => !isExplained(one))
    .map((one) =>
      one.cause === "copy"
        ? verdict("member_cloned", {
            member: one.peer,
            state: "cloned",
            problem: `There is a copy of ${one.peer}: ${one.detail}.`,
            advice: adviceOn.copy(),
          })
        : verdict("peer_unreachable", {
            member: one.peer,
            problem: `${one.member} cannot open a new connection to ${one.peer} (${one.cause}): ${one.detail}.`,
            advice: adviceOn[one.cause](one),
          }),
    );
}

/** Whether the number may still rise without any repair, because a member or a connection has not been tried yet. */
export function isToleranceUnknown(cluster: Cluster): boolean {
  const { own, pairs } = ofVoters(cluster);
  return cluster.leader !== null && spareBy(cluster, [...own, ...pairs]) > cluster.failuresTolerated;
}

export function unconfirmedInWords(cluster: Cluster): string {
  const unknown = among(votersOf(cluster), cluster.weaknesses).filter((one) => !isKnown(one));
  const reasons = [...new Set(unknown.map(({ detail }) => detail))].join("; ");
  return `Not all of the cluster's fault tolerance is confirmed: ${reasons || "a membership change is under way"}.`;
}

/** How many more members the cluster can lose. */
export function toleranceInWords(cluster: Cluster, verdicts: readonly Verdict[]): string {
  const { leader, failuresTolerated } = cluster;
  if (leader === null) return "no writes until a majority of the voters agrees on a leader";
  if (verdicts.some(({ code }) => code === "no_quorum")) return "no writes until more voters are back";
  if (votersOf(cluster).length === 1) return "a single voter, so no fault tolerance";
  if (failuresTolerated > 0) return `tolerates ${counted(failuresTolerated, "failure")}`;
  return isToleranceUnknown(cluster) ? "fault tolerance is not known yet" : "one more failure stops writes";
}

/** Why writes might stop without this member; null if they would go on. */
export function obstacleToStop(member: ClusterMember, cluster: Cluster): string | null {
  if (cluster.leader === null) return "there is no leader";
  const others = votersOf(cluster).filter((id) => id !== member.id);
  // Only a member knows both halves of a membership that is being changed.
  if (member.canStop !== false && spareWithout(member, cluster) >= 0) return null;
  if (others.length < cluster.quorum) return `the cluster has only ${counted(others.length + 1, "voter")}`;
  const all = among(others, cluster.weaknesses);
  const own = all.filter(({ peer }) => peer === null);
  const sound = others.filter((id) => !own.some((one) => one.member === id));
  const reasons = [...own, ...among(sound, all)].map(({ member, peer, cause, detail }) =>
    peer === null || cause === "unknown" ? detail : `${member} cannot connect to ${peer} (${cause})`,
  );
  return reasons.length === 0 ? "a membership change is under way" : [...new Set(reasons)].join("; ");
}

function spareWithout({ id }: ClusterMember, cluster: Cluster): number {
  return spareBy(cluster, withStopped(id, cluster.weaknesses));
}

/** What happens when the process of this member is stopped now, for example for an upgrade. */
export function ifStopped(member: ClusterMember, cluster: Cluster): string {
  if (!member.voter) return "Nothing changes: it does not vote.";
  const obstacle = obstacleToStop(member, cluster);
  if (obstacle !== null) return `Writes may stop until it is back: ${obstacle}.`;
  const handover = member.id === cluster.leader ? "Another member becomes leader. " : "";
  const isLast = spareWithout(member, cluster) <= 0;
  return `${handover}Writes go on${isLast ? "; until it is back, one more failure stops them" : ""}.`;
}
