/** The gateway for Nacos clients: HTTP at one port, and gRPC at another. */

import type { Gateway } from "../gateway.ts";

export const gateway: Gateway = {
  start: async ({ listen, serveHttp, serveTcp }) => {
    const { nacosRoutes } = await import("./http/routes.ts");
    const { grpcPortOffset, nacosServer } = await import("./grpc/server.ts");
    const port = await serveHttp(listen, nacosRoutes);
    await serveTcp({ host: listen.host, port: port + grpcPortOffset }, nacosServer);
  },
};
