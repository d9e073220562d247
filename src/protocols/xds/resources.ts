/**
 * A service as clients of xDS see it: a listener leads to a route, that to a cluster, and that to the endpoints. All
 * four have the name by which the client has asked.
 */

import { memoize } from "../../base/text/memoize.ts";
import * as of from "./messages.ts";

const typePrefix = "type.googleapis.com/";

export const typeUrls = {
  listener: `${typePrefix}envoy.config.listener.v3.Listener`,
  route: `${typePrefix}envoy.config.route.v3.RouteConfiguration`,
  cluster: `${typePrefix}envoy.config.cluster.v3.Cluster`,
  endpoints: `${typePrefix}envoy.config.endpoint.v3.ClusterLoadAssignment`,
} as const;

export type ResourceType = keyof typeof typeUrls;

const connectionManagerUrl = `${typePrefix}envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager`;
const routerUrl = `${typePrefix}envoy.extensions.filters.http.router.v3.Router`;

const httpOptions = "envoy.extensions.upstreams.http.v3.HttpProtocolOptions";

/**
 * By default gRPC and Envoy fail calls beyond 1,024 at a time, and Envoy retries beyond 3. A registry must not add a
 * limit that the program does not have without it. Below 2^31, for clients that read a signed number.
 */
const unlimited = { value: 1_000_000_000 };

function clusterFor(name: string) {
  return {
    name,
    type: of.clusterTypes.eds,
    edsClusterConfig: { edsConfig: of.sameStream },
    circuitBreakers: {
      thresholds: [
        {
          maxConnections: unlimited,
          maxPendingRequests: unlimited,
          maxRequests: unlimited,
          maxRetries: unlimited,
        },
      ],
    },
  };
}

/** Envoy needs settings for what gRPC does by default. */
export function envoyCluster(name: string) {
  const options = of.packed(`${typePrefix}${httpOptions}`, of.httpProtocolOptions, {
    // HTTP/2 for callers that speak it, such as those of gRPC.
    useDownstreamProtocolConfig: { httpProtocolOptions: {}, http2ProtocolOptions: {} },
  });
  return of.packed(typeUrls.cluster, of.cluster, {
    ...clusterFor(name),
    // Eject an instance after five failures in a row. The default of 10 % ejects none of fewer than ten instances.
    // More than half would overload the rest when all instances fail for one cause, such as their database.
    outlierDetection: { maxEjectionPercent: { value: 50 } },
    // Otherwise it would call draining instances if there are no others.
    commonLbConfig: { healthyPanicThreshold: {} },
    typedExtensionProtocolOptions: [{ key: httpOptions, value: options }],
  });
}

const fixedResources = {
  listener: (name: string) => {
    const manager = of.packed(connectionManagerUrl, of.httpConnectionManager, {
      rds: { configSource: of.sameStream, routeConfigName: name },
      // gRPC wants this filter at the end of each list.
      httpFilters: [{ name: "router", typedConfig: { typeUrl: routerUrl } }],
    });
    return of.packed(typeUrls.listener, of.listener, { name, apiListener: { apiListener: manager } });
  },
  route: (name: string) =>
    of.packed(typeUrls.route, of.routeConfiguration, {
      name,
      virtualHosts: [
        { name, domains: ["*"], routes: [{ match: { prefix: "/" }, route: { cluster: name } }] },
      ],
    }),
  cluster: (name: string) => of.packed(typeUrls.cluster, of.cluster, clusterFor(name)),
} as const;

/**
 * The encoded resources that do not depend on the instances of the service. After the loss of a member all programs ask
 * for them at once.
 */
export const fixedResource = {
  listener: memoize((name) => of.any.encode(fixedResources.listener(name))),
  route: memoize((name) => of.any.encode(fixedResources.route(name))),
  cluster: memoize((name) => of.any.encode(fixedResources.cluster(name))),
} as const;
