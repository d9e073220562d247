/** Held instances in words, for the command line and the console. `nowMs` is milliseconds since 1970. */

import { heldCauses, type HeldCause } from "../../base/lib/hold-causes.ts";
import { timeInWords } from "../../base/lib/in-words.ts";
import { hostAndPort } from "../../base/lib/host-and-port.ts";
import type { HeldJson, HistoryEventJson } from "../types.ts";

const reasons: Readonly<Record<HeldCause, string>> = {
  outage: "the cluster was down or had no leader",
  slow: "the members were too slow for renewals",
  member: "could not take renewals",
  silence: "many providers stopped renewing together",
  connections: "many connections of providers broke together",
  probes: "many health checks got no response",
  protection: "too many instances of the service fell silent at once (mass-expiry protection)",
};

/** Continues "because". */
export function causesInWords(
  holds: readonly { readonly cause: HeldCause; readonly member?: string | null | undefined }[],
): string {
  return holds
    .map(({ cause, member }) =>
      cause === "member" ? `${member ?? "a member"} ${reasons.member}` : reasons[cause],
    )
    .join(", and ");
}

interface Times<Time> {
  readonly lastHeardAt: Time;
  readonly leavesAt: Time;
}

/** Sums up the held instances of a service; undefined for none. Times in RFC 3339 sort like numbers. */
export function heldAmong<Time extends number | string>(
  marks: readonly (Times<Time> & { readonly cause: HeldCause })[],
): (Times<Time> & { readonly instances: number; readonly causes: readonly HeldCause[] }) | undefined {
  if (marks.length === 0) return undefined;
  const latest = (field: keyof Times<Time>): Time =>
    marks.reduce((left, right) => (right[field] > left[field] ? right : left))[field];
  return {
    instances: marks.length,
    causes: heldCauses.filter((cause) => marks.some((mark) => mark.cause === cause)),
    lastHeardAt: latest("lastHeardAt"),
    leavesAt: latest("leavesAt"),
  };
}

/** As in "leaves in 48s". */
export function leavesInWords({ leavesAt }: Times<string>, nowMs: number): string {
  const leftMs = Date.parse(leavesAt) - nowMs;
  return leftMs < 1_000 ? "leaves now" : `leaves in ${timeInWords(leftMs)}`;
}

export function heardInWords({ lastHeardAt }: Times<string>, nowMs: number): string {
  return `last heard ${timeInWords(Math.max(0, nowMs - Date.parse(lastHeardAt)))} ago`;
}

/** As in "held (silence): last heard 12s ago, leaves in 48s". */
export function heldInWords(held: HeldJson, nowMs: number): string {
  const { cause, member, withNode } = held;
  const why = member === undefined ? cause : `${cause} ${member}`;
  return `held${withNode ? " with its node" : ""} (${why}): ${heardInWords(held, nowMs)}, ${leavesInWords(held, nowMs)}`;
}

/** The reason of an event. For an instance that became suspect, it also says when the instance was last heard. */
export function reasonInWords({ type, at, reason, lastRenewal }: HistoryEventJson): string | undefined {
  if (type !== "suspect" || reason === undefined || lastRenewal === undefined) return reason;
  return `${reason}; last heard ${timeInWords(Math.max(0, Date.parse(at) - Date.parse(lastRenewal)))} earlier`;
}

/** Only the host for an instance without a port, such as the leader of an election. */
export function addressInEvent({ host, port }: HistoryEventJson): string | undefined {
  return host === undefined || !port ? host : hostAndPort({ host, port });
}

/** Such as `at 10.0.0.7:8080 with version v2`. */
export function placeInWords(event: HistoryEventJson): string | undefined {
  const address = addressInEvent(event);
  const version = event.version === undefined ? "" : ` with version ${event.version}`;
  return address === undefined ? undefined : `at ${address}${version}`;
}
