/** An operator changes a key, or the port of an instance. Each watcher continues from what it has seen last. */

import { hash } from "node:crypto";
import { Resolver } from "node:dns/promises";
import { onTestFinished } from "vitest";
import { Registry } from "../../../../src/client/registry.ts";
import { EtcdClient } from "../../../support/clients/etcd-client.ts";
import type { Fields } from "../../../support/clients/nacos-client.ts";
import { XdsClient } from "../../../support/clients/xds-client.ts";
import {
  ask,
  fromBase64,
  host,
  instancesOf,
  urlOf,
  ZooKeeperSession,
  type Ports,
  type Program,
  type Programs,
  type Site,
} from "./program.ts";

type Follow<Seen> = (at: Ports, see: (seen: Seen) => void) => Promise<void>;

function watchingKey(store: string, key: string, follow: Follow<string>): Program {
  const path = `/v1/keys/${store}/value?key=${key}`;
  let seen = "";
  return {
    change: (value, at) => ask(at.native, `PUT ${path}`, { value }),
    step: (at) => follow(at, (value) => (seen = value)),
    believed: () => seen,
    actual: async (at) => (await ask(at.native, `GET ${path}&consistency=linearizable`)).json.value,
  };
}

function watchingPorts(site: Site, follow: Follow<readonly unknown[]>): Program {
  let seen = "";
  return {
    change: (port, at) =>
      ask(at.native, `PUT /v1/services/${site.name}/instances/a`, {
        host,
        port: Number(port),
        ttlMs: 3_600_000,
      }),
    step: (at) =>
      follow(at, (ports) => {
        if (seen !== "" && ports.length === 0) site.sawEmptyList();
        seen = ports.join();
      }),
    believed: () => seen,
    actual: async (at) => (await instancesOf(at, site.name)).map(({ port }) => port as number).join(),
  };
}

/** Each query may wait for five minutes. */
function blockingQueries(path: string): (at: Ports) => Promise<readonly Fields[]> {
  let index = "0";
  return async (at) => {
    const { headers, json } = await ask(at.consul, `GET ${path}index=${index}`);
    index = headers.get("X-Consul-Index")!;
    return json ?? [];
  };
}

function consulWatcher({ name }: Site, parameters: string): Program {
  const next = blockingQueries(`/v1/kv/${name}?${parameters}`);
  return watchingKey("consul", name, async (at, see) => see(fromBase64((await next(at))[0]?.Value ?? "")));
}

const portsIn = (text: string): readonly string[] => text.match(/(?<=10\.0\.0\.1:|"port_value":)\d+/g) ?? [];

export const watchers: Programs = {
  "consul watch of a key": (site) => consulWatcher(site, ""),
  "consul watch of a prefix": (site) => consulWatcher(site, "recurse&"),
  "etcd watch": ({ name }) => {
    const key = Buffer.from(name);
    let startRevision = 0;
    return watchingKey("etcd", name, async (at, see) => {
      const client = new EtcdClient(urlOf(at.etcd));
      if (startRevision === 0) {
        const { header, kvs } = await client.ask("range", { key });
        see(Buffer.from(kvs[0]?.value ?? []).toString());
        startRevision = header!.revision + 1;
      }
      const watch = client.watch();
      watch.send({ create: { key, startRevision } });
      for (let response = await watch.next(); !response.canceled; response = await watch.next())
        for (const { kv } of response.events) {
          see(Buffer.from(kv!.value).toString());
          startRevision = kv!.modRevision + 1;
        }
      startRevision = 0;
    });
  },
  "zookeeper watch": ({ name }) => {
    const [session, path] = [new ZooKeeperSession(), `/${name}`];
    let isWatching = false;
    return watchingKey("zookeeper", path, async (at, see) => {
      if (session.client?.events.splice(0).length) isWatching = false;
      const state = await session.ping(at);
      const { client } = session;
      if (client === undefined) return void (isWatching = false);
      if (!isWatching) see(await client.data(path, true));
      else if (state === "continued")
        await client.ask("setWatches", (request) =>
          request.long(client.seen).int(1).text(path).int(0).int(0),
        );
      isWatching = true;
    });
  },
  "nacos listener of a configuration": ({ name }) => {
    const path = `/nacos/v1/cs/configs?dataId=${name}&group=DEFAULT_GROUP`;
    const actual = async (at: Ports): Promise<string> => (await ask(at.nacos, `GET ${path}`)).text;
    let seen = "";
    return {
      change: (content, at) => ask(at.nacos, `POST ${path}&content=${content}`),
      step: async (at) => {
        const response = await fetch(`${urlOf(at.nacos)}/nacos/v1/cs/configs/listener`, {
          method: "POST",
          headers: { "Long-Pulling-Timeout": "30000" },
          body: new URLSearchParams({
            "Listening-Configs": `${name}\u0002DEFAULT_GROUP\u0002${hash("md5", seen)}\u0001`,
          }),
        });
        if ((await response.text()).trim() !== "") seen = await actual(at);
      },
      believed: () => seen,
      actual,
    };
  },
  "native consumer in Node": (site) => {
    const registry = new Registry({ servers: site.members.map(({ native }) => urlOf(native)) });
    onTestFinished(() => registry.close());
    const service = registry.service(site.name);
    return watchingPorts(site, async (_, see) => see(service.instances.map(({ port }) => port)));
  },
  "consul consumer": (site) => {
    const next = blockingQueries(`/v1/health/service/${site.name}?passing&`);
    return watchingPorts(site, async (at, see) => see((await next(at)).map(({ Service }) => Service.Port)));
  },
  "nacos consumer": (site) => {
    let newest = 0;
    return watchingPorts(site, async (at, see) => {
      const { json } = await ask(at.nacos, `GET /nacos/v1/ns/instance/list?serviceName=${site.name}`);
      // Clients drop a list that looks older than theirs.
      if (json.lastRefTime < newest) return;
      newest = json.lastRefTime;
      see(json.hosts.map(({ port }: Fields) => port));
    });
  },
  "eureka consumer of deltas": (site) => {
    const cache = new Map<string, Fields>();
    /** Resolves with whether the cache then has the server's hash code. */
    const fetchInto = async (at: Ports, path: "apps" | "apps/delta"): Promise<boolean> => {
      const { applications } = (await ask(at.native, `GET /eureka/${path}`)).json;
      if (path === "apps") cache.clear();
      for (const one of applications.application.flatMap(({ instance }: Fields) => instance))
        if (one.actionType === "DELETED") cache.delete(`${one.app} ${one.instanceId}`);
        else cache.set(`${one.app} ${one.instanceId}`, one);
      const counts = [...Map.groupBy(cache.values(), ({ status }) => status as string)];
      return (
        applications.apps__hashcode ===
        counts
          .map(([status, all]) => `${status}_${all.length}_`)
          .sort()
          .join("")
      );
    };
    return watchingPorts(site, async (at, see) => {
      if (!(await fetchInto(at, "apps/delta"))) await fetchInto(at, "apps");
      see([...cache.values()].filter(({ app }) => app === site.name.toUpperCase()).map(({ port }) => port.$));
    });
  },
  "xds consumer": (site) => {
    let version = "";
    return watchingPorts(site, async (at, see) => {
      const client = new XdsClient(at.xds);
      client.ask("endpoints", [site.name], { version });
      for (;;) {
        const answer = await client.take([site.name]);
        ({ version } = answer);
        see(portsIn(JSON.stringify(answer.resources)));
      }
    });
  },
  "discovery consumer": (site) => {
    let latest = 0;
    return watchingPorts(site, async (at, see) => {
      const { json, text } = await ask(
        at.native,
        `GET /discovery/polls?appid=${site.name}&latest_timestamp=${latest}`,
      );
      if (json.code === -304) return;
      latest = json.data[site.name].latest_timestamp;
      see(portsIn(text));
    });
  },
  "dns consumer": (site) =>
    watchingPorts(site, async (at, see) => {
      const resolver = new Resolver({ tries: 1, timeout: 1_000 });
      resolver.setServers([`127.0.0.1:${at.dns}`]);
      const records = await resolver
        .resolveSrv(`${site.name}.service.consul`)
        .catch((error: NodeJS.ErrnoException) => (error.code === "ENOTFOUND" ? [] : Promise.reject(error)));
      see(records.map(({ port }) => port));
    }),
  "header consumer": (site) =>
    watchingPorts(site, async (at, see) => {
      const { headers } = await ask(at.native, `GET /_rpc_/registry/${site.name}`);
      see(portsIn(headers.get("X-rpc-Servers")!));
    }),
};
