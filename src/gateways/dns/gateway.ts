/** The gateway for DNS clients. */

import type { Gateway } from "../gateway.ts";

export const gateway: Gateway = {
  start: async ({ core, config, listen, serveOwn }) => {
    const { DnsServer } = await import("./server.ts");
    const { dnsDomains: domains, consulDatacenter: datacenter } = config;
    await serveOwn(listen, async () => {
      const server = await DnsServer.open({
        listen,
        domains,
        datacenter,
        random: core.random,
        logger: core.logger,
      });
      // LEGACY
      core.every("DNS", 10, () => server.setMember(core.member as never));
      return server;
    });
  },
};
