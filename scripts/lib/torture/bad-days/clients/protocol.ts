/** What the clients of all protocols have in common. */

import { setTimeout as sleep } from "node:timers/promises";

/** Where the clients connect: a balancer or a Service. */
export interface Target {
  readonly host: string;
  readonly ports: Readonly<Record<"http" | "consul" | "etcd" | "zookeeper" | "nacosGrpc", number>>;
  /** The process must trust the certificate authority, for example through NODE_EXTRA_CA_CERTS. */
  readonly hasTls: boolean;
  readonly token: string;
}

export function urlOf({ host, ports, hasTls }: Target, name: keyof Target["ports"]): string {
  return `${hasTls ? "https" : "http"}://${host}:${ports[name]}`;
}

export interface Provider {
  readonly service: string;
  readonly host: string;
  /** To be called when the client abandons a lease that the server has not ended. */
  readonly gaveUp: () => void;
}

/** Takes the hosts that a consumer would call. */
export type Deliver = (hosts: readonly string[]) => void;

export interface Protocol<Site = Target> {
  readonly title: string;
  readonly provide: (site: Site, provider: Provider) => Promise<void>;
  readonly consume: (site: Site, service: string, deliver: Deliver) => Promise<void> | void;
}

/** The port of providers that get no probes. */
export const port = 8080;

/** Runs a task for ever, whether it fails or not. A run that takes longer than `everyMs` delays the next. */
export async function repeat(everyMs: number, task: () => Promise<unknown>): Promise<never> {
  for (;;) await Promise.allSettled([task(), sleep(everyMs)]);
}

export function within<Value>(timeoutMs: number, response: Promise<Value>): Promise<Value> {
  return Promise.race([response, sleep(timeoutMs).then(() => Promise.reject(new Error("timeout")))]);
}
