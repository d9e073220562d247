/** What the clients of all protocols have in common. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Site } from "../site.ts";

export interface Provider {
  readonly service: string;
  readonly host: string;
  /** To be called when the client abandons a lease that the server has not ended. */
  readonly gaveUp: () => void;
}

/** Takes the hosts that a consumer would call. */
export type Deliver = (hosts: readonly string[]) => void;

export interface Protocol {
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
