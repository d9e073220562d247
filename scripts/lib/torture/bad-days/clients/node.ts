/** The real Node client, with its defaults. */

import { Registry } from "../../../../../src/client/registry.ts";
import { port, type Deliver, type Protocol, type Target, urlOf } from "./protocol.ts";

function connect(site: Target): Registry {
  return new Registry({ servers: [urlOf(site, "http")], token: site.token });
}

export function follow(registry: Registry, service: string, deliver: Deliver): void {
  registry.service(service).on("change", (instances) => deliver(instances.map(({ host }) => host)));
}

export const node: Protocol = {
  title: "Node client",
  provide: async (site, { service, host }) => void (await connect(site).register({ service, host, port })),
  consume: (site, service, deliver) => follow(connect(site), service, deliver),
};
