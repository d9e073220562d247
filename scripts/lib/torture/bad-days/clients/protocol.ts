/** What the clients of all protocols have in common. */

import { setTimeout as sleep } from "node:timers/promises";

/** Where a client connects: a balancer or a Service. */
export interface Target {
  readonly host: string;
  /** `nacosGrpc` is `nacos` + 1000, as Nacos clients expect. */
  readonly ports: Readonly<Record<"http" | "consul" | "etcd" | "zookeeper" | "nacos" | "nacosGrpc", number>>;
  /** The process must trust the certificate authority, for example through NODE_EXTRA_CA_CERTS. */
  readonly hasTls: boolean;
  /** Its default namespace is that of the client's service, so a client need not name the namespace. */
  readonly token: string;
}

export function urlOf({ host, ports, hasTls }: Target, name: keyof Target["ports"]): string {
  return `${hasTls ? "https" : "http"}://${host}:${ports[name]}`;
}

export interface Service {
  readonly namespace: string;
  readonly service: string;
}

/** The client only registers the address. The harness listens there, and responds to calls and probes. */
export interface Provider extends Service {
  readonly host: string;
  readonly port: number;
  /**
   * Aborts when the provider is killed or vanishes. The harness has closed or silenced its connections by then, and
   * nothing that the client sends arrives any more. The client only has to stop using the CPU.
   */
  readonly signal: AbortSignal;
  /** To be called when the client abandons a lease that the server has not ended. */
  readonly gaveUp: () => void;
}

export function addressOf({ host, port }: Pick<Provider, "host" | "port">): string {
  return `${host}:${port}`;
}

/** Takes the whole list that a consumer would call, each address as `host:port`. */
export type Deliver = (addresses: readonly string[]) => void;

export interface Protocol {
  readonly title: string;
  /** Without namespaces, all its services are in `default`. */
  readonly hasNamespaces: boolean;
  /** The usual time for which a provider stays listed after it has vanished. */
  readonly ttlMs: number;
  /** The usual time after a kill, if a provider lives by its connection. */
  readonly lingerMs?: number;
  /** The usual time after a kill, if the members probe a provider. */
  readonly refusalMs?: number;
  /** It lives by the heartbeats of a TTL check. */
  readonly hasTtlCheck?: boolean;
  /** How often a consumer asks, if it gets no pushes. */
  readonly pollMs?: number;
  /** Neither promise has to resolve. A rejection ends the day with an error, unless the provider has died. */
  readonly provide: (target: Target, provider: Provider) => Promise<void>;
  readonly consume: (target: Target, service: Service, deliver: Deliver) => Promise<void> | void;
}

/** Runs a task until `signal` aborts, whether it fails or not. A run that takes longer than `everyMs` delays the next. */
export async function repeat(
  everyMs: number,
  task: () => Promise<unknown>,
  signal?: AbortSignal,
): Promise<void> {
  for (;;) {
    if (signal?.aborted === true) return;
    await Promise.allSettled([task(), sleep(everyMs)]);
  }
}

export function within<Value>(timeoutMs: number, response: Promise<Value>): Promise<Value> {
  return Promise.race([response, sleep(timeoutMs).then(() => Promise.reject(new Error("timeout")))]);
}
