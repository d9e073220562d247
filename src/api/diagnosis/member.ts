/**
 * What a member knows to be wrong with itself: the checks of `/readyz`. It is ready when it has a leader, has caught
 * up, can write to its disk, and its vote counts. Faults of other members and of services have no part in this, or one
 * fault would make all members unready.
 */

import type { ReadinessCheck } from "../types.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { isIn } from "./condition.ts";
import { isExplainedByLag } from "./speed.ts";
import type { Code } from "./verdict.ts";

/** Before the member has read its disk, or while it waits for its cluster. */
export function startChecks(reasons: readonly string[]): readonly ReadinessCheck[] {
  return (reasons.length === 0 ? [starting] : reasons).map((detail) => ({
    name: "start",
    ok: false,
    detail,
  }));
}

const starting = "the member is starting";

/** The response of `/readyz`: a line for each check. A check that is ok may still have a warning. */
export function readinessInWords(checks: readonly ReadinessCheck[]): string {
  const lines = checks.map(({ name, ok, detail }) => {
    if (!ok) return `[-]${name} ${detail}`;
    return detail === "" ? `[+]${name} ok` : `[+]${name} ok, but ${detail}`;
  });
  return `${lines.join("\n")}\n`;
}

/**
 * What such a response says of a member that may replace another one: `member`: it has data, so it is one already.
 * `waiting`: it has none, and waits for a cluster.
 */
export function readStart(response: string): "member" | "waiting" | "starting" {
  if (response.includes("[+]")) return "member";
  return response.startsWith("[-]start ") && !response.startsWith(`[-]start ${starting}`)
    ? "waiting"
    : "starting";
}

/** A write to the disk that did not work. */
interface DiskFailure {
  readonly kind: "full" | "shortage" | "failed";
  readonly message: string;
}

/**
 * Whether a member can serve clients, as it judges itself or as the leader sees it. `unknown`: it runs, but nothing
 * confirms that it is in touch, as in an election. It must not be shown as healthy.
 */
export type MemberHealth = "up" | "down" | "unknown";

/** Why a member has been unable to serve clients for some seconds. */
export interface DownReason {
  readonly kind: keyof typeof downReasons;
  /** Whether another member is known to be better off. A member that reaches no other one cannot know. */
  readonly isOtherBetter: boolean;
}

const downReasons = {
  removed: { code: "member_not_ready", words: "was removed from the cluster" },
  cutOff: { code: "member_cut_off", words: "knows no leader" },
  behind: { code: "member_behind", words: "is seconds behind the other members" },
  cannotForward: {
    code: "member_cut_off",
    words: "cannot connect to the leader's peer port to forward writes",
  },
} as const;

/** Continues "This member". */
export function downReasonInWords({ kind }: DownReason): string {
  return downReasons[kind].words;
}

export interface MemberFacts {
  readonly status: {
    readonly id: string;
    readonly leader: string | null;
    readonly term: number;
    readonly appliedIndex: number;
    readonly commitIndex: number;
    readonly membership: { readonly voters: readonly string[] };
    readonly removed: boolean;
    readonly recovering: boolean;
  };
  readonly hasCaughtUp: boolean;
  /** What writes to the log wait for; null while they go on. */
  readonly logFailure: DiskFailure | null;
  /** The same for the state snapshot, which may wait: the log has everything. */
  readonly snapshotFailure: DiskFailure | null;
  /** Why this member no longer votes or leads; null while it does. */
  readonly diskFailure: DiskFailure | null;
  /** The member whose lack of disk space keeps the registry from growing; null when it may grow. */
  readonly memberWithoutSpace: string | null;
  /** Age of the oldest unfinished write to the log, milliseconds. */
  readonly diskPendingMs: number;
  /** The longest event-loop lag of the last seconds. */
  readonly recentLagMs: number;
  readonly diskStallMs: number;
  readonly stopping: boolean;
  readonly downReason: DownReason | null;
}

export function readinessChecks(facts: MemberFacts): ReadinessCheck[] {
  const { status, hasCaughtUp, stopping } = facts;
  return [
    stopping ? failed("running", "member_not_ready", "this member is stopping") : passed("running"),
    status.leader === null ? failed("leader", "member_cut_off", whyNoLeader(facts)) : passed("leader"),
    hasCaughtUp
      ? passed("caught-up")
      : failed(
          "caught-up",
          "member_behind",
          `applied ${status.appliedIndex} of ${status.commitIndex} entries known to be committed, and has not caught up with a leader since it started`,
        ),
    diskCheck(facts),
    status.removed
      ? failed("member", "member_not_ready", "this member was removed from the cluster")
      : passed("member"),
    status.recovering
      ? failed(
          "vote",
          "member_not_ready",
          "this disk may have lost acknowledged entries; the member votes again when the others have committed new entries without it",
        )
      : passed("vote"),
    ...servingChecks(facts),
  ];
}

/** When no member is better off, a load balancer must keep this one. */
function servingChecks({ downReason }: MemberFacts): readonly ReadinessCheck[] {
  if (downReason?.isOtherBetter !== true) return [];
  const { code, words } = downReasons[downReason.kind];
  return [failed("serving", code, `this member ${words}, and sends its clients away`)];
}

function passed(name: string): ReadinessCheck {
  return { name, ok: true, detail: "" };
}

function failed(name: string, code: Code, detail: string): ReadinessCheck {
  return { name, ok: false, detail, code };
}

function whyNoLeader({ status, diskFailure }: MemberFacts): string {
  if (diskFailure !== null) return "this member has followed no leader since its disk failed";
  return `no leader is known in term ${status.term}; is a majority of the voters ${status.membership.voters.join(", ")} up and reachable?`;
}

/**
 * A member that refuses only registrations, or cannot write its snapshot for the moment, is ready, with a
 * warning.
 */
function diskCheck(facts: MemberFacts): ReadinessCheck {
  const { status, diskFailure, logFailure, snapshotFailure, memberWithoutSpace, diskPendingMs } = facts;
  const disk = (code: Code, detail: string): ReadinessCheck => failed("disk", code, detail);
  if (diskFailure !== null)
    return disk(
      "disk_failed",
      `${diskFailure.message}; this member no longer votes or leads. Repair the disk and restart the member; if its data folder is lost, replace it: ${rollcall} members replace ${status.id}`,
    );
  if (logFailure?.kind === "full")
    return disk("disk_full", "the disk is full; free some space, and writing continues by itself");
  if (logFailure !== null) return disk("out_of_resources", shortage(logFailure));
  if (isIn("hanging_disk", { writeMs: diskPendingMs }, { hanging_disk: facts.diskStallMs }))
    return isExplainedByLag(diskPendingMs, facts.recentLagMs)
      ? disk(
          "member_slow",
          `this member is short of CPU, so a write has taken ${Math.round(diskPendingMs)} ms`,
        )
      : disk("disk_slow", `a write has been waiting for the disk for ${Math.round(diskPendingMs)} ms`);
  if (snapshotFailure?.kind === "shortage")
    return {
      name: "disk",
      ok: true,
      code: "out_of_resources",
      member: status.id,
      detail: shortage(snapshotFailure),
    };
  if (memberWithoutSpace === null) return passed("disk");
  // Only this member's disk is short: the others take registrations.
  const isAlone = memberWithoutSpace === status.id && status.leader !== status.id;
  return {
    name: "disk",
    ok: true,
    code: "disk_full",
    member: memberWithoutSpace,
    detail: `the disk of ${memberWithoutSpace} has too little free space, so ${isAlone ? `${status.id} refuses registrations` : "registrations are refused"}; free some space there`,
  };
}

function shortage({ message }: DiskFailure): string {
  return `the process is short of file descriptors or memory (${message}); writing continues by itself when it has them`;
}

/** How long before its end a certificate is reported: less for those with a short life, which are renewed later. */
const warnedMsMax = 30 * 86_400_000;
const warnedShareOfLife = 0.25;

export interface CertificateFacts {
  readonly file: string;
  /** Milliseconds since 1970. */
  readonly validFromMs: number;
  readonly expiresAtMs: number;
}

export function expiresSoon(
  { validFromMs, expiresAtMs }: Omit<CertificateFacts, "file">,
  nowMs: number,
): boolean {
  return nowMs >= expiresAtMs - Math.min(warnedMsMax, (expiresAtMs - validFromMs) * warnedShareOfLife);
}

/** One for each certificate that expires soon. The member is still ready. */
export function certificateChecks(
  id: string,
  certificates: readonly CertificateFacts[],
  nowMs: number,
): readonly ReadinessCheck[] {
  return certificates
    .filter((certificate) => expiresSoon(certificate, nowMs))
    .map(({ file, expiresAtMs }) => {
      const [day] = new Date(expiresAtMs).toISOString().split("T");
      const detail = `the certificate ${file} of ${id} ${expiresAtMs > nowMs ? "expires" : "expired"} on ${day}`;
      return { name: "certificate", ok: true, detail, code: "certificate_expires", member: id };
    });
}

export function previousCaCheck(id: string, file: string): ReadinessCheck {
  const detail = `the certificate ${file} of ${id} comes from the previous CA`;
  return { name: "certificate", ok: true, detail, code: "certificate_expires", member: id };
}

/** What a member with the new peer secret says about another one. */
export function previousSecretCheck(id: string): ReadinessCheck {
  const detail = `the member ${id} has not shown the new peer secret yet`;
  return { name: "peer_secret", ok: true, detail, code: "peer_secret_ends", member: id };
}

/** It fails while a member that has just started waits for a fleet to settle. */
export const clientsCheckName = "clients";

/** `reason`: sentences that name the file. */
export function startFailsCheck(id: string, reason: string): ReadinessCheck {
  const detail = `the next start of ${id} will fail. ${reason.replace(/\.$/, "")}`;
  return { name: "next_start", ok: true, detail, code: "start_fails", member: id };
}

/** `files`: paths within the data folder. `failure`: why the last repair failed. */
export function fileLostCheck(
  id: string,
  {
    files,
    isRepaired,
    failure,
  }: { readonly files: readonly string[]; readonly isRepaired: boolean; readonly failure: string | null },
): ReadinessCheck {
  const named = `${files.slice(0, 3).join(", ")}${files.length > 3 ? ` and ${files.length - 3} more` : ""}`;
  const outcome = isRepaired
    ? "It has written the contents anew, and has lost no data"
    : `A restart may lose its data, because ${failure === null ? "it is still writing the contents anew" : `it cannot write the contents anew: ${failure}`}`;
  const detail = `something has deleted ${named} from the data folder of ${id}. ${outcome}`;
  return { name: "files", ok: true, detail, code: "file_lost", member: id };
}

/** `listed`: the members in its `--members`. */
export function foundingCheck(id: string, listed: readonly string[]): ReadinessCheck {
  const detail = `the options of ${id} list only ${listed.join(" and ")} in --members, so with an empty data folder it could create a second cluster`;
  return { name: "founder", ok: true, detail, code: "would_found_cluster", member: id };
}
