/** Each provider has its version in the metadata `v`. It registers when that changes, and when it is told to. */

import { onTestFinished } from "vitest";
import { Registry } from "../../../../src/client/registry.ts";
import { freePorts } from "../../../support/machine/free-ports.ts";
import { NacosClient } from "../../../support/clients/nacos-client.ts";
import { ShellProcess } from "../../../support/machine/shell-process.ts";
import { flags } from "../../../support/clients/zookeeper-client.ts";
import {
  ask,
  EtcdLease,
  host,
  instancesOf,
  ttlMs,
  urlOf,
  ZooKeeperSession,
  type Ports,
  type Program,
  type Programs,
  type Site,
} from "./program.ts";

interface Provider {
  register(at: Ports, v: string): Promise<unknown>;
  /** Resolves with false if the provider must register again. Absent where a real client does all that. */
  beat?(at: Ports): Promise<boolean>;
  /** Whether its key has its lease. Otherwise it is listed only for now. */
  ownsKey?(at: Ports): Promise<boolean>;
}

function providing(site: Site, provider: Provider): Program {
  let wanted = "";
  let registered = "";
  return {
    change: (version) => void (wanted = version),
    step: async (at) => {
      if (registered !== "" && (await provider.beat?.(at)) === false) {
        registered = "";
        if ((await instancesOf(at, site.name)).length === 0) site.sawEmptyList();
      }
      const version = wanted;
      if (registered !== version) await provider.register(at, version);
      registered = version;
    },
    believed: () => wanted,
    actual: async (at) => {
      if ((await provider.ownsKey?.(at)) === false) return "a key of another session";
      return (await instancesOf(at, site.name)).map(({ metadata }) => metadata.v as string).join();
    },
  };
}

export const providers: Programs = {
  "native provider": (site) => {
    const path = `/v1/services/${site.name}/instances/a`;
    return providing(site, {
      register: (at, v) => ask(at.native, `PUT ${path}`, { host, port: 1, ttlMs, metadata: { v } }),
      beat: async (at) => (await ask(at.native, `POST ${path}/renew`)).isFound,
    });
  },
  "native provider in Node": async (site) => {
    const registry = new Registry({ servers: site.members.map(({ native }) => urlOf(native)) });
    onTestFinished(() => registry.close());
    const registration = await registry.register({ service: site.name, host, port: 2, ttlMs: ttlMs / 2 });
    return providing(site, { register: (_, v) => registration.update({ metadata: { v } }) });
  },
  "consul provider": (site) => {
    const service = {
      Name: site.name,
      Address: host,
      Port: 3,
      Check: { TTL: `${ttlMs}ms`, Status: "passing" },
    };
    return providing(site, {
      register: (at, v) => ask(at.consul, "PUT /v1/agent/service/register", { ...service, Meta: { v } }),
      beat: async (at) => (await ask(at.consul, `PUT /v1/agent/check/pass/service:${site.name}`)).isFound,
    });
  },
  "consul provider at an agent": async (site) => {
    const [port = 0] = await freePorts(1);
    const servers = site.members.map(({ consul }) => `127.0.0.1:${consul}`).join();
    const options = `--advertise 127.0.0.7 --http-port ${port} --dns-port -1 --server ${servers}`;
    await new ShellProcess(`./scripts/rollcall agent ${options}`).printed("agent started");
    return providing(site, {
      register: (_, v) =>
        ask(port, "PUT /v1/agent/service/register", { Name: site.name, Port: 4, Meta: { v } }),
    });
  },
  "etcd provider": (site) => {
    const [lease, key] = [new EtcdLease(), `/microservices/${site.name}/a`];
    const service = { id: "a", name: site.name, endpoints: [`grpc://${host}:5`] };
    return providing(site, {
      register: async (at, v) => {
        if (!(await lease.keepAlive(at))) await lease.keepAlive(at);
        await lease.put(at, key, JSON.stringify({ ...service, metadata: { v } }));
      },
      beat: (at) => lease.keepAlive(at),
      ownsKey: (at) => lease.owns(at, key),
    });
  },
  "zookeeper provider": (site) => {
    const [session, path] = [new ZooKeeperSession(), `/rpcx/${site.name}/tcp@${host}:6`];
    return providing(site, {
      register: async (at, v) => {
        await session.ping(at);
        for (const parent of ["/rpcx", `/rpcx/${site.name}`]) await session.write(parent, "");
        await session.write(path, `v=${v}`, flags.ephemeral);
      },
      beat: async (at) => (await session.ping(at)) !== "expired",
      ownsKey: () => session.owns(path),
    });
  },
  "nacos provider over HTTP": (site) => {
    const query = `serviceName=${site.name}&ip=${host}&port=7`;
    return providing(site, {
      register: (at, v) => ask(at.nacos, `POST /nacos/v1/ns/instance?${query}&metadata=v=${v}`),
      beat: async (at) =>
        (await ask(at.nacos, `PUT /nacos/v1/ns/instance/beat?${query}`)).json.code === 10_200,
    });
  },
  "nacos provider over gRPC": (site) => {
    const request = { serviceName: site.name, groupName: "DEFAULT_GROUP", type: "registerInstance" };
    let client: NacosClient | undefined;
    const succeeds = async (type: string, fields = {}): Promise<boolean> => {
      const answer = await client!.ask(type, fields).catch(() => null);
      if (answer?.[1].resultCode === 200) return true;
      client!.kill();
      client = undefined;
      return false;
    };
    return providing(site, {
      register: async (at, v) => {
        if (client === undefined)
          (client = new NacosClient(at.nacos + 1_000)).say("ConnectionSetupRequest", {});
        const instance = { ip: host, port: 8, metadata: { v } };
        if (!(await succeeds("InstanceRequest", { ...request, instance }))) throw new Error("not registered");
      },
      beat: async () => client !== undefined && succeeds("HealthCheckRequest"),
    });
  },
  "eureka provider": (site) => {
    const instance = { instanceId: "a", hostName: host, port: 9 };
    return providing(site, {
      register: (at, v) =>
        ask(at.native, `POST /eureka/apps/${site.name}`, { instance: { ...instance, metadata: { v } } }),
      beat: async (at) => (await ask(at.native, `PUT /eureka/apps/${site.name}/a`)).isFound,
    });
  },
  "discovery provider": (site) => {
    const query = `appid=${site.name}&hostname=a`;
    return providing(site, {
      register: async (at, v) => {
        const { json, text } = await ask(
          at.native,
          `POST /discovery/register?${query}&addrs=grpc://${host}:10&metadata={"v":"${v}"}`,
        );
        if (json.code !== 0) throw new Error(text);
      },
      beat: async (at) => {
        const { json, text } = await ask(at.native, `POST /discovery/renew?${query}`);
        if (json.code !== 0 && json.code !== -404) throw new Error(text);
        return json.code === 0;
      },
    });
  },
};
