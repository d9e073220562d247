/**
 * The messages of xDS, with the fields that gRPC and Envoy need here.
 * https://www.envoyproxy.io/docs/envoy/latest/api-docs/xds_protocol
 */

import { bytes, embedded, message, repeated, text, uint32 } from "../../serving/listeners/grpc/protobuf.ts";
import type { Decoded, Message, Sendable } from "../../serving/listeners/grpc/protobuf.ts";

/** A message of any type: `typeUrl` says which. */
export const any = message({ typeUrl: [1, text], value: [2, bytes] });

export function packed<Value>(
  typeUrl: string,
  type: Message<Value>,
  value: Sendable<Value>,
): Decoded<typeof any> {
  return { typeUrl, value: type.encode(value) };
}

/** A number that can be absent. */
const optionalNumber = message({ value: [1, uint32] });

// ── The stream ──

const locality = message({ region: [1, text], zone: [2, text], subZone: [3, text] });

/** A value in JSON. Other kinds than texts are of no use here. */
const jsonValue = message({ text: [3, text] });
const struct = message({
  fields: [1, repeated(embedded(() => message({ key: [1, text], value: [2, embedded(() => jsonValue)] })))],
});

const node = message({
  id: [1, text],
  metadata: [3, embedded(() => struct)],
  locality: [4, embedded(() => locality)],
});
export type ClientNode = Decoded<typeof node>;

const status = message({ code: [1, uint32], message: [2, text] });

export const discoveryRequest = message({
  versionInfo: [1, text],
  node: [2, embedded(() => node)],
  resourceNames: [3, repeated(text)],
  typeUrl: [4, text],
  responseNonce: [5, text],
  errorDetail: [6, embedded(() => status)],
});
export type DiscoveryRequest = Decoded<typeof discoveryRequest>;

export const discoveryResponse = message({
  versionInfo: [1, text],
  /** Each is an encoded `any`. */
  resources: [2, repeated(bytes)],
  typeUrl: [4, text],
  nonce: [5, text],
});
export type DiscoveryResponse = Decoded<typeof discoveryResponse>;

// ── Where a resource comes from ──

const configSource = message({ ads: [3, embedded(() => message({}))], resourceApiVersion: [6, uint32] });

/** The stream on which the client asks already, in version 3 of the API. */
export const sameStream: Sendable<Decoded<typeof configSource>> = { ads: {}, resourceApiVersion: 2 };

// ── Listener ──

const httpFilter = message({ name: [1, text], typedConfig: [4, embedded(() => any)] });

export const httpConnectionManager = message({
  rds: [
    3,
    embedded(() => message({ configSource: [1, embedded(() => configSource)], routeConfigName: [2, text] })),
  ],
  httpFilters: [5, repeated(embedded(() => httpFilter))],
});

export const listener = message({
  name: [1, text],
  apiListener: [19, embedded(() => message({ apiListener: [1, embedded(() => any)] }))],
});

// ── Route ──

const route = message({
  match: [1, embedded(() => message({ prefix: [1, text] }))],
  route: [2, embedded(() => message({ cluster: [1, text] }))],
});

const virtualHost = message({
  name: [1, text],
  domains: [2, repeated(text)],
  routes: [3, repeated(embedded(() => route))],
});

export const routeConfiguration = message({
  name: [1, text],
  virtualHosts: [2, repeated(embedded(() => virtualHost))],
});

// ── Cluster ──

export const clusterTypes = { eds: 3 } as const;

/** Without a field for it, a percentage is 0. */
const commonLbConfig = message({ healthyPanicThreshold: [1, embedded(() => message({}))] });

const useDownstreamHttpConfig = message({
  httpProtocolOptions: [1, embedded(() => message({}))],
  http2ProtocolOptions: [2, embedded(() => message({}))],
});

export const httpProtocolOptions = message({
  useDownstreamProtocolConfig: [4, embedded(() => useDownstreamHttpConfig)],
});

const thresholds = message({
  maxConnections: [2, embedded(() => optionalNumber)],
  maxPendingRequests: [3, embedded(() => optionalNumber)],
  maxRequests: [4, embedded(() => optionalNumber)],
  maxRetries: [5, embedded(() => optionalNumber)],
});

export const cluster = message({
  name: [1, text],
  type: [2, uint32],
  edsClusterConfig: [3, embedded(() => message({ edsConfig: [1, embedded(() => configSource)] }))],
  circuitBreakers: [10, embedded(() => message({ thresholds: [1, repeated(embedded(() => thresholds))] }))],
  outlierDetection: [
    19,
    embedded(() => message({ maxEjectionPercent: [4, embedded(() => optionalNumber)] })),
  ],
  commonLbConfig: [27, embedded(() => commonLbConfig)],
  typedExtensionProtocolOptions: [
    36,
    repeated(embedded(() => message({ key: [1, text], value: [2, embedded(() => any)] }))),
  ],
});

// ── Endpoints ──

export const healthStatuses = { unhealthy: 2, draining: 3 } as const;

const socketAddress = message({ address: [2, text], portValue: [3, uint32] });
const address = message({ socketAddress: [1, embedded(() => socketAddress)] });

const lbEndpoint = message({
  endpoint: [1, embedded(() => message({ address: [1, embedded(() => address)] }))],
  healthStatus: [2, uint32],
  loadBalancingWeight: [4, embedded(() => optionalNumber)],
});
export type LbEndpoint = Sendable<Decoded<typeof lbEndpoint>>;

const localityLbEndpoints = message({
  locality: [1, embedded(() => locality)],
  lbEndpoints: [2, repeated(embedded(() => lbEndpoint))],
  loadBalancingWeight: [3, embedded(() => optionalNumber)],
  priority: [5, uint32],
});
export type LocalityLbEndpoints = Sendable<Decoded<typeof localityLbEndpoints>>;

export const clusterLoadAssignment = message({
  clusterName: [1, text],
  endpoints: [2, repeated(embedded(() => localityLbEndpoints))],
});
