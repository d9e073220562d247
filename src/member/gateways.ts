/** Loads the gateways of the list in `base/config/gateways.ts`, and opens the ports of those that are turned on. */

import { gateways, type GatewayName } from "../base/config/gateways.ts";
import type { Address } from "../base/config/option-kinds.ts";
import { flagOf, type Config } from "../base/config/options.ts";
import { openPort } from "../base/config/start-error.ts";
import { tlsModeOf } from "../base/config/tls-modes.ts";
import type { Gateway, GatewayContext } from "../protocols/gateway.ts";
import { monitoringRoutes } from "../protocols/native/endpoints.ts";
import type { ServingCore } from "../serving/contract.ts";
import type { Route } from "../serving/listeners/http/endpoint.ts";
import type { HttpServer } from "../serving/listeners/http/http-server.ts";

async function load(name: GatewayName): Promise<Gateway> {
  // The build finds the files by this pattern, so it must stay inside the `import()`.
  return ((await import(`../protocols/${name}/gateway.ts`)) as { readonly gateway: Gateway }).gateway;
}

/** The endpoints of all gateways at the port of the HTTP API. */
export async function gatewayRoutes(config: Config): Promise<readonly Route[]> {
  const routes = gateways.map(async ({ name }) =>
    ((await load(name)).routes?.(config) ?? []).map((route) => ({ protocol: name, ...route })),
  );
  return (await Promise.all(routes)).flat();
}

/** Resolves with the ports that each gateway has opened. Rejects with a StartError if one cannot be used. */
export async function startGateways(
  config: Config,
  core: ServingCore,
  server: HttpServer,
): Promise<ReadonlyMap<GatewayName, readonly number[]>> {
  const opened = new Map<GatewayName, number[]>();
  for (const entry of gateways) {
    if (!("switchedBy" in entry)) continue;
    const { name, switchedBy } = entry;
    const given = config[switchedBy];
    if (given === null) continue;
    const mode = tlsModeOf(config, name);
    const ports: number[] = [];
    const open = async (listen: Address, begin: () => Promise<number>): Promise<number> => {
      ports.push(await openPort(`--${flagOf(switchedBy)}`, listen, begin));
      return ports.at(-1)!;
    };
    const context: GatewayContext = {
      core,
      config,
      get listen() {
        if (typeof given === "string") throw new Error(`the gateway ${name} has no address`);
        return given;
      },
      monitoringRoutes,
      serveHttp: (listen, routes) => open(listen, () => server.open(listen, routes, name, mode)),
      serveTcp: (listen, create) => open(listen, () => server.openProtocol(listen, create, name, mode)),
      serveOwn: (listen, begin) =>
        open(listen, async () => {
          const own = await begin();
          core.onStop(() => void own.close());
          return own.port;
        }),
    };
    await (await load(name)).start?.(context);
    opened.set(name, ports);
  }
  return opened;
}
