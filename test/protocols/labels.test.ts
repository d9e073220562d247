/** The version, the zone and the protocol of an instance, whichever protocol has registered it. */

import { expect, test } from "vitest";
import type { Json } from "../../src/api/types.ts";
import { defaultConfig } from "../../src/base/config/options.ts";
import { protocolMark } from "../../src/base/lib/reserved.ts";
import { gatewayRoutes } from "../../src/member/gateways.ts";
import { instanceToPut } from "../../src/protocols/common/keys/described-instance.ts";
import { consulRoutes } from "../../src/protocols/consul/routes.ts";
import { etcdServer } from "../../src/protocols/etcd/server.ts";
import { declarationDefaults } from "../../src/state/registry/declaration.ts";
import { withProtocol, zoneOf } from "../../src/state/registry/labels.ts";
import { registryLimits } from "../../src/state/registry/limits.ts";
import { EtcdClient } from "../support/clients/etcd-client.ts";
import { serveConsul } from "./consul/serve-consul.ts";
import { listen, serveHttp } from "./nacos/serve-nacos.ts";

const host = "10.0.0.1";
const labels = { version: "v2", zone: "z1" };

async function instancesAt(url: string, query: string): Promise<Json<"discovered">["instances"]> {
  const response = await fetch(`${url}/v1/services/web/instances?${query}`);
  return ((await response.json()) as Json<"discovered">).instances;
}

test("discovery by version and zone finds the instances of every protocol, and names that protocol", async () => {
  const nacos = await serveHttp({ gateways: await gatewayRoutes(defaultConfig()) });
  const { url, server } = nacos;
  const consul = `http://127.0.0.1:${await server.open(listen, consulRoutes("dc1"))}`;
  const etcdPort = await server.openProtocol(listen, (shared) => etcdServer(shared, []));
  const etcd = new EtcdClient(`http://127.0.0.1:${etcdPort}`);

  await nacos.register("own", { host, port: 1, ...labels });
  const service = { ID: "web-2", Name: "web", Address: host, Port: 2, Meta: labels };
  await fetch(`${consul}/v1/agent/service/register`, { method: "PUT", body: JSON.stringify(service) });
  const instance = { instanceId: "web-3", hostName: host, port: 3, metadata: labels };
  await fetch(`${url}/eureka/apps/WEB`, { method: "POST", body: JSON.stringify({ instance }) });
  const { id: lease } = await etcd.ask("leaseGrant", { ttl: 60 });
  const value = Buffer.from("version=v2&zone=z1");
  await etcd.ask("put", { key: Buffer.from(`rpcx/web/tcp@${host}:4`), value, lease });
  const ofNacos = { serviceName: "web", ip: host, clusterName: "z1", metadata: "version=v2" };
  await nacos.ask("POST", "ns/instance", { ...ofNacos, port: "5" });
  await nacos.ask("POST", "ns/instance", { ...ofNacos, port: "6", ephemeral: "false" });
  await nacos.connect().ask("InstanceRequest", {
    serviceName: "web",
    type: "registerInstance",
    instance: { ...ofNacos, port: 7, metadata: { version: "v2" } },
  });
  const body = new URLSearchParams({ appid: "web", hostname: "h", addrs: `${host}:8`, ...labels });
  await fetch(`${url}/discovery/register`, { method: "POST", body });
  await fetch(`${url}/_rpc_/registry/web`, { method: "POST", headers: { "X-rpc-Server": `tcp@${host}:9` } });

  const found = await instancesAt(url, "version=v2&zone=z1");
  expect(Object.fromEntries(found.map(({ port, protocol }) => [port, protocol]))).toEqual({
    1: undefined,
    2: "consul",
    3: "eureka",
    4: "etcd",
    5: "nacos",
    6: "nacos",
    7: "nacos",
    8: "discovery",
  });
  for (const one of found) expect(one).toMatchObject(labels);
  const ofHeader = (await instancesAt(url, "")).find(({ port }) => port === 9);
  expect([ofHeader?.protocol, ofHeader?.metadata]).toEqual(["header", {}]);

  const lists = [
    `${url}/v1/services/web/instances`,
    `${url}/eureka/apps`,
    `${url}/discovery/fetchs?appid=web&status=1`,
    `${consul}/v1/health/service/web`,
    `${consul}/v1/agent/services`,
    `http://127.0.0.1:${nacos.httpPort}/nacos/v1/ns/instance/list?serviceName=web`,
  ];
  for (const list of lists) {
    const text = await (await fetch(list)).text();
    expect([text.includes(host), text.includes(protocolMark)], list).toEqual([true, false]);
  }
});

test("a Consul service reads back as it was registered, and its Locality wins over Meta.zone", async () => {
  const { url, put, read } = await serveConsul();
  await put("/agent/service/register", { ID: "a", Name: "web", Address: host, Meta: labels });
  await put("/agent/service/register", { ID: "b", Name: "web", Meta: labels, Locality: { Zone: "z2" } });
  const { body } = await read("/agent/service/a");
  expect([body.Meta, body.Locality]).toEqual([labels, undefined]);
  expect((await instancesAt(url, "")).map(({ zone }) => zone)).toEqual(["z1", "z2"]);
});

test("metadata is only metadata in our own API, which has fields for the version and the zone", async () => {
  const { url, register } = await serveHttp();
  await register("own", { host, port: 1, metadata: labels });
  expect(await instancesAt(url, "version=v2")).toEqual([]);
});

test("a Dubbo provider has the zone of its URL", () => {
  const provider = encodeURIComponent(`dubbo://${host}:20880/a.Pay?version=1.0&zone=z1`);
  const { declared } = instanceToPut("zookeeper", `dubbo/a.Pay/providers/${provider}`, new Uint8Array())!;
  expect([declared.version, zoneOf(declared)]).toEqual(["1.0", "z1"]);
});

test("an instance with the most metadata that is allowed still registers, without its protocol", () => {
  const metadata = Array.from({ length: registryLimits.metadataPairs }, (_, i) => [`k${i}`, ""] as const);
  const declared = { host, port: 1, ...declarationDefaults, metadata };
  expect(withProtocol("nacos", declared)).toBe(declared);
});
