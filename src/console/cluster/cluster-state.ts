/** The state of the cluster as the page knows it: the response of its member, and whether the member still responds. */

import type { Cluster, ClusterMember, Election } from "../../api/types.ts";
import { ageInWords, isCutOff, memberLost, problemsSeenByOne } from "../../api/diagnosis/cluster.ts";
import { worstFirst, type Verdict } from "../../api/diagnosis/verdict.ts";
import { timeInWords } from "../../base/lib/in-words.ts";

/** The data from `session.ts`. */
interface Known {
  readonly cluster: Cluster | null;
  readonly staleMs: number;
  readonly memberFailure: Failure | null;
}

interface Failure {
  readonly error: { readonly status: number; readonly message: string };
  readonly dataMs: number | null;
}

/** The same problems as `rollcall doctor` has, as far as one member knows them: this page may not ask the others. */
export function problemsOfCluster({ cluster, staleMs, memberFailure }: Known): readonly Verdict[] {
  if (memberFailure === null) return cluster === null ? [] : problemsSeenByOne(cluster, staleMs);
  const { status, message } = memberFailure.error;
  const why = status === 0 ? "does not answer." : `is not ready. ${message}`;
  return [memberLost(cluster?.member ?? "This member", why)];
}

/** Null if everything that the page shows is current. A member without a leader responds, but with old data. */
export function oldDataInWords(failures: readonly Failure[], staleMs: number, nowMs: number): string | null {
  const [oldest] = failures.toSorted((left, right) => (left.dataMs ?? nowMs) - (right.dataMs ?? nowMs));
  const from = (atMs: number): string =>
    `Old data: what you see is from ${new Date(atMs).toLocaleTimeString()}.`;
  if (oldest?.dataMs != null) return `${from(oldest.dataMs)} ${oldest.error.message}`;
  if (isCutOff(staleMs)) return `Old data: this member's data is ${ageInWords(staleMs)}.`;
  return oldest === undefined ? null : `A part of this page could not be loaded. ${oldest.error.message}`;
}

/**
 * The problems that every page shows: the critical ones, a hold that concerns this namespace, and that this is a backup.
 * Only the first of each code, so that five full disks do not fill the screen. The Cluster page lists the rest.
 */
export function forBanner(problems: readonly Verdict[], namespace: string): readonly Verdict[] {
  const isHold = (one: Verdict): boolean =>
    one.code === "expiry_held" && (one.namespace ?? namespace) === namespace;
  return worstFirst(problems)
    .filter((one) => one.severity === "critical" || one.code === "serves_backup" || isHold(one))
    .filter(({ code }, index, all) => all.findIndex((one) => one.code === code) === index);
}

export function isOutage({ code }: Verdict): boolean {
  return code === "no_answer" || code === "no_leader";
}

/**
 * A leader reports only the contacts of its own term, so it has none for a dead leader before it. `heardAtMs`: the last
 * contact that this page has seen reported. Without one, the election gives a bound.
 */
export function lastHeardInWords(
  { lastContactMs, reachable }: ClusterMember,
  { term, leader, members }: Cluster,
  heardAtMs: number | undefined,
  elections: readonly Election[],
): string | null {
  const ago = (atMs: number): string => `${timeInWords(Math.max(0, Date.now() - atMs))} ago`;
  if (lastContactMs !== null) return lastContactMs < 1_000 ? "now" : `${timeInWords(lastContactMs)} ago`;
  if (heardAtMs !== undefined) return ago(heardAtMs);
  const election = elections.find((one) => one.term === term);
  const hasLeaderReported = members.some(({ id, lastContactMs: ms }) => id === leader && ms !== null);
  return !reachable && hasLeaderReported && election !== undefined
    ? `over ${ago(Date.parse(election.at))}`
    : null;
}
