/** Says that expiry is held, why, and until when. */

import { isOfNamespace, type HoldCause } from "../../base/lib/hold-causes.ts";
import { counted, timeInWords } from "../../base/lib/in-words.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import type { Cluster, Json, ServiceJson } from "../types.ts";
import { causesInWords } from "./held.ts";
import { flagFor, isCalled, problemsOfService, titleOf } from "./service.ts";
import { verdict, type Verdict } from "./verdict.ts";

type Holds = Json<"holds">;
type Hold = Holds["holds"][number];

/** Holds that are reported together: those of one namespace, or with `null` those of the whole cluster. */
interface Group {
  readonly namespace: string | null;
  readonly holds: readonly Hold[];
}

/** The cluster comes first. The holds of a namespace that the token may not see are in no group. */
export function groupsOf(holds: readonly Hold[]): readonly Group[] {
  const parts = holds.flatMap((hold): { readonly namespace: string | null; readonly hold: Hold }[] =>
    isOfNamespace(hold.cause) && hold.namespaces !== undefined
      ? hold.namespaces.map(({ name, ...own }) => ({
          namespace: name,
          hold: { cause: hold.cause, member: null, ...own, endsInMsMax: own.endsInMs },
        }))
      : [{ namespace: null, hold }],
  );
  return Array.from(
    Map.groupBy(parts, ({ namespace }) => namespace),
    ([namespace, same]) => ({ namespace, holds: same.map(({ hold }) => hold) }),
  );
}

/** Several holds as one. There must be at least one. */
export function totalOf(holds: readonly Omit<Hold, "cause" | "member">[]) {
  return {
    instances: holds.reduce((sum, { instances }) => sum + instances, 0),
    ageMs: Math.max(...holds.map(({ ageMs }) => ageMs)),
    endsInMs: Math.max(...holds.map(({ endsInMs }) => endsInMs)),
    endsInMsMax: Math.max(...holds.map(({ endsInMsMax }) => endsInMsMax)),
  };
}

/** One line for the cluster, and one for each namespace. */
export function holdsInWords({ mode, holds }: Holds): string {
  if (mode === "unavailable") return "Expiry cannot be held until every member has been connected once.";
  if (mode === "off")
    return "Holds are off: trouble of the cluster or the network can remove living providers.";
  if (holds.length === 0) return "Holds are on. Nothing is held now.";
  const groups = groupsOf(holds);
  const unseen = totalOf(holds).instances - totalOf(groups.flatMap((group) => group.holds)).instances;
  const lines = groups.map(groupInWords);
  if (unseen > 0)
    lines.push(`Expiry is held for ${counted(unseen, "instance")} in namespaces that the token may not see.`);
  return lines.join("\n");
}

function groupInWords({ namespace, holds }: Group): string {
  const { instances, ageMs, endsInMs, endsInMsMax } = totalOf(holds);
  const kept = instances === 0 ? "overdue leases of keys" : counted(instances, "overdue instance");
  const [age, end, latest] = [ageMs, endsInMs, endsInMsMax].map(timeInWords);
  if (namespace !== null)
    return `Expiry is held in the namespace ${namespace}, because ${causesInWords(holds)}. It keeps ${kept} for another ${end}. The last of them was heard ${age} ago.`;
  const names = new Set(holds.flatMap(({ namespaces = [] }) => namespaces.map(({ name }) => name)));
  const later = end === latest ? "" : `, or up to ${latest} if the trouble lasts`;
  const where = names.size === 0 ? "" : ` Affected namespaces: ${firstOf(names)}.`;
  return `Expiry is held, because ${causesInWords(holds)}. The trouble began ${age} ago. It keeps ${kept} for another ${end}${later}.${where}`;
}

const namedMax = 3;

function firstOf(names: ReadonlySet<string>): string {
  return [...names].slice(0, namedMax).join(", ") + (names.size > namedMax ? " and more" : "");
}

const adviceOn: Readonly<Record<HoldCause, string>> = {
  outage: "Wait: the providers get time to connect again.",
  slow: "Check the CPU and the disks of the members.",
  member: "Wait: its providers get time to move to another member.",
  silence: "If they still run, the fault may be in the network, in DNS or in a load balancer.",
  connections: "If they still run, the fault may be in the network or in a load balancer.",
  probes: "If they still run, the network or a firewall may block the members' probes.",
};

function adviceFor({ namespace, holds }: Group): string {
  const { cause } = holds[0]!;
  if (namespace !== null)
    return `If the providers were stopped or have died, wait, or release them: ${rollcall} holds release SERVICE${flagFor(namespace)}. ${adviceOn[cause]}`;
  return `${adviceOn[cause]} If you know that the silent providers are dead: ${rollcall} holds release SERVICE`;
}

/** Without a leader nothing expires, and what a member knows of holds is old. */
export function holdsOf(cluster: Cluster | null): readonly Hold[] {
  return cluster?.leader == null ? [] : (cluster.expiry?.holds ?? []);
}

/** The holds that keep instances of this namespace. */
export function holdsIn(cluster: Cluster | null, namespace: string): readonly Hold[] {
  return holdsOf(cluster).flatMap((hold) => {
    if (hold.namespaces === undefined) return hold;
    const own = hold.namespaces.find(({ name }) => name === namespace);
    return own === undefined ? [] : { ...hold, ...own };
  });
}

export function onHolds(cluster: Cluster): readonly Verdict[] {
  const { expiry } = cluster;
  if (expiry?.mode === "off")
    return [
      verdict("holds_off", {
        problem: holdsInWords(expiry),
        advice: `To turn them on: ${rollcall} holds on`,
      }),
    ];
  return groupsOf(holdsOf(cluster)).map((group) =>
    verdict("expiry_held", {
      ...(group.namespace !== null && { namespace: group.namespace }),
      problem: groupInWords(group),
      advice: adviceFor(group),
    }),
  );
}

/** Whether a service is protected only because of a hold, and not by its own mass-expiry protection. */
export function isOnlyHeld({ held }: Pick<ServiceJson, "held">): boolean {
  return held?.causes.includes("protection") === false;
}

/** The hold whose trouble may be the only cause of this problem of a service. */
export function holdBehind(
  { code }: Verdict,
  service: ServiceJson,
  cluster: Cluster | null,
  nowMs: number,
): Hold | undefined {
  const { namespace, held, lastInstance } = service;
  const holds = holdsIn(cluster, namespace);
  if (code === "service_protected") {
    if (held === undefined) return holds.find(({ namespaces }) => namespaces === undefined);
    // A hold counts the instances on Consul's nodes, and not the nodes.
    const candidates = isCalled(service) ? holds : holdsIn(cluster, "default");
    return isOnlyHeld(service) ? candidates.find(({ cause }) => held.causes.includes(cause)) : undefined;
  }
  if (!code.startsWith("service_")) return undefined;
  // One member's trouble, as in every rolling restart, explains no service's state.
  return holds.find(
    ({ cause, ageMs }) =>
      cause !== "member" &&
      (code !== "service_empty" || nowMs - Date.parse(lastInstance!.at) < ageMs + unseenMs),
  );
}

/** A client may give up its lease this long before the leader sees the trouble. */
const unseenMs = 30_000;

/** Adds the problems of services. A hold names the cause once, so those that may follow from it share one sentence. */
export function withServices(
  ofCluster: readonly Verdict[],
  cluster: Cluster,
  services: readonly ServiceJson[],
  nowMs: number,
): readonly Verdict[] {
  const own: Verdict[] = [];
  /** The titles of services, by the namespace of the hold's verdict. */
  const affected = new Map<string | undefined, Set<string>>();
  for (const service of services)
    for (const one of problemsOfService(service, nowMs)) {
      const hold = holdBehind(one, service, cluster, nowMs);
      if (hold === undefined) own.push(one);
      else if (isCalled(service) || one.code !== "service_protected") {
        const namespace =
          isOfNamespace(hold.cause) && hold.namespaces !== undefined ? service.namespace : undefined;
        const title = namespace === undefined ? titleOf(service) : service.name;
        affected.getOrInsertComputed(namespace, () => new Set()).add(title);
      }
    }
  const withAffected = (one: Verdict): Verdict => {
    const titles = affected.get(one.namespace);
    if (one.code !== "expiry_held" || titles === undefined) return one;
    const flag = one.namespace === undefined ? " -A" : flagFor(one.namespace);
    return verdict(one.code, {
      ...one,
      problem: `${one.problem} Instances are held, missing or failing in ${counted(titles.size, "service")}: ${firstOf(titles)}.`,
      advice: `${one.advice.replace(/\.?$/, ".")} To see the services: ${rollcall} services${flag}`,
    });
  };
  return [...ofCluster.map(withAffected), ...own];
}
