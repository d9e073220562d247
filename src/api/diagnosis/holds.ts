/** Says that expiry is held, why, and until when. */

import type { HoldCause } from "../../base/lib/hold-causes.ts";
import { counted, timeInWords } from "../../base/lib/in-words.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import type { Cluster, Json, ReadinessCheck, ServiceJson } from "../types.ts";
import { problemsOfService, titleOf } from "./service.ts";
import { verdict, type Verdict } from "./verdict.ts";

type Holds = Json<"holds">;
type Hold = Holds["holds"][number];

const reasons: Readonly<Record<HoldCause, string>> = {
  outage: "the cluster was down or had no leader",
  slow: "the members were too slow for renewals",
  member: "could not take renewals",
  silence: "most providers stopped renewing together",
  connections: "many connections of providers broke together",
  probes: "most health checks got no response",
};

/** Continues "because". */
export function causesInWords(holds: readonly Hold[]): string {
  return holds
    .map(({ cause, member }) => (cause === "member" ? `${member} ${reasons.member}` : reasons[cause]))
    .join(", and ");
}

/** Several holds as one. There must be at least one. */
export function totalOf(holds: readonly Hold[]): Omit<Hold, "cause" | "member"> {
  return {
    instances: holds.reduce((sum, { instances }) => sum + instances, 0),
    ageMs: Math.max(...holds.map(({ ageMs }) => ageMs)),
    endsInMs: Math.max(...holds.map(({ endsInMs }) => endsInMs)),
    endsInMsMax: Math.max(...holds.map(({ endsInMsMax }) => endsInMsMax)),
  };
}

export function holdsInWords({ mode, holds }: Holds): string {
  if (mode === "unavailable") return "Expiry cannot be held until every member runs this release.";
  if (mode === "off")
    return "Holds are off: trouble of the cluster or the network can remove living providers.";
  if (holds.length === 0) return "Holds are on. Nothing is held now.";
  const { instances, ageMs, endsInMs, endsInMsMax } = totalOf(holds);
  const kept = instances === 0 ? "overdue leases of keys" : counted(instances, "overdue instance");
  const [end, latest] = [timeInWords(endsInMs), timeInWords(endsInMsMax)];
  const later = end === latest ? "" : `, or up to ${latest} if the trouble lasts`;
  return `Expiry is held, because ${causesInWords(holds)}. The trouble began ${timeInWords(ageMs)} ago. It keeps ${kept} for another ${end}${later}.`;
}

const adviceOn: Readonly<Record<HoldCause, string>> = {
  outage: "Wait: the providers get time to connect again.",
  slow: "Check the CPU and the disks of the members.",
  member: "Wait: its providers get time to move to another member.",
  silence: "Check the network, DNS and load balancers between the providers and the members.",
  connections: "Check the load balancers and the network in front of the members.",
  probes: "Check the network and the firewalls from the members to the providers.",
};

/** Without a leader nothing expires, and what a member knows of holds is old. */
export function holdsOf(cluster: Cluster | null): readonly Hold[] {
  return cluster?.leader == null ? [] : (cluster.expiry?.holds ?? []);
}

export function onHolds(cluster: Cluster): readonly Verdict[] {
  const { expiry } = cluster;
  if (expiry === undefined) return [];
  const problem = holdsInWords(expiry);
  if (expiry.mode === "off")
    return [verdict("holds_off", { problem, advice: `To turn them on: ${rollcall} holds on` })];
  const [first] = holdsOf(cluster);
  if (first === undefined) return [];
  const advice = `${adviceOn[first.cause]} If you know that the silent providers are dead: ${rollcall} holds end`;
  return [verdict("expiry_held", { problem, advice })];
}

/** The command line of 1.0.0 knows no holds, and would say that all is well. It shows this check, and knows its code. */
export const heldCheck: ReadinessCheck = {
  name: "expiry",
  ok: true,
  code: "service_protected",
  detail: "expiry is held, because Rollcall could not hear some providers",
};

/** Whether a problem of a service may only be a consequence of the trouble that holds expiry. */
export function mayFollowFromHold(
  { code }: Verdict,
  { lastInstance }: Pick<ServiceJson, "lastInstance">,
  cluster: Cluster | null,
  nowMs: number,
): boolean {
  if (code === "service_protected" && holdsOf(cluster).length > 0) return true;
  // One member's trouble, as in every rolling restart, explains no service's state.
  const holds = holdsOf(cluster).filter(({ cause }) => cause !== "member");
  if (holds.length === 0 || !code.startsWith("service_")) return false;
  return code !== "service_empty" || nowMs - Date.parse(lastInstance!.at) < totalOf(holds).ageMs + unseenMs;
}

/** A client may give up its lease this long before the leader sees the trouble. */
const unseenMs = 30_000;
const namedServicesMax = 3;

/** Adds the problems of services. A hold names the cause once, so those that may follow from it share one sentence. */
export function withServices(
  ofCluster: readonly Verdict[],
  cluster: Cluster,
  services: readonly ServiceJson[],
  nowMs: number,
): readonly Verdict[] {
  const own: Verdict[] = [];
  const affected = new Set<string>();
  for (const service of services)
    for (const one of problemsOfService(service, nowMs))
      if (mayFollowFromHold(one, service, cluster, nowMs)) affected.add(titleOf(service));
      else own.push(one);
  const names =
    [...affected].slice(0, namedServicesMax).join(", ") +
    (affected.size > namedServicesMax ? " and more" : "");
  const withAffected = (one: Verdict): Verdict =>
    one.code !== "expiry_held" || affected.size === 0
      ? one
      : verdict(one.code, {
          problem: `${one.problem} Instances are missing, failing or suspect in ${counted(affected.size, "service")}: ${names}.`,
          advice: `To see the services: ${rollcall} services -A. ${one.advice}`,
        });
  return [...ofCluster.map(withAffected), ...own];
}
