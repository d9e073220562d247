/** The gateway for etcd clients. */

import type { Gateway } from "../gateway.ts";

export const gateway: Gateway = {
  start: async ({ listen, serveTcp, monitoringRoutes }) => {
    const { etcdServer } = await import("./server.ts");
    await serveTcp(listen, (shared) => etcdServer(shared, monitoringRoutes));
  },
};
