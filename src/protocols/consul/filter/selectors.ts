/** The fields that a filter may name in each kind of list, with their types, as in Consul 1.20. */

export type Shape =
  | "text"
  | "number"
  | "flag"
  | { readonly list: Shape }
  | { readonly map: Shape }
  | { readonly fields: Readonly<Record<string, Shape>> };

function texts(...names: readonly string[]): Record<string, Shape> {
  return Object.fromEntries(names.map((name) => [name, "text"]));
}

const tags: Shape = { list: "text" };
const pairs: Shape = { map: "text" };
const addresses: Shape = { map: { fields: { Address: "text", Port: "number" } } };
const weights: Shape = { fields: { Passing: "number", Warning: "number" } };
const meshGateway: Shape = { fields: { Mode: "text" } };

const proxy: Shape = {
  fields: {
    ...texts("DestinationServiceName", "DestinationServiceID", "Mode"),
    ...texts("LocalServiceAddress", "LocalServiceSocketPath"),
    LocalServicePort: "number",
    MeshGateway: meshGateway,
    TransparentProxy: { fields: { OutboundListenerPort: "number", DialedDirectly: "flag" } },
    Expose: { fields: { Checks: "flag" } },
    Upstreams: {
      list: {
        fields: {
          ...texts("DestinationType", "DestinationNamespace", "DestinationPartition", "DestinationPeer"),
          ...texts("DestinationName", "Datacenter", "LocalBindAddress", "LocalBindSocketPath"),
          LocalBindPort: "number",
          MeshGateway: meshGateway,
        },
      },
    },
  },
};

/** The catalog has these with the prefix `Service`. */
const ofService = {
  ...texts("Kind", "ID", "Address", "SocketPath"),
  Tags: tags,
  TaggedAddresses: addresses,
  Meta: pairs,
  Port: "number",
  Weights: weights,
  EnableTagOverride: "flag",
  Proxy: proxy,
  Connect: { fields: { Native: "flag" } },
} as const satisfies Record<string, Shape>;

const ofNode = { ...texts("ID", "Node", "Address", "Datacenter", "PeerName"), TaggedAddresses: pairs };

const node: Shape = { fields: { ...ofNode, Partition: "text", Meta: pairs } };
const service: Shape = { fields: { ...ofService, ...texts("Service", "PeerName") } };
const check: Shape = {
  fields: {
    ...texts("Node", "CheckID", "Name", "Status", "Notes", "Output", "ServiceID", "ServiceName"),
    ...texts("Type", "Interval", "Timeout", "PeerName"),
    ServiceTags: tags,
    ExposedPort: "number",
  },
};

export const shapes = {
  node,
  service,
  check,
  health: { fields: { Node: node, Service: service, Checks: { list: check } } },
  catalogService: {
    fields: {
      ...ofNode,
      NodeMeta: pairs,
      ServiceName: "text",
      ...Object.fromEntries(Object.entries(ofService).map(([name, shape]) => [`Service${name}`, shape])),
    },
  },
  member: { fields: { ...texts("Name", "Addr"), Port: "number", Status: "number", Tags: pairs } },
  event: {
    fields: {
      ...texts("ID", "Name", "NodeFilter", "ServiceFilter", "TagFilter"),
      Version: "number",
      LTime: "number",
    },
  },
} as const satisfies Record<string, Shape>;
