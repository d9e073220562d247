/**
 * Opens the ports of the protocols that have one, if the options name it. Only then is the code of the protocol
 * loaded.
 */

import type { Config } from "../config/options.ts";
import { openPort } from "../config/start-error.ts";
import type { HttpServer } from "../ports/http-server.ts";
import type { Logger } from "../observability/logger.ts";
import type { RegistryMember } from "../replica/registry-member.ts";

/** A server apart from the HTTP server, because it also listens for datagrams. */
export interface ProtocolPort {
  /** Until then it has no answers. */
  setMember(member: RegistryMember): void;
  close(): Promise<void>;
}

/**
 * Ports that belong to `http` close with it. The others are pushed to `opened`, even if a later one rejects with a
 * StartError because its port cannot be used.
 */
export async function openProtocolPorts(
  {
    consulListen,
    consulDatacenter: datacenter,
    etcdListen,
    zookeeperListen,
    nacosListen,
    xdsListen,
    dnsListen,
    dnsDomains,
    mdnsService,
  }: Config,
  http: HttpServer,
  logger: Logger,
  opened: ProtocolPort[],
): Promise<void> {
  if (consulListen !== null) {
    const { consulRoutes } = await import("../gateways/consul/routes.ts");
    await openPort("--consul-listen", consulListen, () => http.open(consulListen, consulRoutes(datacenter)));
  }
  if (etcdListen !== null) {
    const { etcdServer } = await import("../gateways/etcd/server.ts");
    await openPort("--etcd-listen", etcdListen, () => http.openProtocol(etcdListen, etcdServer));
  }
  if (zookeeperListen !== null) {
    const { zooKeeperServer } = await import("../gateways/zookeeper/server.ts");
    const open = (): Promise<number> => http.openProtocol(zookeeperListen, zooKeeperServer);
    await openPort("--zookeeper-listen", zookeeperListen, open);
  }
  if (nacosListen !== null) {
    const { nacosRoutes } = await import("../gateways/nacos/routes.ts");
    const { grpcPortOffset, nacosServer } = await import("../gateways/nacos/server.ts");
    const port = await openPort("--nacos-listen", nacosListen, () => http.open(nacosListen, nacosRoutes));
    const grpc = { host: nacosListen.host, port: port + grpcPortOffset };
    await openPort("--nacos-listen", grpc, () => http.openProtocol(grpc, nacosServer));
  }
  if (xdsListen !== null) {
    const { xdsServer } = await import("../gateways/xds/server.ts");
    await openPort("--xds-listen", xdsListen, () => http.openProtocol(xdsListen, xdsServer));
  }
  if (dnsListen !== null) {
    const { DnsServer } = await import("../gateways/dns/server.ts");
    const options = { listen: dnsListen, domains: dnsDomains, datacenter, random: Math.random, logger };
    opened.push(await openPort("--dns-listen", dnsListen, () => DnsServer.open(options)));
  }
  if (mdnsService !== null) {
    const { multicast, MdnsAnnouncer } = await import("../gateways/mdns/announcer.ts");
    opened.push(await openPort("--mdns-service", multicast, () => MdnsAnnouncer.open(mdnsService, logger)));
  }
}
