/** The gateway for Eureka clients. */

import type { Gateway } from "../gateway.ts";
import { eurekaRoutes } from "./routes.ts";

export const gateway: Gateway = { routes: () => eurekaRoutes };
