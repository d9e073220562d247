/** A list of IP networks. */

import { BlockList, isIP, isIPv4 } from "node:net";

export const networkRule = "networks such as 10.0.0.0/8 or fd00::/8";

export function isNetwork(text: string): boolean {
  const [, ip = "", bits] = /^([\da-f.:]+)\/(\d{1,3})$/i.exec(text) ?? [];
  return isIP(ip) !== 0 && Number(bits) <= (isIP(ip) === 4 ? 32 : 128);
}

export class Networks {
  readonly #list = new BlockList();

  /** Each must pass `isNetwork`. */
  constructor(cidrs: readonly string[]) {
    for (const cidr of cidrs) {
      const [ip = "", bits] = cidr.split("/");
      this.#list.addSubnet(ip, Number(bits), familyOf(ip));
    }
  }

  has(ip: string): boolean {
    return this.#list.check(ip, familyOf(ip));
  }
}

function familyOf(ip: string): "ipv4" | "ipv6" {
  return isIPv4(ip) ? "ipv4" : "ipv6";
}
