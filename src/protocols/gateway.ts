/**
 * What a gateway exports as `gateway` from the `gateway.ts` in its folder. `base/config/gateways.ts` lists them all.
 */

import type { Address } from "../base/config/option-kinds.ts";
import type { Config } from "../base/config/options.ts";
import type { ServingCore } from "../serving/contract.ts";
import type { Route } from "../serving/listeners/http/endpoint.ts";
import type { ProtocolServer } from "../serving/listeners/acceptor.ts";
import type { SharedServer } from "../serving/listeners/http/http-server.ts";

export interface Gateway {
  /** Its endpoints at the port of the HTTP API. */
  routes?(config: Config): readonly Route[];
  /** Opens its ports. Called only if its option is set, so it imports the code of the protocol itself. */
  start?(context: GatewayContext): Promise<void>;
}

/** The functions resolve with the port. They reject with an error for the operator if it cannot be used. */
export interface GatewayContext {
  readonly core: ServingCore;
  readonly config: Config;
  /** The value of its option `NAMEListen`. Throws if the gateway has none. */
  readonly listen: Address;
  /** `/metrics`, `/livez` and `/readyz`, for a protocol whose real server has them too. */
  readonly monitoringRoutes: readonly Route[];
  readonly serveHttp: (listen: Address, routes: readonly Route[]) => Promise<number>;
  /** For a protocol over TCP that is not HTTP/1.1. */
  readonly serveTcp: (listen: Address, create: (shared: SharedServer) => ProtocolServer) => Promise<number>;
  /** For a protocol with sockets of its own, such as UDP. They are closed when the member stops. */
  readonly serveOwn: (
    listen: Address,
    open: () => Promise<{ readonly port: number; close(): Promise<void> }>,
  ) => Promise<number>;
}
