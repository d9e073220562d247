/** The real Node client, with its defaults. */

import { Registry } from "../../../../../src/client/registry.ts";
import type { Site } from "../site.ts";
import { port, type Deliver, type Protocol } from "./protocol.ts";

function connect({ ports, token }: Site): Registry {
  return new Registry({ servers: [`http://127.0.0.1:${ports.http}`], token });
}

export function follow(registry: Registry, service: string, deliver: Deliver): void {
  registry.service(service).on("change", (instances) => deliver(instances.map(({ host }) => host)));
}

export const node: Protocol = {
  title: "Node client",
  provide: async (site, { service, host }) => void (await connect(site).register({ service, host, port })),
  consume: (site, service, deliver) => follow(connect(site), service, deliver),
};
