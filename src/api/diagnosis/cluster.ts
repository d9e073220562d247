/**
 * What is wrong with the cluster. The command line asks every member (`problemsOf`). The console and `/metrics`
 * know what one member says (`problemsSeenByOne`).
 */

import type { Cluster, ClusterMember, ReadinessCheck } from "../types.ts";
import { connectionRefused } from "../../base/lib/connection-failure.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { counted, timeInWords } from "../../base/lib/in-words.ts";
import { onTokenFiles, onTokensOff, tokenRefused } from "./comparison.ts";
import { onHolds } from "./holds.ts";
import { onPeerTls } from "./peer-tls.ts";
import { fasterDisk, moreCpu, onSpeed } from "./speed.ts";
import { adviceOnDifference } from "./states.ts";
import { adviceOnTwoClusters, isAt, isSuccessor, onOtherCluster, rivalCheck } from "./two-clusters.ts";
import { verdict, needsAttention, type Code, type Verdict } from "./verdict.ts";
import { isToleranceUnknown, onConnections, onTolerance, toleranceInWords } from "./weaknesses.ts";

/** One address, and the response from there. */
export type View =
  | {
      readonly url: string;
      readonly cluster: Cluster;
      readonly staleMs: number;
      /** How far the clock there is ahead of the one here, milliseconds; absent if it is not known. */
      readonly clockMs?: number;
    }
  | {
      readonly url: string;
      readonly cluster: null;
      /** The reason, in a few words. */
      readonly why: string;
      /**
       * `refused`: responded with an HTTP error. `silent`: accepts connections and does not respond. `untrusted`:
       * its certificate was refused.
       */
      readonly kind: "refused" | "silent" | "unreached" | "untrusted";
      /** The HTTP status, if it refused. */
      readonly status?: number;
    };

export interface Survey {
  readonly views: readonly View[];
  /** The response of the member that knows most; null if none responded. */
  readonly cluster: Cluster | null;
}

/** A member is cut off if it has not heard from its leader for this long, milliseconds. */
export const cutOffMs = 3_000;
/** A member with fewer missing entries is not behind: some are always on their way. */
const entriesBehind = 1_000;
/** HTTP's `Date` header has whole seconds, and the response takes a part of one. */
const clocksDifferMs = 5_000;

export function problemsOf({ views, cluster }: Survey): readonly Verdict[] {
  if (cluster === null)
    return [nobodyResponds(views.flatMap((view) => (view.cluster === null ? [view] : [])))];
  const own = views.flatMap((view) =>
    view.cluster !== null && view.cluster.clusterId === cluster.clusterId ? [view.cluster] : [],
  );
  // A member that is cut off is the only one that knows why its own connections fail.
  const weaknesses = [cluster, ...own.filter(({ leader }) => leader === null)].flatMap(
    (one) => one.weaknesses,
  );
  const ofMembers = cluster.members.flatMap((member) => onMember(member, views, cluster));
  const absent = ofMembers.flatMap(({ member, state }) =>
    state === "down" || state === "no answer" || state === "not ready" ? (member ?? []) : [],
  );
  const verdicts = [
    // The cause comes before its consequences.
    ...ofMembers.filter(({ code }) => code === "two_clusters"),
    ...(cluster.leader === null ? [noLeader(views, cluster)] : onTolerance(cluster)),
    ...onHolds(cluster),
    ...onConnections(weaknesses, absent),
    ...ofMembers,
    ...otherClusters(views, cluster),
    ...differentClocks(views),
    ...differentVersions(cluster),
    ...onTokensOff(views, cluster),
    ...onTokenFiles(views, cluster),
    ...onPeerTls(cluster, own),
  ];
  // It has exited on purpose, and starting it again does not help.
  const isExplained = ({ code, member }: Verdict): boolean =>
    code === "member_down" && verdicts.some((one) => one.code === "state_differs" && one.member === member);
  // Several members may report the same problem, such as a full disk.
  return verdicts
    .filter((one) => !isExplained(one))
    .filter(({ problem }, index, all) => all.findIndex((one) => one.problem === problem) === index);
}

/**
 * The problems in the response of one member, if the others cannot be asked. What it says about them comes from the leader.
 */
export function problemsSeenByOne(cluster: Cluster, staleMs: number): readonly Verdict[] {
  if (cluster.leader === null) return withoutLeader(cluster, staleMs);
  const views = cluster.members.map(({ id, clientUrl: url, reachable }): View => {
    if (id === cluster.member) return { url, cluster, staleMs };
    if (reachable) return { url, cluster: { ...cluster, member: id, checks: [] }, staleMs: 0 };
    return { url, cluster: null, why: `${cluster.leader} does not hear from it`, kind: "unreached" };
  });
  return problemsOf({ views, cluster });
}

/** Without a leader a member cannot know whether the others are down, or only out of its reach. */
function withoutLeader(cluster: Cluster, staleMs: number): readonly Verdict[] {
  const { member, members, quorum } = cluster;
  const voters = members.filter(({ voter }) => voter);
  const reached = voters.filter(({ reachable }) => reachable).length;
  const age = ageInWords(staleMs);
  const down = members.filter(({ reachable }) => !reachable).map(({ id }) => id);
  const own = [...onChecks(member, cluster, cluster), ...onConnections(cluster.weaknesses, down)];
  if (reached >= quorum) {
    // An election takes about a second, and is nothing to report.
    if (!isCutOff(staleMs)) return own;
    const problem = `There is no leader: nothing can be registered or changed. Lists still work; their data is ${age}.`;
    return [verdict("no_leader", { problem, advice: checkNetwork(voters) }), ...own];
  }
  const missing = voters.filter(({ reachable }) => !reachable).map(({ id }) => id);
  const problem = `${member} is cut off. It reaches ${reached} of ${voters.length} voters, and ${quorum} are needed. It takes no writes, and its data is ${age}.`;
  const advice = `Start ${inList(missing)} again (${howToStart(cluster)}), or repair the network between them and ${member}. To see which: ${rollcall} doctor`;
  return [verdict("no_leader", { member, state: "cut off", problem, advice }), ...own];
}

/** For the console, which has lost its member. */
export function memberLost(member: string, why: string): Verdict {
  return verdict("no_answer", {
    member,
    state: "no answer",
    problem: `${member} ${why}`,
    advice: `This page recovers by itself when the member answers again. To ask all members: ${rollcall} doctor`,
  });
}

/** `asked`: each address, and why there is no response from it. */
export function nobodyResponds(asked: readonly { readonly url: string; readonly why: string }[]): Verdict {
  return verdict("no_answer", {
    problem: `No member answers (${asked.map(({ url, why }) => `${url}: ${why}`).join("; ")}).`,
    advice: `If the cluster is running, give its address: --server URL (https:// with TLS). If not, start its members. Their logs say why they exited.`,
  });
}

function noLeader(views: readonly View[], cluster: Cluster): Verdict {
  const { members, quorum } = cluster;
  const voters = members.filter(({ voter }) => voter);
  const isOutside = isFromOutside(views, cluster);
  const silent = voters
    .filter((member) => viewOf(member, views, cluster)?.cluster == null && !(isOutside && member.reachable))
    .map(({ id }) => id);
  const responding = voters.length - silent.length;
  const problem = `There is no leader: nothing can be registered or changed, and reads are stale. ${responding} of ${voters.length} voters can be reached, and ${quorum} are needed.`;
  const recover =
    cluster.platform === "kubernetes" ? "kubectl rollcall recover POD" : `${rollcall} recover --help`;
  const recovering = voters
    .filter((member) =>
      viewOf(member, views, cluster)?.cluster?.checks.some(({ name, ok }) => name === "vote" && !ok),
    )
    .map(({ id }) => id);
  if (responding >= quorum && voters.length - recovering.length < quorum) {
    const advice = `${inList(recovering)} may have lost log entries, so too few can vote. Continue from the best data folder: ${recover}`;
    return verdict("no_leader", { problem, advice });
  }
  const advice =
    responding < quorum
      ? `Start ${inList(silent)} again: ${howToStart(cluster)}. If the disks of a majority are lost permanently: ${recover}`
      : checkNetwork(voters);
  return verdict("no_leader", { problem, advice });
}

/** A member that is down cannot say where it runs, so the responding member stands for it. */
function howToStart({ platform }: Cluster): string {
  const byHand = `${rollcall} serve with the options that it had`;
  switch (platform) {
    case "kubernetes":
      return "kubectl describe pod POD and kubectl logs POD say why a pod does not run";
    case "container":
      return `docker start CONTAINER, or ${byHand}`;
    case "systemd":
      return `systemctl start rollcall, or ${byHand}`;
    case undefined:
      return `with its supervisor, or ${byHand}`;
  }
}

/**
 * Whether the cluster was asked through a tunnel or a proxy, and none of the addresses that its members advertise works
 * from here. A failed connection then says nothing about a member.
 */
export function isFromOutside(views: readonly View[], { members }: Cluster): boolean {
  return members.every(({ clientUrl }) =>
    views.some((view) => view.url === clientUrl && view.cluster === null && view.kind === "unreached"),
  );
}

const wipedCheckName = "peer_data";

/** What a member says about another one that has lost its data folder. */
export function wipedCheck(id: string): ReadinessCheck {
  const detail = `${id} runs with a new data folder, and waits to be replaced`;
  return { name: wipedCheckName, ok: true, detail, code: "member_not_ready", member: id };
}

/** Whether the responding member has found a new data folder at the peer URL of this member. */
export function isWiped(id: string, { checks }: Cluster): boolean {
  return checks.some(({ name, member }) => name === wipedCheckName && member === id);
}

/** A note and no problem, because learners may be kept for reads. Empty if there are none. */
export function learnersInWords({ members }: Cluster): string {
  const learners = members.filter(({ voter }) => !voter).map(({ id }) => id);
  if (learners.length === 0) return "";
  return [
    `The cluster has ${counted(members.length - learners.length, "voter")} and ${counted(learners.length, "learner")}. A learner serves clients, but adds no fault tolerance.`,
    ...learners.map((id) => `If ${id} should vote: ${rollcall} members promote ${id}`),
  ].join("\n");
}

function checkNetwork(voters: readonly ClusterMember[]): string {
  return `An election takes a few seconds. If it lasts longer, the members do not reach each other: check the network between ${voters.map(({ peerUrl }) => peerUrl).join(", ")}.`;
}

function onMember(member: ClusterMember, views: readonly View[], cluster: Cluster): readonly Verdict[] {
  const view = viewOf(member, views, cluster);
  if (view === undefined) return [];
  const other = onOtherCluster(member, view.cluster, cluster);
  if (other !== null) return [other];
  const measured = [...onProgress(member, cluster), ...onSpeed(member)];
  if (view.cluster === null) {
    const silence = onSilence(member, view, cluster, isFromOutside(views, cluster));
    if (silence.code === "member_not_reached") return [...measured, silence];
    return [silence, ...(view.kind === "silent" ? onSpeed(member) : [])];
  }
  const { id, peerUrl } = member;
  const own = onChecks(id, view.cluster, cluster);
  // A member that has left for a reason of its own follows no leader either.
  const hasOwnReason = view.cluster.checks.some(({ name, ok }) => !ok && ownReasons.includes(name));
  const missesLeader = cluster.leader !== null && view.cluster.leader === null;
  if (missesLeader && hasOwnReason) return own.filter(({ code }) => code !== "member_cut_off");
  if (missesLeader && isCutOff(view.staleMs)) {
    return [
      verdict("member_cut_off", {
        member: id,
        state: "cut off",
        problem: `${id} is cut off from the other members: its data is ${ageInWords(view.staleMs)}, and it takes no writes.`,
        advice: `${knownCause(id, cluster) ?? `Check the network between ${peerUrl} and the other members.`} Clients that know only ${id} need the other members' addresses too.`,
      }),
      ...own.filter(({ state }) => state === undefined),
    ];
  }
  return [...own, ...measured.filter(({ code }) => !own.some((one) => one.code === code))];
}

function oldFolderOrReplace(id: string): string {
  return `If its old disk or volume still exists, start it with that. Otherwise: ${rollcall} members replace ${id}`;
}

/** The checks that explain by themselves why a member takes no part. */
const ownReasons = ["disk", "state", "member"];

/** The advice on a connection of this member that fails for another reason than the network. */
function knownCause(id: string, cluster: Cluster): string | undefined {
  const found = cluster.weaknesses.filter(
    ({ member, peer, cause }) => (member === id || peer === id) && cause !== "connection",
  );
  return onConnections(found, [])[0]?.advice;
}

/** The problem of a member that did not describe the cluster. */
function onSilence(
  member: ClusterMember,
  { why, kind, status }: Extract<View, { readonly cluster: null }>,
  cluster: Cluster,
  isOutside: boolean,
): Verdict {
  const { leader, member: responding } = cluster;
  const { id, clientUrl, reachable, lastContactMs } = member;
  if (kind === "silent") {
    const isLeader = leader === id ? " It is the leader, so another member takes over in a few seconds." : "";
    return verdict("member_silent", {
      member: id,
      state: "no answer",
      problem: `${id} does not answer: ${clientUrl} ${why}.${isLeader}`,
      advice: `Check its process: is it suspended (kill -CONT PID), short of CPU or memory, or blocked on its disk? If it does not recover, kill and restart it. It resumes from its data folder.`,
    });
  }
  if (status === 401) return tokenRefused(id, why, cluster);
  if (kind === "refused") {
    return verdict("member_not_ready", {
      member: id,
      state: "not ready",
      problem: `${id} is not ready: ${why}`,
      advice: isWiped(id, cluster)
        ? oldFolderOrReplace(id)
        : `For details: ${rollcall} check ready --server ${clientUrl}`,
    });
  }
  if (kind === "untrusted") {
    return verdict("member_not_trusted", {
      member: id,
      state: "not trusted",
      problem: `${id} cannot be asked (${clientUrl}: ${why}).`,
      advice: `Its process may be fine. ${newCertificate}`,
    });
  }
  if (isWiped(id, cluster)) {
    return verdict("member_not_ready", {
      member: id,
      state: "not ready",
      problem: `${wipedCheck(id).detail}.`,
      advice: oldFolderOrReplace(id),
    });
  }
  const witness = leader === null || leader === id ? responding : leader;
  if (reachable && (leader !== null || isOutside)) {
    const isSound = !cluster.weaknesses.some(({ peer, cause }) => peer === id && cause !== "unknown");
    return verdict("member_not_reached", {
      member: id,
      state: "not reached",
      problem: `${id} cannot be reached from here (${clientUrl}: ${why}), but ${witness} hears from it.`,
      advice: isOutside
        ? "That is usual through a tunnel or a proxy."
        : isSound
          ? `The cluster is not affected. If clients reach it elsewhere, ${id} needs another --advertise.`
          : `Other members cannot connect to it either. Check that ${id} runs at that address, and that no copy of it runs elsewhere.`,
    });
  }
  const lastHeard = lastContactMs === null ? "" : `; last heard ${timeInWords(lastContactMs)} ago`;
  return verdict("member_down", {
    member: id,
    state: "down",
    problem:
      isOutside && why !== connectionRefused
        ? `${id} is down or cut off (${witness} does not hear from it${lastHeard}).`
        : `${id} is down (${clientUrl}: ${why}${lastHeard}).`,
    advice: `Start it again: ${howToStart(cluster)}. It resumes from its data folder. If its disk is lost, start it with an empty folder, then: ${rollcall} members replace ${id}`,
  });
}

/**
 * What a member says about itself in its checks. A missing leader is left out, because it is reported once for the
 * cluster.
 */
function onChecks(id: string, { checks, platform }: Cluster, { leader }: Cluster): readonly Verdict[] {
  const hasCause = checks.some(({ name, ok }) => !ok && name !== "serving");
  return checks
    // Members of 1.4.0 also report holds as the check `expiry`.
    .filter(({ name }) => name !== "expiry" && name !== wipedCheckName)
    .filter(({ name }) => name !== "serving" || !hasCause)
    .filter(({ name, detail }) => detail !== "" && (name !== "leader" || leader !== null))
    .map((check) => onCheck(id, check, platform));
}

/** The verdict on a check that has a detail. */
export function onCheck(id: string, check: ReadinessCheck, platform?: Cluster["platform"]): Verdict {
  const { ok, detail, code = "member_not_ready", member } = check;
  const isSandboxed = code === "backup_overdue" && platform === "systemd" && detail.includes("EROFS");
  const advice =
    code === "state_differs"
      ? adviceOnDifference(ok ? member : id)
      : code === "two_clusters"
        ? adviceOnTwoClusters(id, check)
        : isSandboxed
          ? allowFolder
          : (adviceOn[code] ?? `The log of ${member ?? id} says more.`);
  // A member that is ready may warn of another one's disk.
  if (ok)
    return verdict(code, { ...(member !== undefined && { member }), problem: sentence(detail), advice });
  return verdict(code, { member: id, state: "not ready", problem: `${id} is not ready: ${detail}.`, advice });
}

const newCertificate =
  "Write a new certificate into the same file: the member reads it within 10 s, without a restart.";

const allowFolder =
  "Its systemd unit may write only to some folders. Add its --backup-dir as ReadWritePaths with systemctl edit rollcall, and restart it.";

const lessMemory = `Stop the program that stores too much, and remove its instances: ${rollcall} deregister SERVICE --all. Or restart the member with more memory. To see who stores what: ${rollcall} usage`;

const fewerKeys = `Delete the keys that are no longer needed. To see who stores what: ${rollcall} usage`;

/** What to do about a check. For the others, the log says more. */
const adviceOn: Partial<Record<Code, string>> = {
  disk_full:
    "On its machine, df -h shows which disk is full. Instances that are listed are not affected. New ones can register again as soon as there is more free disk space than --disk-soft-bytes.",
  disk_failed: `Mount or repair its disk, and restart it. If the folder is lost, start it with an empty one first.`,
  member_cut_off:
    "Check the network, the firewall and DNS between it and the leader. Each member must be able to connect to the peer port of every other one.",
  member_behind: `It catches up by itself, unless its disk, CPU or network is too slow. To watch it: ${rollcall} status -w`,
  member_slow: moreCpu,
  serves_backup: "To see the present state or to change it, use the address of a member.",
  memory_full: lessMemory,
  disk_slow: fasterDisk,
  memory_low: lessMemory,
  keys_full: fewerKeys,
  keys_low: fewerKeys,
  watches_low: `Look for a program that opens watches and never closes them: ${rollcall} clients. Or raise --watches-max.`,
  backup_overdue:
    "Check that its --backup-dir is writable and has free space. A member without a leader writes no backups. It retries by itself.",
  earlier_backups: `If the data folders were lost, choose one file with ${rollcall} inspect, and restore it on every member. If the empty start was intended, create an empty file beside the newest, with .dismissed added to its name.`,
  member_replaced:
    "Stop it, move its data folder aside, and start it. Its log then says how to add it to this cluster.",
  file_lost: `Keep clean-up jobs out of the data folder: its *.log files hold data. Before any member restarts, free space on a full disk, and make a backup: ${rollcall} backup FILE`,
  start_fails:
    "Correct the file before any member restarts. The member looks again within 10 s, or at SIGHUP.",
  would_found_cluster: `List all members in its --members, with their peer URLs: ${rollcall} members -o wide. In a config file, that needs no restart.`,
  peer_secret_ends:
    "Make the new secret the first line of its --peer-secret-file. Until then, keep the line previous= at the other members.",
  certificate_expires: `${newCertificate} Once it has expired or its CA is removed, clients and other members refuse the connection.`,
};

function sentence(text: string): string {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}${text.endsWith("?") ? "" : "."}`;
}

function onProgress({ id, role, appliedIndex }: ClusterMember, cluster: Cluster): readonly Verdict[] {
  const { commitIndex, leader } = cluster;
  const behind = commitIndex - (appliedIndex ?? commitIndex);
  if (leader === null) return [];
  if (behind <= entriesBehind) {
    const stuck = cluster.weaknesses.find(({ member, cause }) => member === id && cause === "behind");
    if (stuck === undefined) return [];
    const advice = `Check its disk, and whether large packets reach it from ${leader}: a wrong MTU lets only heartbeats pass. To watch it: ${rollcall} status -w`;
    return [verdict("member_behind", { member: id, state: "behind", problem: `${stuck.detail}.`, advice })];
  }
  const learner = role === "learner" ? " It can become a voter when it has caught up." : "";
  return [
    verdict("member_behind", {
      member: id,
      state: "behind",
      problem: `${id} is ${behind.toLocaleString("en-US")} log entries behind the leader.`,
      advice: `It catches up by itself.${learner} If the number does not fall, its disk or its network is too slow. To watch it: ${rollcall} status -w`,
    }),
  ];
}

/** Those at other addresses than this one's members. */
function otherClusters(views: readonly View[], own: Cluster): readonly Verdict[] {
  return views.flatMap(({ url, cluster }) => {
    if (cluster === null || cluster.clusterId === own.clusterId) return [];
    if (own.members.some((one) => isAt(one, cluster))) return [];
    if (isSuccessor(own, cluster)) return onCheck(own.member, rivalCheck(own.member, cluster.member));
    return verdict("other_cluster", {
      problem: `${url} belongs to another cluster (${cluster.clusterId}).`,
      advice: "Name members of one cluster only: --server URL",
    });
  });
}

function differentClocks(views: readonly View[]): readonly Verdict[] {
  const clocks = views
    .flatMap((view) =>
      view.cluster === null || view.clockMs === undefined
        ? []
        : [{ id: view.cluster.member, ms: view.clockMs }],
    )
    .toSorted((left, right) => left.ms - right.ms);
  const [slowest, fastest] = [clocks[0], clocks.at(-1)];
  if (slowest === undefined || fastest === undefined || fastest.ms - slowest.ms < clocksDifferMs) return [];
  return [
    verdict("clocks_differ", {
      problem: `The clock of ${fastest.id} is ${timeInWords(fastest.ms - slowest.ms)} ahead of the clock of ${slowest.id}.`,
      advice:
        "Leases are not affected, but times in the history are wrong, and certificates may be refused. On both machines, timedatectl shows whether the clock is synchronized.",
    }),
  ];
}

function differentVersions({ members }: Cluster): readonly Verdict[] {
  const known = members.filter(({ version }) => version !== null);
  if (new Set(known.map(({ version }) => version)).size <= 1) return [];
  const list = known.map(({ id, version }) => `${id} ${version}`).join(", ");
  return [
    verdict("versions_differ", {
      problem: `The members run different versions: ${list}.`,
      advice: "Finish the upgrade: new features wait until every member has the new version.",
    }),
  ];
}

/** The response of this member, found by its name or else by its address. Another cluster may use the same names. */
function viewOf(member: ClusterMember, views: readonly View[], { clusterId }: Cluster): View | undefined {
  const own = views.find(({ cluster }) => cluster?.member === member.id && cluster.clusterId === clusterId);
  if (own !== undefined) return own;
  const there = views.find(({ url }) => url === member.clientUrl);
  if (!there?.cluster || there.cluster.clusterId !== clusterId) return there;
  // In a container, or behind a load balancer, the address of one member can lead to another.
  return { url: there.url, cluster: null, why: `${there.cluster.member} answers there`, kind: "unreached" };
}

/** The members that the cluster hears from, and whose addresses do not lead to them from here. */
export function unreachedMembers(views: readonly View[], cluster: Cluster): readonly ClusterMember[] {
  return cluster.members.filter((member) => {
    const view = viewOf(member, views, cluster);
    return member.reachable && view?.cluster === null && view.kind === "unreached";
  });
}

function inList(names: readonly string[]): string {
  return names.join(" and ");
}

export function ageInWords(staleMs: number): string {
  // A member that has heard from no leader since its start sends the largest 32-bit number.
  return staleMs < 2 ** 31 - 1 ? `${Math.round(staleMs / 1_000)} s old` : "of unknown age";
}

/** Followers hear from their leader ten times a second. */
export function isCutOff(staleMs: number): boolean {
  return staleMs > cutOffMs;
}

/** For what was read from a member that is cut off. */
export function staleResponse(url: string, staleMs: number): string {
  return `What ${url} says is ${ageInWords(staleMs)}: it is cut off from the leader.`;
}

/** Whether the cluster is healthy, and what it can stand. */
export function headline(cluster: Cluster, verdicts: readonly Verdict[]): string {
  const lost = verdicts.find(({ code }) => code === "no_answer")?.member;
  if (lost !== undefined) return `${lost} does not answer`;
  const words = toleranceInWords(cluster, verdicts);
  const sentence = words.charAt(0).toUpperCase() + words.slice(1);
  return verdicts.some(needsAttention) || isToleranceUnknown(cluster) ? sentence : `Healthy. ${sentence}`;
}
