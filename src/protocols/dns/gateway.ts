/** The gateway for DNS clients. */

import type { Gateway } from "../gateway.ts";

export const gateway: Gateway = {
  start: async ({ core, config, listen, serveOwn }) => {
    const { DnsServer } = await import("./server.ts");
    const { dnsDomains: domains, consulDatacenter: datacenter, trustedProxies } = config;
    await serveOwn(listen, () => DnsServer.open({ core, listen, domains, datacenter, trustedProxies }));
  },
};
