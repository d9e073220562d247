/** The providers and consumers of one day. They run until they die, or this process ends. */

import { setTimeout as sleep } from "node:timers/promises";
import { Registry } from "../../../../src/client/registry.ts";
import type { MemberProcess } from "../../../../test/support/clusters/member-process.ts";
import { waitFor } from "../../../../test/support/time/wait-for.ts";
import type { Bound, Death } from "./bounds.ts";
import { callEveryMs, ProviderServer } from "./calls.ts";
import { follow } from "./clients/node.ts";
import { addressOf, type Protocol, type Service, type Target } from "./clients/protocol.ts";
import { Losses } from "./losses.ts";
import { sumOfCalls, type Row } from "./report.ts";
import { rolesOf, type Namespace, type Roles, type Site } from "./site.ts";
import { longest } from "./stays.ts";
import { WatchedService } from "./watched-service.ts";

/** Providers that start and die together. Each protocol gets them all, in services of its own. */
export interface Plan {
  /** How many providers each service gets. Several plans may add to one service. */
  readonly services: Readonly<Record<string, number>>;
  /** Protocols without namespaces have no providers outside `default`. */
  readonly namespace?: Namespace;
  /** Their way to the members, instead of the balancer: only one member, or the second balancer. */
  readonly via?: keyof Roles | "second balancer";
  /** False: their services are only the day's background, and count in no figure. */
  readonly isMeasured?: boolean;
  /** They take the addresses of these dead providers. */
  readonly addressesOf?: Group;
}

/** The running providers of a plan. */
export interface Group {
  readonly pods: readonly Pod[];
  /** The only member that they use, if the plan names one. */
  readonly member: MemberProcess | undefined;
  readonly kill: (bound: Bound) => void;
  readonly vanish: (bound: Bound) => void;
}

interface Pod {
  readonly watched: WatchedService;
  readonly host: string;
  readonly address: string;
  readonly server: ProviderServer;
  readonly die: (death: Death) => void;
}

/** Real clients need long to start on a busy machine. */
const listedWithinMs = 150_000;

export class Fleet {
  readonly #site: Site;
  readonly #direct: Registry;
  readonly #losses: ReadonlyMap<Protocol, Losses>;
  readonly #services = new Map<string, WatchedService>();
  readonly #measured = new Set<WatchedService>();
  readonly #openCalls = new Set<Promise<void>>();
  #hosts = 0;
  #calling: NodeJS.Timeout | undefined;

  constructor(site: Site, protocols: readonly Protocol[]) {
    this.#site = site;
    this.#direct = new Registry({
      servers: site.members.map(({ clientUrl }) => clientUrl),
      token: site.tokens.default,
    });
    this.#losses = new Map(protocols.map((protocol) => [protocol, new Losses()]));
  }

  /** The protocols in which a consumer lacks a living provider. */
  get incomplete(): readonly string[] {
    return [...this.#losses].filter(([, { isComplete }]) => !isComplete).map(([{ title }]) => title);
  }

  /** After this time, a dead provider of any protocol has left or is held. */
  get overdueMs(): number {
    return Math.max(...this.#losses.keys().map(({ ttlMs }) => ttlMs)) + 5_000;
  }

  /** Whether each dead provider has left, or is clearly late. */
  get areDeadDecided(): boolean {
    return [...this.#measured].every(({ stays }) => stays.every((stay) => stay.isDecided(performance.now())));
  }

  /** Resolves when the members list all new providers. They start within `spreadMs`, so that they do not renew in step. */
  async start(plan: Plan, spreadMs = 2_000): Promise<Group> {
    const { services, namespace = "default", via, addressesOf } = plan;
    const member = via === "leader" || via === "follower" ? (await rolesOf(this.#site))[via] : undefined;
    const starting: Promise<Pod>[] = [];
    for (const protocol of this.#losses.keys()) {
      if (namespace !== "default" && !protocol.hasNamespaces) continue;
      const dead = addressesOf?.pods.filter(({ watched }) => watched.protocol === protocol) ?? [];
      for (const [name, count] of Object.entries(services)) {
        // go-zero's consumers expect this ending.
        const service = {
          namespace,
          service: `${protocol.title.toLowerCase().replaceAll(/\W+/g, "-")}-${name}.rpc`,
        };
        const watched = this.#watch(protocol, service, plan);
        for (let i = 0; i < count; i += 1) {
          const before = dead.shift();
          starting.push(
            sleep(Math.random() * spreadMs).then(() =>
              this.#startPod(watched, service, plan, { member, before }),
            ),
          );
        }
      }
    }
    const pods = await Promise.all(starting);
    const end = (death: Death, bound: Bound): void => {
      for (const pod of pods) pod.die(death);
      for (const [watched, own] of Map.groupBy(pods, (pod) => pod.watched))
        watched.remove(
          own.map(({ address }) => address),
          death,
          bound,
        );
    };
    return { pods, member, kill: (bound) => end("killed", bound), vanish: (bound) => end("vanished", bound) };
  }

  /** The day begins: the consumers call from now on. */
  beginCalls(): void {
    for (const losses of this.#losses.values()) losses.forgetGivenUp();
    this.#calling = setInterval(() => {
      for (const watched of this.#measured) {
        const call: Promise<void> = watched.call().finally(() => this.#openCalls.delete(call));
        this.#openCalls.add(call);
      }
    }, callEveryMs);
  }

  /** Ends the calls, and resolves with the figures of each protocol. `faultEndMs`: by `performance.now()`. */
  async end(faultEndMs: number): Promise<readonly Row[]> {
    clearInterval(this.#calling);
    await Promise.all(this.#openCalls);
    return [...this.#losses].map(([protocol, losses]) => {
      const services = [...this.#measured].filter((watched) => watched.protocol === protocol);
      return {
        protocol: protocol.title,
        calls: sumOfCalls(services),
        losses: losses.outcome(faultEndMs),
        stays: longest(services.flatMap(({ stays }) => stays.map((stay) => stay.outcome(performance.now())))),
      };
    });
  }

  /**
   * Each service has one consumer of its own protocol behind the balancer. A second one watches the members directly, and
   * so also sees what is removed while the clients are cut off.
   */
  #watch(protocol: Protocol, service: Service, plan: Plan): WatchedService {
    const key = `${service.namespace}/${service.service}`;
    const known = this.#services.get(key);
    if (known !== undefined) return known;
    const { isMeasured = true } = plan;
    const watched = new WatchedService(
      protocol,
      service,
      isMeasured ? this.#losses.get(protocol)! : new Losses(),
    );
    this.#services.set(key, watched);
    follow(this.#direct, service, watched.viewer("members"));
    if (!isMeasured) return watched;
    this.#measured.add(watched);
    const [target, deliver] = [this.#newTarget(plan), watched.viewer("consumer")];
    void this.#site.balancer.listen(target.host).then(() => protocol.consume(target, service, deliver));
    return watched;
  }

  async #startPod(
    watched: WatchedService,
    service: Service,
    plan: Plan,
    { member, before }: { readonly member: MemberProcess | undefined; readonly before: Pod | undefined },
  ): Promise<Pod> {
    const site = this.#site;
    const balancer = plan.via === "second balancer" ? site.secondBalancer : site.balancer;
    const target = this.#newTarget(plan);
    const disconnect = await balancer.listen(target.host, member && site.members.indexOf(member));
    const place = { host: before?.host ?? this.#newHost(), port: site.providerPort };
    const address = addressOf(place);
    const server = new ProviderServer(service, () => balancer.crossed());
    before?.server.close();
    await server.listen(place);

    const life = new AbortController();
    const { signal } = life;
    const gaveUp = (): void => {
      if (!signal.aborted) this.#losses.get(watched.protocol)!.gaveUp(address);
    };
    watched.add(address);
    watched.protocol.provide(target, { ...service, ...place, signal, gaveUp }).catch((error: unknown) => {
      if (!signal.aborted) throw error;
    });
    const what = `${service.service} lists ${address}`;
    await waitFor(() => watched.isListed(address), { what, withinMs: listedWithinMs, everyMs: 100 });
    before?.watched.reused(address);
    const die = (death: Death): void => {
      disconnect(death);
      server.die(death);
      life.abort();
    };
    return { watched, host: place.host, address, server, die };
  }

  /** Each client reaches the balancer at an address of its own, so that its connections can be told from all others. */
  #newTarget({ namespace = "default" }: Plan): Target {
    const { ports, tokens } = this.#site;
    return { host: this.#newHost(), ports, hasTls: false, token: tokens[namespace] };
  }

  #newHost(): string {
    this.#hosts += 1;
    return `127.0.${1 + Math.floor(this.#hosts / 250)}.${1 + (this.#hosts % 250)}`;
  }
}
