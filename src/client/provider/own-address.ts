/**
 * The address that an instance declares when its process names none: the one from which this machine reaches
 * the registry, because others will most likely reach it there too.
 */

import { createSocket } from "node:dgram";
import { isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import { hostOfUrl } from "../../base/lib/host-and-port.ts";

/** Addresses reserved for documentation (RFC 5737, RFC 3849). Their route is the default route. */
const elsewhere = ["192.0.2.1", "2001:db8::1"];
const loopbackOrLinkLocal = /^(?:127\.|169\.254\.|::1$|fe80:|0\.0\.0\.0$|::$)/i;
/** Interfaces of containers and virtual machines. Their addresses cannot be reached from outside this machine. */
const bridges = /^(?:docker|br-|veth|virbr|vmnet|vboxnet|cni|lxc|podman)/;

/** @param servers URLs of the registry's members. Falls back to 127.0.0.1 on a machine without a network. */
export async function ownAddress(servers: readonly string[]): Promise<string> {
  const members = servers.map((url) => hostOfUrl(url));
  for (const host of [...members, ...elsewhere]) {
    const address = await sourceAddressTo(host);
    if (address !== undefined && !loopbackOrLinkLocal.test(address)) return address;
  }
  return interfaceAddress(networkInterfaces()) ?? "127.0.0.1";
}

/**
 * The sender address that the kernel would put on a packet to that host. Nothing is sent: connecting a UDP socket
 * only looks up the route.
 */
function sourceAddressTo(host: string): Promise<string | undefined> {
  return new Promise((resolve) => {
    const socket = createSocket(isIPv6(host) ? "udp6" : "udp4");
    const finish = (address?: string): void => {
      socket.close();
      resolve(address);
    };
    socket.once("error", () => finish());
    socket.once("connect", () => finish(socket.address().address));
    socket.connect(9, host);
  });
}

/** For a machine that has an address but no default route. IPv4 first. */
export function interfaceAddress(interfaces: ReturnType<typeof networkInterfaces>): string | undefined {
  const found = Object.entries(interfaces)
    .flatMap(([name, list = []]) => list.map(({ address, family }) => ({ name, address, family })))
    .filter(({ address }) => !loopbackOrLinkLocal.test(address))
    .toSorted((a, b) => rank(a) - rank(b));
  return found[0]?.address;
}

function rank({ name, family }: { readonly name: string; readonly family: string }): number {
  return (bridges.test(name) ? 2 : 0) + (family === "IPv4" ? 0 : 1);
}

/**
 * `HOST:PORT` as an id. Names allow no brackets and no percent sign, which addresses of IPv6 may have, and begin with a letter or
 * digit.
 */
export function defaultId(host: string, port: number): string {
  return `${host}:${port}`.replaceAll(/[^A-Za-z0-9._:@-]/g, "-").replace(/^[^A-Za-z0-9]+/, "");
}
