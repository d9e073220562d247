/** The instances, members or machine that a name stands for. */

import { filterInSteps, type Steps } from "../../base/lib/steps.ts";
import type { TrafficSplit } from "../../base/lib/traffic-split.ts";
import { canonicalIp } from "../../base/net/ip-address.ts";
import type { Caller } from "../../serving/contract.ts";
import type { MemberFacts } from "../../serving/member.ts";
import { inTurns } from "../../serving/overload/long-work.ts";
import {
  effective,
  nodesPlace,
  statusOf,
  type Declaration,
  type Instance,
} from "../../state/registry/model.ts";
import { regionsOf } from "../common/regions.ts";
import { instancesNamed } from "../common/services.ts";
import { splitOf } from "../common/split-weights.ts";
import { portOf, serversOf } from "../consul/members/servers.ts";
import { mayLookUp } from "./beyond-rights.ts";
import { endsAName } from "./dotted-names.ts";
import { meaningOf, type Candidate, type Meaning } from "./names.ts";
import { hostOfRegisteredNode } from "./nodes.ts";

/** Who asks, and under which names. */
export interface Zone {
  readonly caller: Caller;
  readonly domains: readonly string[];
  readonly datacenter: string;
}

/** The facts about an instance or a member that go into records. */
export type Target = Pick<Declaration, "host" | "port" | "weight">;

export type Found =
  | { readonly kind: "instances"; readonly instances: readonly Instance[]; readonly split: TrafficSplit }
  | { readonly kind: "members"; readonly members: readonly Target[] }
  | { readonly kind: "machine"; readonly host: string }
  /** A stem has no records, but names below it may have. Resolvers do not ask below an unknown name (RFC 8020). */
  | { readonly kind: "domain" | "stem" | "unknown" };

type ServiceMeaning = Extract<Meaning, { kind: "service" }>;

export async function lookUp(name: string, domain: string, zone: Zone): Promise<Found> {
  const { caller, datacenter } = zone;
  const local = meaningOf(name, domain, datacenter);
  const meaning = local.kind === "unknown" ? inOtherRegion(name, domain, caller) : local;
  if (meaning.kind === "address") return { kind: "machine", host: meaning.ip };
  if (meaning.kind === "node") return findNode(caller, meaning.name);
  return meaning.kind === "service" ? findService(caller, meaning) : meaning;
}

/** Another region is another data center: `web.service.west.consul`. Only its services are known here. */
function inOtherRegion(name: string, domain: string, caller: Caller): Meaning {
  const labels = name
    .slice(0, -domain.length - 1)
    .toLowerCase()
    .split(".");
  const region = labels.at(labels.at(-1) === "dc" ? -2 : -1) ?? "";
  const meaning = meaningOf(name, domain, region);
  const namespace = meaning.kind === "service" ? meaning.namespace.toLowerCase() : "default";
  const found = regionsOf(caller.core, namespace).find((one) => one.name === region);
  if (found === undefined || meaning.kind === "node") return { kind: "unknown" };
  return meaning.kind === "service" ? { ...meaning, namespace: found.namespace } : meaning;
}

/** Machines are named after their address, except for those that somebody else has registered. */
async function findNode({ core }: Caller, name: string): Promise<Found> {
  const host = (await hostOfRegisteredNode(core, name)) ?? canonicalIp(name);
  if (host !== null && fitsInDns(host)) return { kind: "machine", host };
  const isStem =
    /^\d{1,3}(?:\.\d{1,3}){0,2}$/.test(name) ||
    (await endsAName(core, nodesPlace.namespace, name, () => true));
  return { kind: isStem ? "stem" : "unknown" };
}

/** DNS does not distinguish cases, and resolvers may change them at random. */
async function findService(
  caller: Caller,
  { namespace: written, candidates }: ServiceMeaning,
): Promise<Found> {
  const namespace = caller.view.serviceCount(written) > 0 ? written : written.toLowerCase();
  const isShown = (service: string): boolean => mayLookUp(caller, namespace, service);
  const [{ service: whole, tag }] = candidates;
  // `_tcp.service` has the names of RFC 2782 below it.
  const isProtocol = tag === null && /(?:^|\.)_[^.]*$/.test(whole);
  // `v1.web` may be a service, or a tag of `web`. The query is refused only if the caller may read neither.
  const readable = candidates.filter(({ service }) => isShown(service));
  const asked = readable.length > 0 || isProtocol ? readable : candidates;
  const found = await inTurns(findInstances(caller, namespace, asked), caller);
  if (found.kind !== "unknown") return found;
  if (namespace === "default" && tag === null && whole.toLowerCase() === "consul")
    return { kind: "members", members: await consulServers(caller.member) };
  return isProtocol || (await endsAName(caller.core, namespace, whole, isShown)) ? { kind: "stem" } : found;
}

/** A service has the same array until it changes. So a query for a few of its instances does not visit all. */
const upIn = new WeakMap<readonly Instance[], readonly Instance[]>();

function isListed(instance: Instance): boolean {
  return statusOf(instance) === "up" && fitsInDns(instance.declared.host);
}

function* findInstances(caller: Caller, namespace: string, candidates: readonly Candidate[]): Steps<Found> {
  const registry = caller.view;
  let isStem = false;
  for (const { service, tag } of candidates) {
    const wanted = tag?.toLowerCase();
    const isWanted = (one: string): boolean => {
      isStem ||= one.toLowerCase().endsWith(`.${wanted}`);
      return one.toLowerCase() === wanted;
    };
    const named = instancesNamed(registry, namespace, service);
    const split = splitOf(registry, named);
    const up = upIn.get(named) ?? (yield* filterInSteps(named, isListed));
    upIn.set(named, up);
    const instances =
      wanted === undefined ? up : yield* filterInSteps(up, (one) => effective(one).tags.some(isWanted));
    if (instances.length > 0) return { kind: "instances", instances, split };
  }
  return { kind: isStem ? "stem" : "unknown" };
}

/** Consul lists its servers as a service. Here these are the members that are up. If none is known to be, it is this one. */
export async function consulServers(member: MemberFacts): Promise<readonly Target[]> {
  const all = await serversOf(member);
  const up = all.filter(({ health }) => health === "up");
  return (up.length > 0 ? up : all.filter(({ id }) => id === member.id)).map((server) => ({
    host: server.node,
    port: portOf(server),
    weight: 1,
  }));
}

/** One name that is too long would make the whole response unreadable (RFC 1035, 2.3.4). */
function fitsInDns(host: string): boolean {
  return host.length <= 63 || (host.length <= 253 && !/[^.]{64}/.test(host));
}
