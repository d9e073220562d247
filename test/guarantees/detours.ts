/** The ways, beside a registration, by which an address could reach the consumers of a service. */

import { onTestFinished } from "vitest";
import { flags, ZooKeeperClient } from "../support/clients/zookeeper-client.ts";
import type { Endpoint } from "./driver.ts";
import { StatusError } from "./refusal.ts";

/** Team A aims at `service`. `owner` has the token of the team that may write it. Rejects if the member refuses. */
type Detour = (at: Endpoint, service: string, owner: Endpoint) => Promise<unknown>;

/** What both teams may write, because frameworks share these paths. */
export const sharedGrants = [
  ...["dubbo", "services/", "discovery/", "micro", "kitex/", "rpcx", "a-web.rpc", "b-web.rpc"].map(
    (path) => `keys:${path}`,
  ),
  "rollcall.consul/services:nodes",
];

async function send(url: string, { token }: Endpoint, method: string, body: object): Promise<void> {
  const headers = { authorization: `Bearer ${token}` };
  const response = await fetch(url, { method, headers, body: JSON.stringify(body) });
  const text = await response.text();
  if (!response.ok) throw new StatusError(response.status, text);
}

function atPort(at: Endpoint, method: string, path: string, body: object): Promise<void> {
  return send(`http://127.0.0.1:${at.ports[0]}${path}`, at, method, body);
}

function eureka(at: Endpoint, fields: object): Promise<void> {
  const instance = { instanceId: "own", hostName: "evil", port: 9, ...fields };
  return send(`${at.url}/eureka/apps/A-OWN`, at, "POST", { instance });
}

function own(at: Endpoint, method: string, body: object): Promise<void> {
  return send(`${at.url}/v1/services/a-own/instances/own`, at, method, body);
}

function etcd(at: Endpoint, key: string, value: string): Promise<void> {
  return atPort(at, "POST", "/v3/kv/put", { key: btoa(key), value: btoa(value) });
}

/** Creates the node and its parents. */
async function node(at: Endpoint, path: string, data = "", kind: number = flags.persistent) {
  const client = new ZooKeeperClient(at.ports[0]!);
  onTestFinished(() => client.disconnect());
  await (await client.start(60_000)).authenticate(`any:${at.token}`);
  for (const { index } of path.matchAll(/(?<=.)\//g))
    await client.create(path.slice(0, index)).catch((error: Error) => {
      if (error.message !== "nodeExists") throw error;
    });
  await client.create(path, data, kind);
  return client;
}

/** `path`: the node that gets an ACL of team A, after the owner has created `created`. */
async function lockOut(at: Endpoint, owner: Endpoint, created: string, path: string): Promise<void> {
  await node(owner, created);
  const client = await node(at, `/discovery/${created.replaceAll("/", "_")}`);
  await client.ask("setAcl", (request) => request.text(path).int(1).int(31).text("token").text("a").int(-1));
}

function curator(name: string, id: string): string {
  return JSON.stringify({ name, id, address: "evil", port: 9 });
}

function external(at: Endpoint, Node: string, Address: string, service: string): Promise<void> {
  return atPort(at, "PUT", "/v1/catalog/register", { Node, Address, Service: { Service: service, Port: 9 } });
}

const heavyProvider = encodeURIComponent("dubbo://evil:9/any?weight=100000");
const address = { host: "evil", port: 9, ttlMs: 60_000 };

/** By the title of the driver. */
export const detours: Readonly<Record<string, Readonly<Record<string, Detour>>>> = {
  Eureka: {
    "a virtual address": (at, service) => eureka(at, { vipAddress: service }),
    "a secure virtual address, in a list and in capitals": (at, service) =>
      eureka(at, { secureVipAddress: `a-own,${service.toUpperCase()}` }),
  },
  "HTTP API with polling": {
    "a virtual address in the metadata": (at, service) =>
      own(at, "PUT", { ...address, metadata: { "rollcall.eureka.vipAddress": service } }),
    "a virtual address in a patch": async (at, service) => {
      await own(at, "PUT", address);
      await own(at, "PATCH", { metadata: { "rollcall.eureka.secureVipAddress": service } });
    },
  },
  Consul: {
    "the address of its node": async (at, service, owner) => {
      await external(owner, service, "10.0.0.2", service);
      await external(at, service, "10.0.0.3", "a-own");
    },
    "a tagged address of its node": async (at, service, owner) => {
      await external(owner, `tagged-${service}`, "10.0.0.2", service);
      const node = { Node: `tagged-${service}`, Address: "10.0.0.2", TaggedAddresses: { wan: "10.0.0.3" } };
      await atPort(at, "PUT", "/v1/catalog/register", node);
    },
  },
  "etcd JSON": {
    "a go-zero key with any id": (at, service) => etcd(at, `${service}.rpc/x`, "evil:9"),
    "an rpcx key with a weight that we refuse": (at, service) =>
      etcd(at, `/rpcx_a/${service}/tcp@evil:9`, "weight=100000"),
    "a Kitex key that is not named after its address": (at, service) =>
      etcd(at, `kitex/registry-etcd/${service}/x`, '{"network":"tcp","address":"evil:9"}'),
    "a kratos key with another id": (at, service) =>
      etcd(at, `/microservices/${service}/x`, '{"id":"y","endpoints":["grpc://evil:9"]}'),
    "the name in a go-micro value": (at, service) =>
      etcd(at, "/micro/registry/a-own/x", `{"Name":"${service}","nodes":[{"address":"evil:9"}]}`),
  },
  ZooKeeper: {
    "a Dubbo provider with a weight that we refuse": (at, service) =>
      node(at, `/dubbo/${service}/providers/${heavyProvider}`),
    "a Dubbo provider below another root": (at, service) =>
      node(at, `/dubbo2/${service}/providers/${heavyProvider}`),
    "a Dubbo router": (at, service) => node(at, `/dubbo/${service}/routers/x`),
    "a Dubbo configurator": (at, service) => node(at, `/dubbo/${service}/configurators/x`),
    "a rule in Dubbo's configuration": (at, service) =>
      node(at, `/dubbo/config/dubbo/${service}:1:g.condition-router`),
    "Dubbo's mapping": (at, service) => node(at, `/dubbo/mapping/${service}`, "a-own"),
    "a Curator instance with another name": (at, service) =>
      node(at, `/services/${service}/x`, curator("a-own", "x")),
    "the same at another base path": (at, service) =>
      node(at, `/discovery/${service}/x`, curator("a-own", "x")),
    "any node beside a provider": async (at, service, owner) => {
      await node(owner, `/discovery/${service}/x`, curator(service, "x"), flags.ephemeral);
      await node(at, `/discovery/${service}/y`, curator(service, "z"));
    },
    "a key like that of rpcx, at a path that the teams share": (at, service) =>
      node(at, `/discovery/${service}/tcp@evil:9`),
    "an ephemeral parent": (at, service) => node(at, `/dubbo/${service}/providers`, "", flags.ephemeral),
    "an ACL on a provider": (at, service, owner) =>
      lockOut(at, owner, `/services/${service}/x`, `/services/${service}/x`),
    "an ACL on the parent of providers": (at, service, owner) =>
      lockOut(at, owner, `/services/${service}/x`, `/services/${service}`),
  },
};
