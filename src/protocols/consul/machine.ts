/**
 * Consul has an agent on every machine, and a node is a machine with an agent. Here the address that a request comes
 * from stands for both. All clients behind one NAT or untrusted proxy count as one machine.
 */

import { hostOfUrl } from "../../base/lib/host-and-port.ts";
import { memoize } from "../../base/text/memoize.ts";
import { isLoopback } from "../../base/net/ip-address.ts";
import type { Caller } from "../../serving/contract.ts";

const isLocal = memoize(isLoopback);
const hostOf = memoize((url) => hostOfUrl(url));

/** The name of the caller's node: an address that all members can reach. */
export function machineOf({ request: { address }, member }: Caller): string {
  return isLocal(address) ? hostOf(member.clientUrl) : address;
}

/** In the address of a check, `localhost` and a missing host mean the machine that registers the check. */
export function seenFrom(host: string, machine: string): string {
  if (["", "0.0.0.0", "::"].includes(host)) return machine;
  return isLocal(host) && !isLocal(machine) ? machine : host;
}

/** Node names ignore case. */
export function isSameName(left: string, right: string): boolean {
  return left.toLowerCase() === right.toLowerCase();
}
