/** The providers and consumers of one day. They run until this process ends. */

import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import type { Registry } from "../../../../src/client/registry.ts";
import { freePortRun } from "../../../../test/support/free-ports.ts";
import { consulHttp, consulTtl } from "./clients/consul.ts";
import { etcd } from "./clients/etcd.ts";
import { eureka } from "./clients/eureka.ts";
import { nacos } from "./clients/nacos.ts";
import { follow, node } from "./clients/node.ts";
import { zooKeeper } from "./clients/zookeeper.ts";
import { Losses } from "./losses.ts";
import type { Site } from "./site.ts";

const protocols = [node, nacos, eureka, consulHttp, consulTtl, zooKeeper, etcd];
const [namespace, port] = ["default", await freePortRun([0])];
const serviceSizes = [1, 2, 3, 20];

/** Providers start at different times, so that they do not renew in step. */
const startWithinMs = 20_000;

/**
 * Each service has one consumer of its own protocol behind the balancer. A second one uses `direct`, and so also sees
 * what is removed while the clients are cut off. Returns the losses by protocol.
 */
export function startFleet(site: Site, direct: Registry): ReadonlyMap<string, Losses> {
  const all = new Map<string, Losses>();
  for (const [p, protocol] of protocols.entries()) {
    const losses = new Losses();
    all.set(protocol.title, losses);
    for (const [s, size] of serviceSizes.entries()) {
      const service = `${protocol.title.toLowerCase().replace(" ", "-")}-${size}.rpc`;
      const hosts = Array.from({ length: size }, (_, i) => `127.0.${10 * (p + 1) + s}.${i + 1}`);
      const addresses = hosts.map((host) => `${host}:${port}`);
      for (const host of hosts)
        createServer((_, response) => void site.balancer.crossed().then(() => response.end())).listen(
          port,
          host,
        );
      for (const host of hosts)
        void sleep(Math.random() * startWithinMs).then(() =>
          protocol.provide(site, {
            namespace,
            service,
            host,
            port,
            signal: new AbortController().signal,
            gaveUp: () => losses.gaveUp(`${host}:${port}`),
          }),
        );
      void protocol.consume(site, { namespace, service }, losses.consumer(addresses));
      follow(direct, { namespace, service }, losses.consumer(addresses));
    }
  }
  return all;
}
