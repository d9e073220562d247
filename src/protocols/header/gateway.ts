/** The gateway for registries in HTTP headers, as GeeRPC has them. */

import type { Gateway } from "../gateway.ts";
import { headerEndpoints } from "./endpoints.ts";

export const gateway: Gateway = { routes: headerEndpoints };
