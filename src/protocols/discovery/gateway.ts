/** The gateway for the discovery protocol of brpc and kratos. */

import type { Gateway } from "../gateway.ts";
import { discoveryRoutes } from "./routes.ts";

export const gateway: Gateway = { routes: () => discoveryRoutes };
