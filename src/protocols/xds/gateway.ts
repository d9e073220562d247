/** The gateway for xDS clients. */

import type { Gateway } from "../gateway.ts";

export const gateway: Gateway = {
  start: async ({ listen, serveTcp }) => {
    await serveTcp(listen, (await import("./server.ts")).xdsServer);
  },
};
