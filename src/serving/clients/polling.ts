/**
 * Finds the consumers that poll a service and still have a list from before a drain. `follow/propagation.ts` does the
 * same for subscribers.
 *
 * A client does not say that it polls, or that it has ended. So each one is awaited until its next read is overdue. After
 * that it is only named, because it may still have the address.
 */

import type { Json } from "../../api/types.ts";
import type { ProtocolTraits } from "../../base/lib/protocol-traits.ts";
import type { ClientsByMember } from "../../cluster/replica/members/clients.ts";
import type { SeenPoller } from "../../cluster/replica/ports.ts";
import type { RegistryMember } from "../../cluster/replica/registry-member.ts";
import { statusOf, type Instance } from "../../state/registry/model.ts";

/** Milliseconds. */
export const pollTimes = {
  /** The interval of Eureka's clients, which is the longest default among the clients that poll. */
  usualMs: 30_000,
  /** A read may be this late. */
  lateMs: 5_000,
  /** A client that is not awaited is named for this long after its last read. */
  recentMs: 120_000,
  /** Longer gaps between reads are no interval. */
  intervalMsMax: 600_000,
} as const;

/** Names expire within seconds, and a single query may as well come from `dig`. */
const usualMsByProtocol: Readonly<Record<string, number>> = { dns: 5_000, mdns: 10_000 };

const listedMax = 100;

/** What is known about a drain. */
export interface DrainFacts {
  readonly revision: number;
  readonly isInUse: boolean;
  readonly ageMs: number;
  /** For how long the cluster has had any instance. No consumer has an older list. */
  readonly registryAgeMs: number;
  /** The members that have been silent for so long that their consumers have moved. */
  readonly longGone: readonly string[];
}

/** Asks every member. `mayName`: whether the result may list the consumers. */
export async function pollingOf(
  member: RegistryMember,
  instance: Instance,
  mayName: boolean,
  traits: ProtocolTraits,
): Promise<Json<"polling">> {
  const { namespace, service, revision } = instance;
  const byMember = await member.clients({ namespace, service });
  const peers = [...byMember.values()].includes(null) ? (await member.cluster()).peers : [];
  const { registry } = member;
  const nowMs = member.clusterNow();
  const polling = judgePolling(byMember, traits, {
    revision,
    isInUse: statusOf(instance) === "up",
    ageMs: nowMs - registry.timeOf(revision),
    registryAgeMs: registry.compactedRevision === 0 ? nowMs - registry.timeOf(1) : Infinity,
    longGone: peers
      .filter((peer) => (peer.lastContactMs ?? 0) > pollTimes.usualMs + pollTimes.lateMs)
      .map(({ id }) => id),
  });
  return mayName ? polling : { ...polling, consumers: [] };
}

/** The state while these members have not been asked. */
export function notAsked(members: readonly string[], traits: ProtocolTraits): Json<"polling"> {
  const drain = { revision: 0, isInUse: false, ageMs: 0, registryAgeMs: Infinity, longGone: [] };
  return judgePolling(new Map(members.map((id) => [id, null])), traits, drain);
}

export function judgePolling(
  byMember: ClientsByMember,
  traits: ProtocolTraits,
  drain: DrainFacts,
): Json<"polling"> {
  const behind = newestReads(byMember)
    .filter(({ protocol }) => traits.of(protocol).callsInstances)
    .filter((poller) => (poller.revision ?? -1) < drain.revision && !isPushedTo(poller))
    .map((poller) => ({ poller, dueInMs: dueInMs(poller, drain) }))
    .filter(({ poller, dueInMs }) => dueInMs > 0 || poller.idleMs < pollTimes.recentMs)
    .sort((left, right) => right.dueInMs - left.dueInMs);
  const unknown = [...byMember].flatMap(([id, report]) => {
    const completeMs = report?.pollers === undefined ? null : (report.security?.completeMs ?? null);
    if (completeMs !== null && completeMs >= Math.min(pollTimes.recentMs, drain.registryAgeMs)) return [];
    // After one usual interval, a consumer that this member cannot name has read again.
    const coveredMs = Math.max(drain.ageMs, completeMs ?? 0);
    return [
      { id, dueInMs: drain.longGone.includes(id) ? 0 : pollTimes.usualMs + pollTimes.lateMs - coveredMs },
    ];
  });
  const remainingMs = Math.max(0, behind[0]?.dueInMs ?? 0, ...unknown.map((one) => one.dueInMs));
  const { isInUse } = drain;
  const nowMs = Date.now();
  return {
    allKnow: !isInUse && behind.length + unknown.length === 0,
    isInUse,
    remainingMs: isInUse ? 0 : Math.ceil(remainingMs),
    behind: behind.length,
    awaited: behind.filter((one) => one.dueInMs > 0).length,
    consumers: behind.slice(0, listedMax).map(({ poller: { protocol, address, token, idleMs } }) => {
      return { protocol, address, token, lastSeenAt: new Date(nowMs - idleMs).toISOString() };
    }),
    unknownAt: unknown.map(({ id }) => id).sort(),
  };
}

/** A client has the list of its last read, at whichever member that was. */
function newestReads(byMember: ClientsByMember): readonly SeenPoller[] {
  const all = [...byMember.values()].flatMap((report) => report?.pollers ?? []);
  const byClient = Map.groupBy(
    all,
    ({ protocol, address, token, isByName, isTool }) =>
      `${protocol} ${address} ${isByName} ${isTool} ${token}`,
  );
  return [...byClient.values()].map((same) => same.reduce((a, b) => (b.idleMs < a.idleMs ? b : a)));
}

/** A subscriber reads once before it watches. Frequent regular reads are those of another program at its address. */
function isPushedTo({ isWatching, isRegular, gapMs }: SeenPoller): boolean {
  return isWatching && !(isRegular && (gapMs ?? 0) <= pollTimes.usualMs + pollTimes.lateMs);
}

/** When its next read is overdue. Not positive if it is overdue already, or if none is expected. */
function dueInMs(poller: SeenPoller, drain: DrainFacts): number {
  const { protocol, isTool, gapMs, isRegular, idleMs, revision } = poller;
  if (isTool && gapMs === null) return 0;
  const usualMs = isTool ? 0 : (usualMsByProtocol[protocol] ?? pollTimes.usualMs);
  const measuredMs = isRegular ? (gapMs ?? 0) : Math.min(gapMs ?? 0, pollTimes.usualMs);
  const waitedMs = revision === null ? Math.max(idleMs, drain.ageMs) : idleMs;
  return Math.max(usualMs, measuredMs) + pollTimes.lateMs - waitedMs;
}
