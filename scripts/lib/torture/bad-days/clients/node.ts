/** The real Node client, with its defaults. */

import { Registry } from "../../../../../src/client/registry.ts";
import { addressOf, type Deliver, type Protocol, type Service, type Target, urlOf } from "./protocol.ts";

function connect(site: Target): Registry {
  return new Registry({ servers: [urlOf(site, "http")], token: site.token });
}

export function follow(registry: Registry, { namespace, service }: Service, deliver: Deliver): void {
  registry.service(service, { namespace }).on("change", (instances) => deliver(instances.map(addressOf)));
}

export const node: Protocol = {
  title: "Node client",
  hasNamespaces: true,
  ttlMs: 30_000,
  lingerMs: 4_000,
  async provide(site, { namespace, service, host, port, signal }) {
    const registry = connect(site);
    signal.addEventListener("abort", () => void registry.close());
    await registry.register({ namespace, service, host, port });
  },
  consume: (site, service, deliver) => follow(connect(site), service, deliver),
};
