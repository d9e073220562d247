/**
 * The records that answer a question. If they do not all fit, each has the same chance, whatever its weight. The weights
 * decide only the order of those that are chosen.
 */

import type { Answer, SoaAnswer } from "dns-packet";
import { isIP } from "node:net";
import { RollcallError } from "../../base/lib/errors.ts";
import { shuffled } from "../../base/lib/shuffled.ts";
import { scaleFor } from "../../base/lib/split-scale.ts";
import { answersMax, fitting, type Query, type Records } from "../../base/net/dns-message.ts";
import { canonicalIp } from "../../base/net/ip-address.ts";
import { inTurns } from "../../serving/overload/long-work.ts";
import { rankByWeight } from "../../serving/reads/ordering.ts";
import { versionOf } from "../../state/registry/labels.ts";
import { effective } from "../../state/registry/model.ts";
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
async function callableIn(found: Found, { caller }: Zone): Promise<readonly Omit<Target, "port">[]> {
  if (found.kind === "machine") return [{ host: found.host, weight: 1 }];
  if (found.kind === "members") return found.members;
  if (found.kind !== "instances") return [];
  return (await inTurns(withoutVersionsAtZero(found.split, found.instances), caller)).map(effective);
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
async function addressRecords(
  query: Query,
  targets: readonly Omit<Target, "port">[],
  zone: Zone,
): Promise<Records> {
  const { name, type } = query.question;
  const { random } = zone.caller.core;
  const hostNames = new Set(targets.map(({ host }) => host).filter((host) => isIP(host) === 0));
  const looked = await addressesByName(shuffled(hostNames, random).take(answersMax), zone);
  const offers = new Map<string, { readonly answer: Answer; weight: number }>();
  function* distinct() {
    for (const { host, weight } of shuffled(targets, random))
      for (const address of hostNames.has(host) ? (looked.get(host) ?? []) : [host]) {
        if (typeOf(address) !== type) continue;
        const ip = canonicalIp(address)!;
        const known = offers.get(ip);
        if (known === undefined) yield offers.getOrInsert(ip, { answer: addressRecord(name, ip), weight });
        else known.weight += weight;
      }
  }
  const { taken, isTruncated } = fitting(query, distinct());
  const [alias] = looked.keys();
  const hasAddress = targets.some(({ host }) => !hostNames.has(host) || looked.get(host)?.length);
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
  return offers
    .map(({ answer, weight }) => ({ answer, rank: rankByWeight(weight, random) }))
    .sort((left, right) => (left.rank < right.rank ? -1 : Number(left.rank > right.rank)))
    .map(({ answer }) => answer);
}

/** HAProxy asks only us for the address of a target, and we refuse names in other domains. */
async function addressesBeside(
  targets: readonly Pick<Target, "host">[],
  domain: string,
  zone: Zone,
): Promise<readonly (readonly Answer[])[]> {
  const hosts = [...new Set(targets.map(({ host }) => host))];
  const hostNames = hosts.filter((host) => isIP(host) === 0);
  const looked = await addressesByName(hostNames, zone);
  // The names come first, because the others can be asked for if they do not fit.
  return [...hostNames, ...hosts.filter((host) => !looked.has(host))].map((host) =>
    (looked.get(host) ?? [host]).map((address) => addressRecord(nameOf(host, domain), canonicalIp(address)!)),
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
  const hosts = new Set((await callableIn(found, zone)).map((target) => target.host));
  const addresses = [...hosts].filter((one) => isIP(one) !== 0);
  const [next] = shuffled(hosts, zone.caller.core.random);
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
