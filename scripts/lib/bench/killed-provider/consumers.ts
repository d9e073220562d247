// How a consumer keeps its list current in each protocol.

import { Resolver } from "node:dns/promises";
import { connect } from "node:http2";
import { setTimeout as sleep } from "node:timers/promises";
import { Registry } from "../../../../src/client/registry.ts";
import { watchRequest, watchResponse, eventTypes } from "../../../../src/protocols/etcd/messages.ts";
import { grpcPortOffset } from "../../../../src/protocols/nacos/grpc/server.ts";
import { any, clusterLoadAssignment, discoveryResponse } from "../../../../src/protocols/xds/messages.ts";
import { typeUrls } from "../../../../src/protocols/xds/resources.ts";
import { MessageReader } from "../../../../src/serving/listeners/grpc/framing.ts";
import { withPrefix } from "../../../../test/support/clients/grpc-frame.ts";
import { ZooKeeperClient } from "../../../../test/support/clients/zookeeper-client.ts";
import { checkEveryMs, NacosConnection, requests } from "../nacos-connection.ts";
import { http, open, type Ports } from "../protocols/clients.ts";
import { XdsConnection } from "../xds-connection.ts";

/** Runs until `signal` aborts, and calls `listed` with the ports of the instances that it would call. */
export type Consume = (
  at: Ports,
  service: string,
  listed: (ports: readonly number[]) => void,
  signal: AbortSignal,
) => Promise<void>;

function numbersIn(text: string, pattern: RegExp): readonly number[] {
  return Array.from(text.matchAll(pattern), ([, digits]) => Number(digits));
}

/** Consumers start at different times, so the second poll comes after a random part of the interval. */
async function poll(everyMs: number, signal: AbortSignal, ask: () => Promise<unknown>): Promise<never> {
  for (let pauseMs = Math.random() * everyMs; ; pauseMs = everyMs) {
    await ask();
    await sleep(pauseMs, null, { signal });
  }
}

/** Our client prefers other instances to a suspect one. */
export function native(suspects: "listed" | "avoided"): Consume {
  return async (at, name, listed, signal) => {
    await using registry = new Registry({ servers: [`http://127.0.0.1:${at.http}`] });
    const service = registry.service(name);
    await poll(5, signal, async () =>
      listed(
        service.instances
          .filter(({ suspect }) => suspects === "listed" || suspect !== true)
          .map(({ port }) => port),
      ),
    );
  };
}

export const etcd: Consume = async (at, service, listed, signal) => {
  const session = connect(`http://127.0.0.1:${at.etcd}`).on("error", () => {});
  signal.addEventListener("abort", () => session.destroy());
  const stream = open(session, "/etcdserverpb.Watch/Watch");
  const [key, rangeEnd] = [Buffer.from(`rpcx_path/${service}/`), Buffer.from(`rpcx_path/${service}0`)];
  stream.write(withPrefix(watchRequest.encode({ create: { key, rangeEnd, startRevision: 1 } })));
  const ports = new Set<number>();
  for await (const { events } of new MessageReader(stream, Infinity, (bytes) =>
    watchResponse.decode(bytes),
  )) {
    for (const { type, kv } of events) {
      const port = Number(Buffer.from(kv!.key).toString().split(":")[1]);
      if (type === eventTypes.put) ports.add(port);
      else ports.delete(port);
    }
    listed([...ports]);
  }
};

export const zookeeper: Consume = async (at, service, listed, signal) => {
  const client = await new ZooKeeperClient(at.zookeeper).start(60_000);
  signal.addEventListener("abort", () => client.disconnect());
  for (;;) {
    const seen = client.events.length;
    listed(numbersIn((await client.children(`/rpcx_path/${service}`, true)).join(), /:(\d+)/g));
    // The request also keeps the session.
    await Promise.race([client.untilEvents(seen + 1), sleep(10_000, null, { signal })]);
  }
};

export const consul: Consume = async (at, service, listed, signal) => {
  for (let index = "0"; ;) {
    const url = `http://127.0.0.1:${at.consul}/v1/health/service/${service}?passing&wait=1m&index=${index}`;
    const response = await fetch(url, { signal });
    const entries = (await response.json()) as readonly { readonly Service: { readonly Port: number } }[];
    index = response.headers.get("x-consul-index")!;
    listed(entries.map(({ Service }) => Service.Port));
  }
};

export const eureka: Consume = (at, service, listed, signal) =>
  poll(30_000, signal, async () => {
    const body = await http(at.http, "/eureka")("GET", `/apps/${service}`, null, {
      accept: "application/xml",
    });
    const up = body.split("<instance>").filter((one) => one.includes("<status>UP<"));
    listed(numbersIn(up.join(), /<port[^>]*>(\d+)/g));
  });

export const nacos: Consume = async (at, service, listed, signal) => {
  const connection = new NacosConnection(at.nacos + grpcPortOffset, {
    pushed: (list) => listed(numbersIn(list, /"port":(\d+)/g)),
    broke: () => listed([]),
  });
  signal.addEventListener("abort", () => connection.close());
  connection.setUp();
  await connection.ask(requests.subscribe(service));
  await poll(checkEveryMs, signal, () => connection.ask(requests.healthCheck));
};

export const xds: Consume = async (at, service, listed, signal) => {
  const connection = new XdsConnection(at.xds, service, (response) => {
    const { typeUrl, resources } = discoveryResponse.decode(response);
    if (typeUrl !== typeUrls.endpoints) return;
    const localities = resources.flatMap(
      (one) => clusterLoadAssignment.decode(any.decode(one).value).endpoints,
    );
    // Clients use the localities of the first priority, and there the endpoints that are not unhealthy or draining.
    const used = localities
      .filter(({ priority }) => priority === 0)
      .flatMap(({ lbEndpoints }) => lbEndpoints);
    listed(
      used
        .filter(({ healthStatus }) => healthStatus <= 1)
        .map(({ endpoint }) => endpoint!.address!.socketAddress!.portValue),
    );
  });
  signal.addEventListener("abort", () => connection.close());
};

export const dns: Consume = (at, service, listed, signal) =>
  poll(1_000, signal, async () => {
    // A resolver has a cache of its own.
    const resolver = new Resolver();
    resolver.setServers([`127.0.0.1:${at.dns}`]);
    listed((await resolver.resolveSrv(`${service}.service.consul`)).map(({ port }) => port));
  });
