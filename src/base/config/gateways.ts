/**
 * The list of gateways. An entry yields the gateway's options, their help and their validation at start. Its code is
 * `protocols/NAME/gateway.ts`, which a member loads by this name.
 */

import { ProtocolTraits, type Traits } from "../lib/protocol-traits.ts";
import {
  headerRegistryList,
  label,
  milliseconds,
  nameList,
  optionalAddress,
  optionalName,
  optionalServices,
  type Option,
} from "./option-kinds.ts";

interface GatewayEntry {
  readonly name: string;
  /** As its users write it. */
  readonly title: string;
  readonly options: Readonly<Record<string, Option<unknown>>>;
  /** Only those in which it differs from the usual ones. */
  readonly traits?: Partial<Traits>;
  /** The option that turns it on. Absent: it is always served, at the port of the HTTP API. */
  readonly switchedBy?: string;
  /** If that option is an address: the port that its clients expect, and whether they can show a token. */
  readonly port?: { readonly usual: number; readonly hasTokens: boolean };
}

/** A gateway with a port of its own, and the option `NAMEListen` for it. `more`: a sentence for the help. */
function withPort<const Name extends string, Options extends GatewayEntry["options"]>(
  entry: Pick<GatewayEntry, "title" | "traits"> & { readonly name: Name; readonly options: Options },
  {
    usual,
    hasTokens = true,
    more = "",
  }: { readonly usual: number; readonly hasTokens?: boolean; readonly more?: string },
) {
  const switchedBy = `${entry.name}Listen` as const;
  const security = hasTokens
    ? "With --tls-cert-file, clients must use TLS, unless --tls-mode says otherwise. Any address other than loopback also needs --auth-tokens-file."
    : `${entry.title} has no tokens, so with --auth-tokens-file it needs --${entry.name}-reads.`;
  const help = `The address for ${entry.title} clients, such as 127.0.0.1:${usual}. ${more}Off by default. ${security}`;
  const listen = { [switchedBy]: optionalAddress(help) } as Record<
    typeof switchedBy,
    ReturnType<typeof optionalAddress>
  >;
  return { ...entry, options: { ...listen, ...entry.options }, switchedBy, port: { usual, hasTokens } };
}

export const gateways = [
  withPort(
    {
      name: "consul",
      title: "Consul",
      traits: { reportsStaleness: true, waitsWhenBusy: true },
      options: {
        consulDatacenter: label({
          fallback: "dc1",
          help: "The name of the datacenter, as Consul and DNS clients know the cluster.",
        }),
      },
    },
    { usual: 8500 },
  ),
  withPort({ name: "etcd", title: "etcd", traits: { waitsWhenBusy: true }, options: {} }, { usual: 2379 }),
  withPort(
    { name: "zookeeper", title: "ZooKeeper", traits: { waitsWhenBusy: true }, options: {} },
    { usual: 2181 },
  ),
  withPort(
    {
      name: "nacos",
      title: "Nacos",
      traits: { acceptsTemporarySecrets: true, waitsWhenBusy: true },
      options: {},
    },
    { usual: 8848, more: "Their gRPC uses this port + 1000. " },
  ),
  withPort(
    { name: "xds", title: "xDS", options: {} },
    { usual: 7443, more: "These are gRPC programs and Envoy. " },
  ),
  withPort(
    {
      name: "dns",
      title: "DNS",
      options: {
        dnsReads: optionalServices(
          "The services that anyone who reaches --dns-listen may look up, written as in a grant: default/services for the namespace default, services:shop- for a prefix, or services for all. Other names are refused. Required with --auth-tokens-file. Without tokens, the default is all.",
        ),
        dnsDomains: nameList({
          fallback: ["consul", "rollcall"],
          help: "The domains of the names in DNS, as in web.service.consul.",
        }),
      },
    },
    { usual: 8600, hasTokens: false, more: "It takes UDP and TCP. " },
  ),
  {
    name: "mdns",
    title: "mDNS",
    switchedBy: "mdnsService",
    options: {
      mdnsService: optionalName(
        "The service whose instances are announced on the local network by mDNS, for rpcx clients. Off by default. Anyone on that network can see the announcements.",
      ),
    },
  },
  {
    name: "header",
    title: "GeeRPC",
    options: {
      headerRegistries: headerRegistryList({
        fallback: [
          { path: "/_rpc_/registry", headers: "X-rpc" },
          { path: "/_geerpc_/registry", headers: "X-Geerpc" },
        ],
        help: "Where programs find a registry in HTTP headers, as GeeRPC has it: the path, and the prefix of its headers. X-rpc stands for X-rpc-Server, which a provider sends with POST, and X-rpc-Servers, which has the list in the response to GET.",
      }),
      headerTtlMs: milliseconds({
        fallback: 300_000,
        min: 0,
        max: 86_400_000,
        help: "How long a provider stays listed after a heartbeat to one of --header-registries. 0 means forever.",
      }),
    },
  },
  { name: "eureka", title: "Eureka", options: {} },
  { name: "discovery", title: "discovery", options: {} },
  // It scrapes instances of every status.
  { name: "prometheus", title: "Prometheus", traits: { callsInstances: false }, options: {} },
  { name: "text", title: "text", options: {} },
] as const;

gateways satisfies readonly GatewayEntry[];

/** The traits of all gateways, and of our own API. */
export const protocolTraits = new ProtocolTraits([
  ...gateways,
  // Here a watch of all services may be a dashboard's, and an administrator's temporary secret could make a lasting token.
  { name: "native", traits: { reportsStaleness: true, wideWatchIsConsumer: false } },
]);

type Entry = (typeof gateways)[number];

export type GatewayName = Entry["name"];

/** The gateways that listen at an address of their own. */
export const gatewaysWithPort = gateways.filter((gateway) => "port" in gateway);

/** Turns the union of all entries' options into one object. */
type Together<Union> = (Union extends unknown ? (one: Union) => void : never) extends (all: infer All) => void
  ? All
  : never;

export const gatewayOptions = Object.assign({}, ...gateways.map(({ options }) => options)) as Together<
  Entry["options"]
>;
