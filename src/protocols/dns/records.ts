/**
 * The records that answer a question. If they do not all fit, each has the same chance, whatever its weight. The weights
 * decide only the order of those that are chosen.
 */

import type { Answer, SoaAnswer } from "dns-packet";
import { isIP } from "node:net";
import { RollcallError } from "../../base/lib/errors.ts";
import { shuffled } from "../../base/lib/shuffled.ts";
import { scaleFor } from "../../base/lib/split-scale.ts";
import { finish } from "../../base/lib/steps.ts";
import { answersMax, fitting, type Query, type Records } from "../../base/net/dns-message.ts";
import { canonicalIp } from "../../base/net/ip-address.ts";
import { inTurns } from "../../serving/overload/long-work.ts";
import { weighted } from "../../serving/reads/ordering.ts";
import { versionOf } from "../../state/registry/labels.ts";
import { effective, type Instance } from "../../state/registry/model.ts";
import { weightedIfUp, withoutVersionsAtZero } from "../common/split-weights.ts";
import { AliasAddresses } from "./alias-addresses.ts";
import { domainOf, labelOfIp } from "./names.ts";
import { consulServers, lookUp, type Found, type Target, type Zone } from "./targets.ts";

/**
 * How long resolvers may keep an answer, seconds, even a negative one. Short, because nothing notifies them that an
 * instance is gone.
 */
const ttl = 1;

/** Null if there is no such name. A name that exists may have no records of the type that was asked for. */
export async function recordsFor(query: Query, domain: string, zone: Zone): Promise<Records | null> {
  const { name, type } = query.question;
  const found = await lookUp(name, domain, zone);
  if (found.kind === "unknown") return null;
  if (["A", "AAAA", "CNAME"].includes(type))
    return addressRecords(query, await callableIn(found, zone), zone);
  // One type is enough for ANY (RFC 8482, 4.1).
  if (["SRV", "ANY"].includes(type))
    return serviceRecords(query, domain, await endpointsIn(found, zone), zone);
  if (found.kind !== "domain") return {};
  if (type === "NS") return nameServers(query, domain, zone);
  return type === "SOA" ? { answers: [startOfAuthority(domain)] } : {};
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

/**
 * For A and AAAA records. The split counts before the address family: a client asks for both, and would send all its
 * calls to a version at 0% if only that had IPv6.
 */
async function callableIn(found: Found, { caller }: Zone): Promise<Hosts> {
  if (found.kind === "machine") return hostsOf([{ host: found.host, weight: 1 }]);
  if (found.kind === "members") return hostsOf(found.members);
  if (found.kind !== "instances") return hostsOf([]);
  const called = await inTurns(withoutVersionsAtZero(found.split, found.instances), caller);
  return hostsIn.getOrInsertComputed(called, () => hostsOf(called.map(effective)));
}

/** The weight of each host, with all its instances. */
type Hosts = Readonly<Record<"A" | "AAAA" | "names", Map<string, number>>>;

/** Most queries get the same array of instances as the one before. */
const hostsIn = new WeakMap<readonly Instance[], Hosts>();

function hostsOf(targets: readonly Omit<Target, "port">[]): Hosts {
  const hosts: Hosts = { A: new Map(), AAAA: new Map(), names: new Map() };
  for (const { host, weight } of targets) {
    const family = isIP(host);
    if (family === 6) addWeight(hosts.AAAA, canonicalIp(host)!, weight);
    else addWeight(family === 4 ? hosts.A : hosts.names, host, weight);
  }
  return hosts;
}

function addWeight(weights: Map<string, number>, host: string, weight: number): void {
  weights.set(host, (weights.get(host) ?? 0) + weight);
}

/** For SRV records, in a random order. */
async function endpointsIn(found: Found, { caller }: Zone): Promise<Iterable<Target>> {
  if (found.kind === "members") return found.members;
  if (found.kind !== "instances") return [];
  const called = await inTurns(withoutVersionsAtZero(found.split, found.instances), caller);
  const some = shuffled(called, caller.core.random).map(effective);
  if (found.split.length === 0) return some;
  const scale = await inTurns(scaleFor(found.split, called.values().map(weightedIfUp)), caller);
  const scaled = [...some.take(answersMax)].map((one) => ({
    host: one.host,
    port: one.port,
    weight: scale({ version: versionOf(one), weight: one.weight }),
  }));
  // HAProxy divides the weight of a record by 256 and rounds up, so the weights are multiples of 256 if they fit.
  const factor = Math.min(256, Math.floor(65_535 / Math.max(...scaled.map(({ weight }) => weight))));
  return scaled.map((one) => ({ ...one, weight: one.weight * factor }));
}

/** Host names give their addresses under the name that was asked for: a CNAME would hide its SRV records in a cache. */
async function addressRecords(query: Query, hosts: Hosts, zone: Zone): Promise<Records> {
  const { name, type } = query.question;
  const { random } = zone.caller.core;
  const looked = await addressesByName(shuffled(hosts.names.keys(), random).take(answersMax), zone);
  const given = type === "A" || type === "AAAA" ? hosts[type] : new Map<string, number>();
  const weights = looked.size === 0 ? given : new Map(given);
  for (const [host, addresses] of looked)
    for (const address of addresses)
      if (typeOf(address) === type) addWeight(weights, address, hosts.names.get(host)!);
  const offers = shuffled(weights.keys(), random).map((ip) => ({
    answer: addressRecord(name, ip),
    weight: weights.get(ip)!,
  }));
  const { taken, isTruncated } = fitting(query, offers);
  const [alias] = looked.keys();
  const hasAddress = hosts.A.size + hosts.AAAA.size > 0 || looked.values().some(({ length }) => length > 0);
  if (hasAddress || alias === undefined) return { answers: byWeight(taken, random), isTruncated };
  // The client's resolver may know the name. With this TTL, no cache keeps the record.
  const cname = fitting(query, [{ answer: { type: "CNAME", name, ttl: 0, data: alias } as const }]);
  return { answers: cname.taken.map(({ answer }) => answer), isTruncated: cname.isTruncated };
}

async function serviceRecords(
  query: Query,
  domain: string,
  targets: Iterable<Target>,
  zone: Zone,
): Promise<Records> {
  const { name } = query.question;
  const offers = Iterator.from(targets).map(({ host, port, weight }) => {
    const data = { priority: 1, weight, port, target: nameOf(host, domain) };
    return { host, weight, answer: { type: "SRV", name, ttl, data } as const };
  });
  const { taken, isTruncated } = fitting(query, offers);
  const additionals = await addressesBeside(taken, domain, zone);
  return { answers: byWeight(taken, zone.caller.core.random), isTruncated, additionals };
}

async function nameServers(query: Query, domain: string, zone: Zone): Promise<Records> {
  const hosts = new Set((await consulServers(zone.caller.member)).map(({ host }) => host));
  const offers = hosts.values().map((host) => ({
    host,
    answer: { type: "NS", name: domain, ttl, data: nameOf(host, domain) } as const,
  }));
  const { taken, isTruncated } = fitting(query, offers);
  const additionals = await addressesBeside(taken, domain, zone);
  return { answers: taken.map(({ answer }) => answer), isTruncated, additionals };
}

function byWeight(offers: readonly { answer: Answer; weight: number }[], random: () => number): Answer[] {
  return finish(weighted(offers, ({ weight }) => weight, random)).map(({ answer }) => answer);
}

/** HAProxy asks only us for the address of a target, and we refuse names in other domains. */
async function addressesBeside(
  targets: readonly Pick<Target, "host">[],
  domain: string,
  zone: Zone,
): Promise<Iterable<readonly Answer[]>> {
  const hosts = [...new Set(targets.map(({ host }) => host))];
  const hostNames = hosts.filter((host) => isIP(host) === 0);
  const looked = await addressesByName(hostNames, zone);
  // The names come first, because the others can be asked for if they do not fit.
  return [...hostNames, ...hosts.filter((host) => !looked.has(host))]
    .values()
    .map((host) =>
      (looked.get(host) ?? [host]).map((address) =>
        addressRecord(nameOf(host, domain), canonicalIp(address)!),
      ),
    );
}

async function addressesByName(hosts: Iterable<string>, zone: Zone): Promise<Map<string, readonly string[]>> {
  return new Map(
    await Promise.all([...hosts].map(async (host) => [host, await addressesOf(host, zone)] as const)),
  );
}

/** A name in our own domains needs no resolver. `hopsLeft` ends a loop of them, and each hop follows one name. */
async function addressesOf(host: string, zone: Zone, hopsLeft = 3): Promise<readonly string[]> {
  const name = host.replace(/\.$/, "");
  const domain = domainOf(name, zone.domains);
  if (domain === null) return zone.caller.core.shared(AliasAddresses).of(host);
  if (hopsLeft === 0) return [];
  const found = await lookUp(name, domain, zone).catch((error: unknown): Found => {
    if (error instanceof RollcallError && error.code === "forbidden") return { kind: "unknown" };
    throw error;
  });
  const hosts = await callableIn(found, zone);
  const addresses = [...hosts.A.keys(), ...hosts.AAAA.keys()];
  const [next] = shuffled(hosts.names.keys(), zone.caller.core.random);
  return addresses.length > 0 || next === undefined ? addresses : addressesOf(next, zone, hopsLeft - 1);
}

/** The target of a SRV or NS record must be a name, so an address gets one. */
function nameOf(host: string, domain: string): string {
  const label = labelOfIp(host);
  return label === null ? host : `${label}.addr.${domain}`;
}

function typeOf(address: string): "A" | "AAAA" {
  return address.includes(":") ? "AAAA" : "A";
}

function addressRecord(name: string, ip: string): Answer {
  return { type: typeOf(ip), name, ttl, data: ip };
}
