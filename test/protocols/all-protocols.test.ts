/** Whatever protocol an instance registered through, all others find it. */

import { Resolver } from "node:dns/promises";
import { expect, onTestFinished, test } from "vitest";
import { defaultConfig } from "../../src/base/config/options.ts";
import { consulRoutes } from "../../src/protocols/consul/routes.ts";
import { openDnsPort } from "../../src/protocols/dns/server.ts";
import { etcdServer } from "../../src/protocols/etcd/server.ts";
import { gatewayRoutes } from "../../src/member/gateways.ts";
import { nacosServer } from "../../src/protocols/nacos/grpc/server.ts";
import { xdsServer } from "../../src/protocols/xds/server.ts";
import { serve } from "./native/harness.ts";
import { EtcdClient } from "../support/clients/etcd-client.ts";
import { NacosClient } from "../support/clients/nacos-client.ts";
import { XdsClient } from "../support/clients/xds-client.ts";

const listen = { host: "127.0.0.1", port: 0 };

test("an instance that registered through any protocol is found through all others", async () => {
  const { url, server, core, register } = await serve({ gateways: await gatewayRoutes(defaultConfig()) });
  const consul = `http://127.0.0.1:${await server.open(listen, consulRoutes("dc1"))}`;
  const etcd = new EtcdClient(
    `http://127.0.0.1:${await server.openProtocol(listen, (shared) => etcdServer(shared, []))}`,
  );
  const dns = await openDnsPort({ core, listen, domains: ["consul"], datacenter: "dc1" });
  onTestFinished(() => dns.close());
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${dns.port}`]);

  const send = async (target: string, init: RequestInit): Promise<void> => {
    const response = await fetch(target, init);
    expect(response.ok, target).toBe(true);
  };
  // Each has its own port, by which it is recognised.
  await register("native", { host: "10.0.0.1", port: 1, scheme: "tcp" });
  await send(`${url}/_rpc_/registry/web`, { method: "POST", headers: { "X-rpc-Server": "tcp@10.0.0.1:2" } });
  const service = { ID: "web-3", Name: "web", Address: "10.0.0.1", Port: 3 };
  await send(`${consul}/v1/agent/service/register`, { method: "PUT", body: JSON.stringify(service) });
  const instance = { instanceId: "web-4", hostName: "10.0.0.1", port: 4 };
  await send(`${url}/eureka/apps/WEB`, { method: "POST", body: JSON.stringify({ instance }) });
  const { id } = await etcd.ask("leaseGrant", { ttl: 60 });
  await etcd.ask("put", {
    key: Buffer.from("rpcx_path/web/tcp@10.0.0.1:5"),
    value: Buffer.from("weight=1"),
    lease: id,
  });

  const nacos = new NacosClient(await server.openProtocol(listen, nacosServer, "nacos"));
  nacos.say("ConnectionSetupRequest", {});
  const ofNacos = { ip: "10.0.0.1", port: 6 };
  await nacos.ask("InstanceRequest", { serviceName: "web", type: "registerInstance", instance: ofNacos });

  const read = async (target: string): Promise<string> => {
    const response = await fetch(target, { headers: { Accept: "application/json" } });
    return (response.headers.get("X-rpc-Servers") ?? "") + (await response.text());
  };
  const xds = new XdsClient(await server.openProtocol(listen, xdsServer));
  xds.ask("endpoints", ["web"]);
  const found = {
    "HTTP API": await read(`${url}/v1/services/web/instances`),
    headers: await read(`${url}/_rpc_/registry/web`),
    text: await read(`${url}/text/web`),
    Prometheus: await read(`${url}/http_sd`),
    Consul: await read(`${consul}/v1/health/service/web?passing`),
    Eureka: await read(`${url}/eureka/apps`),
    Nacos: JSON.stringify(await nacos.ask("ServiceQueryRequest", { serviceName: "web" })),
    xDS: JSON.stringify((await xds.next()).resources).replaceAll("port_value", "port"),
    DNS: JSON.stringify(await resolver.resolveSrv("web.service.consul")),
  };
  for (const [protocol, text] of Object.entries(found)) {
    // As `10.0.0.1:1`, `"port": 1`, or `"$": 1`.
    const ports = [...text.matchAll(/(?:10\.0\.0\.1|"port"|"Port"|"\$"):(\d+)/g)].map(([, port]) =>
      Number(port),
    );
    const own = ports.filter((port) => port > 0 && port < 10);
    expect(
      [...new Set(own)].toSorted((left, right) => left - right),
      protocol,
    ).toEqual([1, 2, 3, 4, 5, 6]);
  }
});
