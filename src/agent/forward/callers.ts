/** Who may use the agent's ports, and which token a caller without one has. */

import { networkInterfaces } from "node:os";
import { Networks } from "../../base/net/networks.ts";
import type { Settings } from "../files/contract.ts";

export class Callers {
  httpToken = "";
  dnsToken = "";
  readonly #networks: Networks;

  /** `cidrs`: the networks that count as this machine. */
  constructor(cidrs: readonly string[]) {
    const own = Object.values(networkInterfaces())
      .flatMap((addresses = []) => addresses)
      .map(({ address, family }) => `${address}/${family === "IPv4" ? 32 : 128}`);
    this.#networks = new Networks(["127.0.0.0/8", ...own, ...cidrs]);
  }

  /** Members see the agent's address. So a caller gets what firewalls and anonymous grants allow this machine. */
  admits(address: string): boolean {
    return this.#networks.has(address);
  }

  useTokens({ defaultToken = "", dnsToken = "" }: Settings): void {
    this.httpToken = defaultToken;
    this.dnsToken = dnsToken || defaultToken;
  }
}
