/** Living providers of each protocol. Each service has a consumer of its own protocol, and one that asks DNS. */

import { Resolver } from "node:dns/promises";
import { consulTtl } from "../../bad-days/clients/consul.ts";
import { etcd } from "../../bad-days/clients/etcd.ts";
import { nacos } from "../../bad-days/clients/nacos.ts";
import { node } from "../../bad-days/clients/node.ts";
import { repeat, type Deliver, type Protocol, type Target } from "../../bad-days/clients/protocol.ts";
import { zooKeeper } from "../../bad-days/clients/zookeeper.ts";
import { Losses } from "../../bad-days/losses.ts";
import { timeOfDay, type Report } from "../report.ts";
import { Counter } from "./counter.ts";

const protocols = [consulTtl, nacos, etcd, zooKeeper, node];
const dnsEveryMs = 500;
const newForMs = 5_000;
const [namespace, port] = ["default", 8080];

interface Service {
  readonly name: string;
  readonly protocol: Protocol;
  readonly hosts: string[];
}

interface Consumer {
  readonly title: string;
  readonly service: Service;
  list: readonly string[];
  judge: Deliver;
}

export class Fleet {
  readonly queries = new Counter();
  readonly #target: Target;
  readonly #services: readonly Service[];
  readonly #consumers: Consumer[] = [];
  readonly #disappearances: string[] = [];
  #losses = new Losses();

  constructor(target: Target, dnsAddress: string) {
    this.#target = target;
    this.#services = protocols.map((protocol) => {
      const name = `${protocol.title.toLowerCase().replace(" ", "-")}.rpc`;
      const service = { name, protocol, hosts: [] };
      const deliverHosts = this.#consumer(protocol.title, service);
      void protocol.consume(target, { namespace, service: name }, (addresses) =>
        deliverHosts(addresses.map((address) => address.split(":")[0]!)),
      );
      const deliver = withoutNewHosts(this.#consumer("DNS", service));
      const query = async (): Promise<void> => deliver(await resolve(dnsAddress, name));
      void repeat(dnsEveryMs, () => this.queries.count(`the query for ${name}`, query));
      return service;
    });
  }

  get unsettled(): readonly string[] {
    return this.#consumers.flatMap(({ title, service, list }) => {
      const missing = service.hosts.filter((host) => !list.includes(host));
      return missing.length === 0 ? [] : `${title} lacks ${missing.join(", ")}`;
    });
  }

  /** Adds a provider to each service. A consumer that hangs loses nothing, but it misses this provider. */
  grow(): void {
    for (const [i, { name, protocol, hosts }] of this.#services.entries()) {
      const host = `127.0.${i + 1}.${hosts.length + 1}`;
      hosts.push(host);
      void protocol.provide(this.#target, {
        namespace,
        service: name,
        host,
        port,
        signal: new AbortController().signal,
        gaveUp: () => this.#losses.gaveUp(host),
      });
    }
  }

  endStep(): Pick<Report, "dns" | "providers" | "lostProviders" | "givenUp" | "disappearances"> {
    const { lost, givenUp } = this.#losses.outcome(0);
    this.#losses = new Losses();
    for (const consumer of this.#consumers) {
      consumer.judge = this.#losses.consumer(consumer.service.hosts);
      consumer.judge(consumer.list);
    }
    return {
      dns: this.queries.endStep(),
      providers: this.#services.flatMap(({ hosts }) => hosts).length,
      lostProviders: lost,
      givenUp,
      disappearances: this.#disappearances.splice(0),
    };
  }

  #consumer(kind: string, service: Service): Deliver {
    const title = `the ${kind} consumer of ${service.name}`;
    const consumer: Consumer = { title, service, list: [], judge: this.#losses.consumer(service.hosts) };
    this.#consumers.push(consumer);
    return (list) => {
      const gone = consumer.list.filter((host) => !list.includes(host));
      if (gone.length > 0) this.#disappearances.push(`${timeOfDay()} ${title} lost ${gone.join(", ")}`);
      consumer.list = list;
      consumer.judge(list);
    };
  }
}

/** Each query may reach another member, which need not know a new provider yet. That is no loss. */
function withoutNewHosts(deliver: Deliver): Deliver {
  let sinceMs = new Map<string, number>();
  return (hosts) => {
    const nowMs = performance.now();
    sinceMs = new Map(hosts.map((host) => [host, sinceMs.get(host) ?? nowMs]));
    deliver(hosts.filter((host) => nowMs - sinceMs.get(host)! >= newForMs));
  };
}

function resolve(server: string, service: string): Promise<readonly string[]> {
  // A new resolver has no cache, and has not shortened its timeout after fast responses.
  const resolver = new Resolver({ timeout: 2_000, tries: 1 });
  resolver.setServers([server]);
  return resolver.resolve4(`${service}.service.consul`).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOTFOUND" || error.code === "ENODATA") return [];
    throw error;
  });
}
