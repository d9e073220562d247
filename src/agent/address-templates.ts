/** Two functions of Consul's address templates, with the choices of https://github.com/hashicorp/go-sockaddr. */

import { readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { Networks } from "../base/net/networks.ts";

export interface Interfaces {
  readonly all: ReturnType<typeof networkInterfaces>;
  /** The one with the default route. */
  readonly preferred: string | undefined;
}

const template = /\{\{-?\s*(?:GetPrivateIP|GetInterfaceIP\s+("[^"]*"|`[^`]*`))\s*-?\}\}/g;
const unforwardable = ["127.0.0.0/8", "169.254.0.0/16", "::1/128", "fe80::/10"];
const privateCidrs = [
  "10.0.0.0/8",
  "100.64.0.0/10",
  "172.16.0.0/12",
  "192.168.0.0/16",
  "198.18.0.0/15",
  "fc00::/7",
];

/** Other templates stay as they are. Throws if this machine has no such address. */
export function withAddresses(text: string, given?: Interfaces): string {
  return text.replaceAll(template, (whole, quoted: string | undefined) => {
    const { all, preferred } = given ?? { all: networkInterfaces(), preferred: defaultInterface() };
    const local = new Networks(unforwardable);
    // IPv4 first, and then the largest network.
    const usable = Object.entries(all)
      .flatMap(([name, addresses = []]) => addresses.map((one) => ({ ...one, name })))
      .filter(({ address }) => !local.has(address))
      .toSorted((a, b) => a.family.localeCompare(b.family) || prefixOf(a) - prefixOf(b));
    let found;
    if (quoted === undefined) {
      const privates = new Networks(privateCidrs);
      const candidates = usable.filter(({ address }) => privates.has(address));
      found = candidates.find(({ name }) => name === preferred) ?? candidates[0];
    } else {
      const pattern = new RegExp(
        quoted.startsWith("`") ? quoted.slice(1, -1) : (JSON.parse(quoted) as string),
      );
      found = usable.find(({ name }) => pattern.test(name));
    }
    if (found === undefined) throw new Error(`this machine has no address for ${whole}`);
    return found.address;
  });
}

function prefixOf({ cidr }: { readonly cidr: string | null }): number {
  return Number(cidr?.split("/")[1] ?? 128);
}

/** Only Linux says. It lists the routes with the lowest metric first. */
function defaultInterface(): string | undefined {
  try {
    return /^(\S+)\t0{8}\t(?:\S+\t){5}0{8}\t/m.exec(readFileSync("/proc/net/route", "utf8"))?.[1];
  } catch {
    return undefined;
  }
}
