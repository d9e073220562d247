/** The gateway for Consul clients. */

import type { Gateway } from "../gateway.ts";

export const gateway: Gateway = {
  start: async ({ config, listen, serveHttp }) => {
    const { consulRoutes } = await import("./routes.ts");
    await serveHttp(listen, consulRoutes(config.consulDatacenter));
  },
};
