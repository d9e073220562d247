// A program with the real Node client, and its default settings.

import { Registry } from "../../../../src/client/registry.ts";
import type { Kind, Plan, Program } from "./program.ts";

export const native: Kind = { description: "Node clients", gateways: [], leaseMs: 30_000, create };

function create({ members, token, service, host, followed, listed, noticed }: Plan): Program {
  const servers = members.map(({ http }) => `https://127.0.0.1:${http}`);
  const registry = new Registry({ servers, token, tls: {}, deregisterOnExit: false });
  const follow = async (name: string): Promise<void> => {
    const list = registry.service(name);
    const report = (): void =>
      listed(
        name,
        list.instances.filter(({ suspect }) => !suspect).map((instance) => instance.host),
      );
    list.on("change", report).on("stale", () => noticed("lists that became stale", "no member confirmed it"));
    await list.ready({ timeoutMs: 60_000 });
    report();
  };
  return {
    async provide() {
      const registration = await registry.register({ service, id: host, host, port: 80 });
      registration.on("lost", (reason) => noticed("leases given up", reason));
      await registration.ready();
    },
    follow: async () => {
      await Promise.all(followed.map(follow));
    },
    close: () => registry.close(),
  };
}
