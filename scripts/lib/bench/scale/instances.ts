// Very many instances that renew their leases, as often as with a TTL of 90 s.

import { setTimeout as sleep } from "node:timers/promises";
import { BenchCluster, metric, residentBytes, toMiB } from "../cluster.ts";
import { Latencies } from "../latencies.ts";
import { cpuMsOf } from "../rounds.ts";
import { reportLimit, reportWrong } from "../verdict.ts";
import { encode, Pool } from "../wire-client.ts";
import { registerMany } from "./register-many.ts";

const perService = 1_000;
/** In each request: those of one large machine or gateway. */
const perRequest = 1_000;
const renewEverySeconds = 30;
/** They send later than they should if the member is too slow. */
const clients = 32;

export async function instances(
  program: string,
  count: number,
  members: number,
  seconds: number,
): Promise<void> {
  const cluster = await BenchCluster.start({ members, program });
  const [asked] = cluster.members;
  if (asked === undefined) throw new Error("there is a member");
  const pids = cluster.members.map(({ pid }) => pid);
  const pool = new Pool(asked.clientUrl, clients);
  try {
    const begunMs = performance.now();
    await registerMany(pool, { count, perService, ttlMs: 3_600_000 });
    const registeredMs = performance.now() - begunMs;
    const latencies = new Latencies();
    const cpu = cpuMsOf(pids);
    const everyMs = (renewEverySeconds * 1_000 * perRequest) / count;
    const startMs = performance.now();
    let failed = 0;
    let requests = 0;
    const client = async (): Promise<void> => {
      while (performance.now() - startMs < seconds * 1_000) {
        const first = (requests * perRequest) % count;
        const dueMs = startMs + requests * everyMs;
        requests += 1;
        await sleep(Math.max(0, dueMs - performance.now()));
        const renewals = Array.from({ length: perRequest }, (_, i) => ({
          service: `many-${Math.floor((first + i) / perService)}`,
          id: `i${first + i}`,
        }));
        const sentMs = performance.now();
        if ((await pool.ask(encode("POST", "/v1/renewals", { renewals }))) === 200)
          latencies.add(performance.now() - sentMs);
        else failed += 1;
      }
    };
    await Promise.all(Array.from({ length: clients }, client));
    const tookMs = performance.now() - startMs;
    const cpuUs = ((cpuMsOf(pids) - cpu) * 1_000) / (requests * perRequest);
    const present = await metric(asked, "rollcall_instances");
    const memory = pids.map((pid) => toMiB(residentBytes(pid))).join(", ");
    console.log(`${count} instances on ${members === 1 ? "one member" : `${members} members`}`);
    console.log(`  registered  ${Math.round((count * 1_000) / registeredMs)}/s in batches`);
    console.log(
      `  renewals    ${Math.round((requests * perRequest * 1_000) / tookMs)}/s, ${failed} requests failed`,
    );
    console.log(`  latency     ${latencies.toString()} for ${perRequest} renewals together`);
    console.log(`  processor   ${cpuUs.toFixed(1)} µs for a renewal, all members together`);
    console.log(`  memory      ${memory} MiB; ${present} instances are listed`);
    if (failed > 0) reportLimit("the member could not take all renewals");
    if (present !== count) reportWrong(`${count} instances were acknowledged, but ${present} are listed`);
  } finally {
    pool.close();
    await cluster.end();
  }
}
