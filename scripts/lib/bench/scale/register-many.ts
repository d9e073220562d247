// Fills a cluster with instances, in requests as large as they may be.

import { setTimeout as sleep } from "node:timers/promises";
import { registryLimits } from "../../../../src/state/registry/limits.ts";
import { LimitReached } from "../verdict.ts";
import { encode, type Pool } from "../wire-client.ts";

/** Of a member that is too busy, or has no memory or disk space left. */
const refusals = [429, 503, 507];

export interface Many {
  readonly count: number;
  readonly perService: number;
  readonly ttlMs: number;
  /** Of the names of the services, in place of `many`. */
  readonly prefix?: string;
  /** By default all instances have the same host. */
  readonly hasOwnHosts?: boolean;
  /** The requests are spread over this time. */
  readonly spreadMs?: number;
}

/** Instance `i` is called i0, i1, and so on, in one of the services many-0, many-1, and so on. */
export async function registerMany(
  pool: Pool,
  { count, perService, ttlMs, prefix = "many", hasOwnHosts = false, spreadMs = 0 }: Many,
): Promise<void> {
  const perRequest = registryLimits.operationsPerBatch;
  const startMs = performance.now();
  for (let from = 0; from < count; from += perRequest) {
    const earlyMs = startMs + (spreadMs * from) / count - performance.now();
    if (earlyMs > 0) await sleep(earlyMs);
    const operations = Array.from({ length: Math.min(perRequest, count - from) }, (_, i) => ({
      op: "register",
      service: `${prefix}-${Math.floor((from + i) / perService)}`,
      id: `i${from + i}`,
      host: hasOwnHosts ? `host-${from + i}` : "10.0.0.1",
      port: 8080,
      ttlMs,
      metadata: { version: "1.0" },
    }));
    const status = await pool.ask(encode("POST", "/v1/batch?timeoutMs=60000", { operations }));
    if (refusals.includes(status))
      throw new LimitReached(`after ${from} instances, a batch of registrations was refused with ${status}`);
    if (status !== 200) throw new Error(`a batch of registrations was answered with ${status}`);
  }
}
