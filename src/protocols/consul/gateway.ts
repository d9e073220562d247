/** The gateway for Consul clients. */

import { renewalsEveryMs } from "../../serving/access/login-renewals.ts";
import type { Gateway } from "../gateway.ts";

export const gateway: Gateway = {
  start: async ({ core, config, listen, serveHttp }) => {
    const { consulRoutes } = await import("./routes.ts");
    const { dnsRoute } = await import("../dns/over-http.ts");
    const { endFailedSessions } = await import("./keys/session-data.ts");
    const { countLockDelays } = await import("./keys/lock-delay.ts");
    const { noteRegisteredLogins } = await import("./access/logins.ts");
    core.every("logins of services", renewalsEveryMs, noteRegisteredLogins);
    endFailedSessions(core);
    countLockDelays(core);
    await serveHttp(listen, [
      ...consulRoutes(config.consulDatacenter),
      dnsRoute(config.dnsDomains, config.consulDatacenter),
    ]);
  },
};
