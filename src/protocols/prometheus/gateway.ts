/** The gateway for Prometheus' HTTP service discovery. */

import type { Gateway } from "../gateway.ts";
import { prometheusEndpoints } from "./endpoints.ts";

export const gateway: Gateway = { routes: () => prometheusEndpoints };
