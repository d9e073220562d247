/** An Envoy configuration that balances requests to all services of a registry. */

import { isIP } from "node:net";
import type { HostAndPort } from "../base/lib/host-and-port.ts";

const extension = "type.googleapis.com/envoy.extensions";

/** By default Envoy may wait for 30 seconds. */
const reconnect = { retry_back_off: { base_interval: "0.5s", max_interval: "2s" } };

interface Settings {
  /** Where it takes requests. */
  readonly listen: HostAndPort;
  /** With TLS: the file with the authority that the members' certificates come from. */
  readonly caFile: string | undefined;
}

/** `members`: where they serve xDS. `node`: the Envoy's identity. */
export function forEnvoy(
  members: readonly HostAndPort[],
  node: object,
  { listen, caFile }: Settings,
): object {
  const fromMembers = { ads: {}, resource_api_version: "V3" };
  return {
    node: { cluster: "rollcall", ...node },
    dynamic_resources: {
      ads_config: {
        api_type: "GRPC",
        transport_api_version: "V3",
        grpc_services: [{ envoy_grpc: { cluster_name: "rollcall", retry_policy: reconnect } }],
      },
      cds_config: fromMembers,
    },
    static_resources: {
      listeners: [
        { name: "services", address: socketAddress(listen), filter_chains: [{ filters: [httpFilter()] }] },
      ],
      clusters: [
        {
          ...memberCluster(members),
          ...(caFile !== undefined && { transport_socket: tls(members, caFile) }),
        },
      ],
    },
  };
}

function socketAddress({ host, port }: HostAndPort): object {
  return { socket_address: { address: host, port_value: port } };
}

/** The host of a request names its cluster, and each service is one. */
function httpFilter(): object {
  const route = {
    cluster_header: ":authority",
    // Responses may be streams.
    timeout: "0s",
    retry_policy: {
      // The instance has not seen the request in these cases.
      retry_on: "connect-failure,refused-stream",
      num_retries: 3,
      // With many callers, round robin can pick the failed instance again.
      retry_host_predicate: [
        {
          name: "previous_hosts",
          typed_config: { "@type": `${extension}.retry.host.previous_hosts.v3.PreviousHostsPredicate` },
        },
      ],
      host_selection_retry_max_attempts: 5,
    },
  };
  return {
    name: "http",
    typed_config: {
      "@type": `${extension}.filters.network.http_connection_manager.v3.HttpConnectionManager`,
      stat_prefix: "services",
      strip_any_host_port: true,
      upgrade_configs: [{ upgrade_type: "websocket" }],
      route_config: {
        name: "services",
        virtual_hosts: [{ name: "services", domains: ["*"], routes: [{ match: { prefix: "/" }, route }] }],
      },
      http_filters: [
        { name: "router", typed_config: { "@type": `${extension}.filters.http.router.v3.Router` } },
      ],
    },
  };
}

function tls(members: readonly HostAndPort[], caFile: string): object {
  const names = members.map(({ host }) => ({
    san_type: isIP(host) === 0 ? "DNS" : "IP_ADDRESS",
    matcher: { exact: host },
  }));
  return {
    name: "tls",
    typed_config: {
      "@type": `${extension}.transport_sockets.tls.v3.UpstreamTlsContext`,
      common_tls_context: {
        alpn_protocols: ["h2"],
        // Envoy accepts any host name unless it is told which one to expect.
        validation_context: { trusted_ca: { filename: caFile }, match_typed_subject_alt_names: names },
      },
    },
  };
}

function memberCluster(members: readonly HostAndPort[]): object {
  return {
    name: "rollcall",
    type: "STRICT_DNS",
    // By default Envoy uses only the IPv6 addresses of a name that has any, and members at 0.0.0.0 do not listen there.
    dns_lookup_family: "ALL",
    connect_timeout: "1s",
    load_assignment: {
      cluster_name: "rollcall",
      endpoints: [{ lb_endpoints: members.map((one) => ({ endpoint: { address: socketAddress(one) } })) }],
    },
    typed_extension_protocol_options: {
      "envoy.extensions.upstreams.http.v3.HttpProtocolOptions": {
        "@type": `${extension}.upstreams.http.v3.HttpProtocolOptions`,
        explicit_http_config: {
          // Finds out that a member is gone without a word.
          http2_protocol_options: { connection_keepalive: { interval: "10s", timeout: "5s" } },
        },
      },
    },
  };
}
