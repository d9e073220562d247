/** The gateway for DNS clients. */

import type { Gateway } from "../gateway.ts";

export const gateway: Gateway = {
  start: async ({ core, config, listen, serveOwn }) => {
    const { openDnsPort } = await import("./server.ts");
    const { dnsDomains: domains, consulDatacenter: datacenter, dnsReads: reads, trustedProxies } = config;
    await serveOwn(listen, () => openDnsPort({ core, listen, domains, datacenter, reads, trustedProxies }));
  },
};
