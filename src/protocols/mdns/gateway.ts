/** The gateway for rpcx clients that find providers by mDNS. */

import type { Gateway } from "../gateway.ts";

export const gateway: Gateway = {
  start: async ({ core, config, serveOwn }) => {
    const { multicast, MdnsAnnouncer } = await import("./announcer.ts");
    await serveOwn(multicast, async () => {
      const announcer = await MdnsAnnouncer.open(core, config.mdnsService!);
      return { port: multicast.port, close: () => announcer.close() };
    });
  },
};
