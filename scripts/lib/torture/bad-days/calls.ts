/** Both ends of the calls from consumers to providers. A provider responds with its namespace and service. */

import { once } from "node:events";
import { Agent, createServer, get, type Server } from "node:http";
import { text } from "node:stream/consumers";
import type { Death } from "./bounds.ts";
import type { Provider, Service } from "./clients/protocol.ts";

export const callEveryMs = 250;
const timeoutMs = 3_000;

export const failures = ["dead address", "wrong service", "empty list"] as const;
type Result = (typeof failures)[number] | "ok";
export type Counts = Record<Result, number>;

export function noCalls(): Counts {
  return { ok: 0, "dead address": 0, "wrong service": 0, "empty list": 0 };
}

function nameOf({ namespace, service }: Service): string {
  return `${namespace}/${service}`;
}

export class ProviderServer {
  readonly #server: Server;
  #isSilent = false;

  /** `crossed` delays the members' probes, which cross the same network as the provider's heartbeats. */
  constructor(service: Service, crossed: () => Promise<void>) {
    this.#server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
      const respond = (): unknown => this.#isSilent || response.end(nameOf(service));
      if (request.url === "/health") void crossed().then(respond);
      else respond();
    });
  }

  async listen({ host, port }: Pick<Provider, "host" | "port">): Promise<void> {
    await once(this.#server.listen(port, host), "listening");
  }

  /** A provider that has vanished still accepts connections, because only root can drop packets. It never responds. */
  die(death: Death): void {
    this.#isSilent = true;
    if (death === "killed") this.#server.close().closeAllConnections();
  }

  /** Frees the address for another provider. */
  close(): void {
    this.#server.close();
  }
}

/** A consumer's calls. It takes the addresses of its list in turn, and never tries again. */
export class Caller {
  readonly #name: string;
  readonly #agent = new Agent({ keepAlive: true });
  #turn = 0;

  constructor(service: Service) {
    this.#name = nameOf(service);
  }

  async call(list: readonly string[]): Promise<Result> {
    this.#turn += 1;
    // Some protocols deliver each list in another order.
    const address = list.toSorted()[this.#turn % list.length];
    if (address === undefined) return "empty list";
    try {
      return (await this.#get(address)) === this.#name ? "ok" : "wrong service";
    } catch {
      return "dead address";
    }
  }

  #get(address: string): Promise<string> {
    return new Promise((resolve, reject) => {
      const request = get(`http://${address}/`, { agent: this.#agent, timeout: timeoutMs }, (response) =>
        resolve(text(response)),
      );
      request.on("timeout", () => request.destroy()).on("error", reject);
    });
  }
}
