/** The proxy: a local port for each service. The Node client chooses the instances, and decides what is repeated. */

import { hostAndPort } from "../base/lib/host-and-port.ts";
import type { Registry, Service } from "../client/registry.ts";
import { Instances } from "./instances.ts";
import type { ProxyMetrics } from "./metrics.ts";
import type { Route } from "./routes.ts";
import { ServicePort } from "./service-port.ts";

export interface ProxyOptions {
  readonly host: string;
  /** For routes that name none. Undefined: that of the token. */
  readonly namespace?: string | undefined;
  readonly preferZone?: string | undefined;
  /** Bounds a call until the headers of its response. Default: no bound. */
  readonly timeoutMs?: number | undefined;
  /** Without a response after this time, a request that may be repeated also goes to a second instance. Default 4,000. */
  readonly hedgeAfterMs?: number | undefined;
  /** The CAs of instances with https. Default: those that the process trusts. */
  readonly ca?: readonly string[] | undefined;
  readonly metrics?: ProxyMetrics | undefined;
}

export interface OpenRoute {
  readonly route: Route;
  readonly url: string;
  readonly list: Service;
}

const lookEveryMs = 1_000;

export class ServiceProxy {
  readonly routes: OpenRoute[] = [];
  readonly #ports: ServicePort[] = [];
  readonly #timer = setInterval(() => this.endCallsOfGone(performance.now()), lookEveryMs).unref();

  /** Resolves when all ports are open, also while no member responds. Rejects with an Error that names the port. */
  static async open(
    registry: Registry,
    routes: readonly Route[],
    options: ProxyOptions,
  ): Promise<ServiceProxy> {
    const proxy = new ServiceProxy();
    try {
      for (const route of routes) await proxy.#open(registry, route, options);
    } catch (error) {
      proxy.close();
      throw error;
    }
    return proxy;
  }

  endCallsOfGone(nowMs: number): void {
    for (const [i, { list }] of this.routes.entries())
      this.#ports[i]!.instances.endThoseGone(list.listed, nowMs);
  }

  /** Takes no new connections, and resolves when no call is in progress. */
  async drain(): Promise<void> {
    await Promise.all(this.#ports.map((port) => port.drain()));
  }

  close(): void {
    clearInterval(this.#timer);
    for (const port of this.#ports) port.close();
  }

  async #open(registry: Registry, route: Route, options: ProxyOptions): Promise<void> {
    const { service, namespace = options.namespace, version, tags } = route;
    const { host, preferZone, timeoutMs = Infinity, hedgeAfterMs = 4_000 } = options;
    // The client gives an attempt up after 4 s. That would cut a long poll, so here the first one goes on beside the second.
    const times = { timeoutMs, attemptTimeoutMs: Infinity, hedgeAfterMs };
    const list = registry.service(service, { namespace, version, tags, preferZone, ...times });
    const port = new ServicePort(
      list,
      new Instances(options.ca),
      options.metrics?.watch(namespace ?? "default", list),
    );
    await port.listen(host, route.port).catch((error: Error) => {
      throw new Error(`The port for ${service} cannot be opened: ${error.message}.`, { cause: error });
    });
    this.#ports.push(port);
    this.routes.push({ route, list, url: `http://${hostAndPort({ host, port: port.port })}` });
  }
}
