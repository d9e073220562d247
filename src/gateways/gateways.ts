/** All endpoints that speak the protocol of another registry. They are served at the port of the HTTP API. */

import type { Route } from "../ports/endpoint.ts";
import { discoveryRoutes } from "./discovery/routes.ts";
import { eurekaRoutes } from "./eureka/routes.ts";
import { headerEndpoints, type HeaderOptions } from "./header/endpoints.ts";
import { configurationEndpoints } from "./nacos/endpoints.ts";
import { prometheusEndpoints } from "./prometheus/endpoints.ts";
import { textEndpoints } from "./text/endpoints.ts";

export function gatewayEndpoints(options: HeaderOptions): readonly Route[] {
  return [
    ...headerEndpoints(options),
    ...textEndpoints,
    ...prometheusEndpoints,
    ...eurekaRoutes,
    ...discoveryRoutes,
    ...configurationEndpoints,
  ];
}
