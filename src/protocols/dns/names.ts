/**
 * The names that can be looked up, as Consul has them: https://developer.hashicorp.com/consul/docs/discover/dns
 */

import { bytesOfIp, ipOfBytes } from "../../base/net/ip-address.ts";

/** A possible meaning of a name. If there are several, the first one with instances counts. */
export type Meaning =
  | { readonly kind: "service"; readonly namespace: string; readonly candidates: Candidates }
  | { readonly kind: "node"; readonly name: string }
  /** An IP address in hexadecimal, as SRV records name their targets. */
  | { readonly kind: "address"; readonly ip: string }
  /** A part of other names, with no records of its own. */
  | { readonly kind: "stem" }
  /** The domain itself. */
  | { readonly kind: "domain" }
  | { readonly kind: "unknown" };

export interface Candidate {
  readonly service: string;
  readonly tag: string | null;
}

/** The first has the whole name as the service. */
type Candidates = readonly [Candidate, ...Candidate[]];

/** What may follow: `.shop.ns` for the namespace shop, and the data center. */
const place = /^(.*?)(?:\.([^.]+)\.ns)?$/i;
const rfc2782Pattern = /^\._(.+)\._([^.]+)(?:\.service)?$/i;
const servicePattern = /^\.(.+)\.service$/i;
const nodePattern = /^\.(.+)\.node$/i;
const addressPattern = /^\.([0-9a-f]{8}|[0-9a-f]{32})\.addr$/i;
const stemPattern = /^(?:\._[^.]+)?(?:\.service|\.node|\.addr|\.ns|\.dc)?$/i;

/** The one of `domains` to which `name` belongs, or null. */
export function domainOf(name: string, domains: readonly string[]): string | null {
  return domains.find((domain) => `.${name}`.toLowerCase().endsWith(`.${domain}`)) ?? null;
}

export function meaningOf(name: string, domain: string, datacenter: string): Meaning {
  // Each label has its dot before it.
  const all = `.${name}`.slice(0, -domain.length - 1);
  if (all === "") return { kind: "domain" };
  const [, labels = "", namespace = "default"] = place.exec(withoutEnd(all, datacenter)) ?? [];
  const [, called, protocol = ""] = rfc2782Pattern.exec(labels) ?? [];
  if (called !== undefined) {
    const tag = protocol.toLowerCase() === "tcp" ? null : protocol;
    return { kind: "service", namespace, candidates: [{ service: called, tag }] };
  }
  const [, path] = servicePattern.exec(labels) ?? [];
  if (path !== undefined) return { kind: "service", namespace, candidates: candidatesFor(path) };
  const [, node] = nodePattern.exec(labels) ?? [];
  if (node !== undefined) return { kind: "node", name: node };
  const [, digits] = addressPattern.exec(labels) ?? [];
  if (digits !== undefined) return { kind: "address", ip: ipOfBytes(Buffer.from(digits, "hex")) };
  return { kind: stemPattern.test(labels) ? "stem" : "unknown" };
}

/** Without `.dc1` or `.dc1.dc`. */
function withoutEnd(labels: string, datacenter: string): string {
  const end = [`.${datacenter}`, `.${datacenter}.dc`].find((one) => labels.toLowerCase().endsWith(one));
  return end === undefined ? labels : labels.slice(0, -end.length);
}

/** `v1.2.api` may be a service, or `api` with the tag `v1.2`: names and tags may both have dots. */
function candidatesFor(path: string): Candidates {
  const dots = path.matchAll(/\./g);
  const tagged = dots.map(({ index }) => ({ service: path.slice(index + 1), tag: path.slice(0, index) }));
  return [{ service: path, tag: null }, ...tagged];
}

/** The label that stands for an IP address: `0a000005` for 10.0.0.5. Null for a host name. */
export function labelOfIp(host: string): string | null {
  return bytesOfIp(host)?.toString("hex") ?? null;
}
