/**
 * The addresses that probes may connect to. Users choose the targets of checks, so without this rule they could make a
 * member send requests to places that only members reach, such as the metadata service of a cloud.
 */

import ipaddr from "ipaddr.js";

type Address = ipaddr.IPv4 | ipaddr.IPv6;
type Network = [Address, number];

/** Link-local addresses, and the metadata services outside of them: that of AWS for IPv6, and that of Alibaba Cloud. */
const closedByDefault = ["169.254.0.0/16", "fe80::/10", "fd00:ec2::254/128", "100.100.100.200/32"].map(
  (cidr) => ipaddr.parseCIDR(cidr),
);

export class CheckNetworks {
  readonly #listed: readonly Network[];

  /** `cidrs`: such as `10.0.0.0/8`. None stands for all. Throws for an invalid one. */
  constructor(cidrs: readonly string[]) {
    this.#listed = cidrs.map((cidr) => ipaddr.parseCIDR(cidr));
  }

  /** A closed network is open only where a network within it is listed: `0.0.0.0/0` does not open it. */
  allows(ip: string): boolean {
    const address = destinationOf(ip);
    const closed = closedByDefault.find((network) => contains(network, address));
    if (closed === undefined && this.#listed.length === 0) return true;
    return this.#listed.some((network) => contains(network, address) && network[1] >= (closed?.[1] ?? 0));
  }
}

function contains(network: Network, address: Address): boolean {
  return network[0].kind() === address.kind() && address.match(network);
}

/** Where a connection to this address ends up. */
function destinationOf(ip: string): Address {
  const address = ipaddr.process(ip.replace(/%.*$/, ""));
  const range = address.range();
  if (range === "unspecified") return ipaddr.parse(address.kind() === "ipv4" ? "127.0.0.1" : "::1");
  // NAT64 passes it on to the IPv4 address in its last four bytes.
  const isTranslated = range === "rfc6052" || range === "rfc6145";
  return isTranslated ? ipaddr.fromByteArray(address.toByteArray().slice(-4)) : address;
}
