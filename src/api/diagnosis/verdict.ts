/** A verdict: one thing that is wrong, in a sentence with values, and what to do next. */

import { manualAddress } from "../../base/lib/manual.ts";
import { printableLine } from "../../base/lib/printable.ts";

/**
 * critical: clients are affected, or will be after one more failure. warning: it can wait until the morning. info: it
 * is unusual, and may be intended.
 */
export const severities = ["critical", "warning", "info"] as const;
export type Severity = (typeof severities)[number];

/** Everything that can be wrong. Scripts, metrics and alert rules use these names, so they stay. */
export const codes = {
  // the cluster
  no_answer: "critical",
  no_leader: "critical",
  no_quorum: "critical",
  one_failure_left: "critical",
  state_differs: "critical",
  two_clusters: "critical",
  earlier_backups: "warning",
  expiry_held: "warning",
  holds_off: "info",
  serves_backup: "info",
  versions_differ: "info",
  clocks_differ: "warning",
  other_cluster: "warning",
  peer_tls_mismatch: "warning",
  peer_tls_incomplete: "info",
  peer_tls_ready: "info",
  keys_full: "critical",
  keys_low: "warning",
  // one member
  disk_full: "critical",
  disk_failed: "warning",
  disk_slow: "warning",
  memory_full: "critical",
  memory_low: "warning",
  out_of_resources: "warning",
  watches_low: "warning",
  member_down: "warning",
  member_silent: "warning",
  member_cut_off: "warning",
  member_not_ready: "warning",
  member_behind: "warning",
  member_slow: "warning",
  member_cloned: "critical",
  member_replaced: "warning",
  peer_unreachable: "warning",
  file_lost: "warning",
  start_fails: "warning",
  would_found_cluster: "warning",
  member_not_reached: "info",
  member_not_trusted: "warning",
  certificate_expires: "warning",
  peer_secret_ends: "warning",
  backup_overdue: "warning",
  // differences between members
  tokens_off: "critical",
  token_refused: "warning",
  token_files_differ: "warning",
  gateways_differ: "info",
  voters_share_host: "info",
  // a team
  quota_full: "warning",
  quota_low: "warning",
  token_expires: "warning",
  credential_ends: "warning",
  // a service
  service_empty: "critical",
  service_not_up: "critical",
  service_failing: "critical",
  service_degraded: "warning",
  service_protected: "warning",
  version_left_out: "warning",
  instance_overridden: "info",
  // agents
  agent_down: "warning",
  agent_refused: "warning",
  agent_token_refused: "warning",
  // a link
  link_stopped: "critical",
  link_stale: "warning",
  link_incomplete: "warning",
} as const satisfies Record<string, Severity>;
export type Code = keyof typeof codes;

export interface Verdict {
  readonly code: Code;
  readonly severity: Severity;
  /** One sentence. */
  readonly problem: string;
  /** What to do, with the next command. */
  readonly advice: string;
  /** The affected member and its state, if the problem is that of one member. */
  readonly member?: string;
  readonly state?: MemberState;
  /** The affected service, if it is that of one. */
  readonly namespace?: string;
  readonly service?: string;
}

export type MemberState =
  | "cut off"
  | "no answer"
  | "not reached"
  | "not trusted"
  | "token refused"
  | "down"
  | "not ready"
  | "behind"
  | "cloned"
  | "other cluster"
  | "slow";

export function verdict(code: Code, about: Omit<Verdict, "code" | "severity">): Verdict {
  // Both quote texts of clients, which must not add a line that looks like another finding.
  const [problem, advice] = [printableLine(about.problem), printableLine(about.advice)];
  return { code, severity: codes[code], ...about, problem, advice };
}

/** The section of the manual on this problem, as the fragment that follows a member's URL. */
export function helpAddress(code: Code): string {
  return manualAddress("troubleshooting", code);
}

/** The worst first; equal ones stay in their order. */
export function worstFirst(verdicts: readonly Verdict[]): readonly Verdict[] {
  const rank = ({ severity }: Verdict): number => severities.indexOf(severity);
  return verdicts.toSorted((left, right) => rank(left) - rank(right));
}

/** Whether somebody has to do something: a verdict that only informs does not count. */
export function needsAttention({ severity }: Pick<Verdict, "severity">): boolean {
  return severity !== "info";
}
