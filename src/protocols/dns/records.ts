/** The records that answer a question about a service, an address or the domain. */

import type { Answer, Question, SoaAnswer } from "dns-packet";
import { isIP, isIPv4 } from "node:net";
import type { Caller } from "../../serving/contract.ts";
import type { MemberFacts } from "../../serving/member.ts";
import { ordered } from "../../serving/reads/ordering.ts";
import { canonicalIp } from "../../base/net/ip-address.ts";
import { effective, statusOf, type Declaration, type Instance } from "../../state/registry/model.ts";
import { portOf, serversOf } from "../consul/members/servers.ts";
import { regionsOf } from "../common/regions.ts";
import { instancesNamed } from "../common/services.ts";
import { filterInSteps, finish, type Steps } from "../../base/lib/steps.ts";
import { inTurns } from "../../serving/overload/long-work.ts";
import { AliasAddresses } from "./alias-addresses.ts";
import { isNodeUp, mayLookUp } from "./beyond-rights.ts";
import { domainOf, labelOfIp, meaningOf, type Meaning } from "./names.ts";
import { hostOfRegisteredNode } from "./nodes.ts";
import { scaleFor, type Scale } from "../../base/lib/split-scale.ts";
import { splitOf, weightedIfUp } from "../common/split-weights.ts";
import { versionOf } from "../../state/registry/labels.ts";
import type { TrafficSplit } from "../../base/lib/traffic-split.ts";

/**
 * How long resolvers may keep an answer, seconds, even a negative one. Short, because nothing notifies them that an
 * instance is gone.
 */
const ttl = 1;

export interface Records {
  /** Whether there is such a name. It may have no records of the type that was asked for. */
  readonly isKnown: boolean;
  readonly answers: readonly Answer[];
  /** The addresses of the targets in `answers`. */
  readonly additionals: readonly Answer[];
}

interface RecordQuery {
  readonly question: Question;
  readonly domain: string;
  readonly datacenter: string;
  readonly caller: Caller;
  /** In one answer. A larger service has others in each, so that every question costs the same. */
  readonly instancesMax: number;
}

const hostTypes: ReadonlySet<string> = new Set(["A", "AAAA", "CNAME"]);

/** Follows a CNAME to its addresses. `hopsLeft` ends a loop of names in our own domain. */
export async function recordsFor(query: RecordQuery, hopsLeft = 3): Promise<Records> {
  const { question, domain, caller } = query;
  const records = await ownRecords(query);
  const [alias] = records.answers;
  if (alias?.type !== "CNAME" || question.type === "CNAME" || hopsLeft === 0) return records;
  const name = alias.data.replace(/\.$/, "");
  if (domainOf(name, [domain]) !== null) {
    const { answers } = await recordsFor({ ...query, question: { ...question, name } }, hopsLeft - 1);
    return known([alias, ...answers]);
  }
  const addresses = await caller.core.shared(AliasAddresses).of(alias.data);
  const found = addresses.flatMap((address) => addressRecords(name, address));
  return known([alias, ...found.filter(({ type }) => type === question.type)]);
}

async function ownRecords(query: RecordQuery): Promise<Records> {
  const { question, domain, datacenter, caller, instancesMax } = query;
  const {
    member,
    core: { random },
  } = caller;
  const { name, type } = question;
  const local = meaningOf(name, domain, datacenter);
  const meaning = local.kind === "unknown" ? inOtherRegion(query) : local;
  switch (meaning.kind) {
    case "unknown":
      return unknownName;
    case "stem":
      return known([]);
    case "domain":
      if (type === "NS") return nameServers(domain, await consulServers(member));
      return known(type === "SOA" ? [startOfAuthority(domain)] : []);
    case "address":
      return known(addressRecords(name, meaning.ip).filter((record) => record.type === type));
    case "node": {
      const host = await hostOfNode(caller, meaning.name);
      if (host === null) return unknownName;
      return known(hostTypes.has(type) ? hostRecords(question, [{ host, port: 0, weight: 1 }]) : []);
    }
    case "service": {
      const { found, split } = await inTurns(findInstances(caller, meaning), caller);
      if (found.length === 0 && !isOfServers(meaning)) return unknownName;
      const some = part(found, instancesMax, random);
      const order = { order: "weighted", random, nearZone: "", turn: () => 0 } as const;
      const chosen = finish(ordered(some, order)).map(effective);
      const declared = found.length === 0 ? await consulServers(member) : chosen;
      if (hostTypes.has(type)) return known(hostRecords(question, declared));
      // One type is enough for ANY (RFC 8482, 4.1).
      if (!["SRV", "ANY"].includes(type)) return known([]);
      if (split.length === 0) return serviceRecords(name, domain, declared);
      const scale = await inTurns(scaleFor(split, found.values().map(weightedIfUp)), caller);
      return serviceRecords(name, domain, scaledTargets(chosen, scale));
    }
  }
}

/** Another region is another data center: `web.service.west.consul`. Only its services are known here. */
function inOtherRegion({ question: { name }, domain, caller }: RecordQuery): Meaning {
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

/** For answers without records: how long resolvers may remember that (RFC 2308). */
export function startOfAuthority(domain: string): SoaAnswer {
  const data = {
    mname: `ns.${domain}`,
    rname: `postmaster.${domain}`,
    serial: 1,
    refresh: 3_600,
    retry: 600,
    expire: 86_400,
    minimum: ttl,
  };
  return { type: "SOA", name: domain, ttl, data };
}

const unknownName: Records = { isKnown: false, answers: [], additionals: [] };

function known(answers: readonly Answer[]): Records {
  return { isKnown: true, answers, additionals: [] };
}

/** The facts about an instance that go into records. */
type Target = Pick<Declaration, "host" | "port" | "weight">;

/** HAProxy divides the weight of a record by 256 and rounds up, so the weights are multiples of 256 if they fit. */
function scaledTargets(instances: readonly Declaration[], scale: Scale): readonly Target[] {
  const weights = instances.map((one) => scale({ version: versionOf(one), weight: one.weight }));
  const factor = Math.min(256, Math.floor(65_535 / Math.max(...weights)));
  return instances.map(({ host, port }, i) => ({ host, port, weight: weights[i]! * factor }));
}

/** Consul lists its servers as a service. Here these are the members that are up. If none is known to be, it is this one. */
async function consulServers(member: MemberFacts): Promise<readonly Target[]> {
  const all = await serversOf(member);
  const up = all.filter(({ health }) => health === "up");
  return (up.length > 0 ? up : all.filter(({ id }) => id === member.id)).map((server) => ({
    host: server.node,
    port: portOf(server),
    weight: 1,
  }));
}

function isOfServers({ namespace, candidates }: Extract<Meaning, { kind: "service" }>): boolean {
  const isMeant = candidates.some(({ service, tag }) => service.toLowerCase() === "consul" && tag === null);
  return namespace === "default" && isMeant;
}

/** Machines are named after their address, except for those that somebody else has registered. */
async function hostOfNode({ core }: Caller, name: string): Promise<string | null> {
  const host = (await hostOfRegisteredNode(core, name)) ?? canonicalIp(name);
  return host !== null && fitsInDns(host) ? host : null;
}

/** DNS does not distinguish cases, and resolvers may change them at random. */
function* findInstances(
  caller: Caller,
  meaning: Extract<Meaning, { kind: "service" }>,
): Steps<{ readonly found: readonly Instance[]; readonly split: TrafficSplit }> {
  const registry = caller.view;
  const { namespace: written, candidates } = meaning;
  const namespace = registry.serviceCount(written) > 0 ? written : written.toLowerCase();
  // `v1.web` may be a service, or a tag of `web`. The query is refused only if the caller may read neither.
  const readable = candidates.filter(({ service }) => mayLookUp(caller, namespace, service));
  for (const { service, tag } of readable.length > 0 ? readable : candidates) {
    const wanted = tag?.toLowerCase();
    const hasTag = (instance: Instance): boolean =>
      effective(instance).tags.some((one) => one.toLowerCase() === wanted);
    const named = instancesNamed(registry, namespace, service);
    const split = splitOf(registry, named);
    const found = yield* filterInSteps(
      named,
      (instance) =>
        statusOf(instance) === "up" &&
        (wanted === undefined || hasTag(instance)) &&
        fitsInDns(instance.declared.host) &&
        isNodeUp(caller, instance),
    );
    if (found.length > 0) return { found, split };
  }
  return { found: [], split: [] };
}

/** One name that is too long would make the whole response unreadable (RFC 1035, 2.3.4). */
function fitsInDns(host: string): boolean {
  return host.length <= 63 || (host.length <= 253 && !/[^.]{64}/.test(host));
}

/** `max` of them, from a random place on. */
function part(instances: readonly Instance[], max: number, random: () => number): readonly Instance[] {
  if (instances.length <= max) return instances;
  const start = Math.floor(random() * instances.length);
  return [...instances.slice(start), ...instances.slice(0, start)].slice(0, max);
}

/** Addresses. If all instances have names instead, a CNAME for one of these. */
function hostRecords({ name, type }: Question, declared: readonly Target[]): readonly Answer[] {
  const hosts = [...new Set(declared.map(({ host }) => host))];
  const records = hosts
    .flatMap((host) => addressRecords(name, host))
    .filter((record) => record.type === type);
  const [alias] = hosts;
  if (records.length > 0 || alias === undefined || hosts.some((host) => isIP(host) !== 0)) return records;
  return [{ type: "CNAME", name, ttl, data: alias }];
}

function serviceRecords(name: string, domain: string, declared: readonly Target[]): Records {
  const answers = declared.map(({ host, port, weight }): Answer => {
    const target = targetOf(host, domain);
    return { type: "SRV", name, ttl, data: { priority: 1, weight, port, target } };
  });
  return { isKnown: true, answers, additionals: addressesOf(declared, domain) };
}

function nameServers(domain: string, servers: readonly Target[]): Records {
  const targets = [...new Set(servers.map(({ host }) => targetOf(host, domain)))];
  const answers = targets.map((data): Answer => ({ type: "NS", name: domain, ttl, data }));
  return { isKnown: true, answers, additionals: addressesOf(servers, domain) };
}

function addressesOf(targets: readonly Target[], domain: string): readonly Answer[] {
  const hosts = [...new Set(targets.map(({ host }) => host))];
  return hosts.flatMap((host) => addressRecords(targetOf(host, domain), host));
}

/** The target of a SRV or NS record must be a name, so an address gets one. */
function targetOf(host: string, domain: string): string {
  const label = labelOfIp(host);
  return label === null ? host : `${label}.addr.${domain}`;
}

/** One record, or none if the host is a name. */
function addressRecords(name: string, host: string): readonly Answer[] {
  const ip = canonicalIp(host);
  return ip === null ? [] : [{ type: isIPv4(ip) ? "A" : "AAAA", name, ttl, data: ip }];
}
