// The latency of writes at the leader while thousands of instances are held, and after they have returned.

import { setTimeout as sleep } from "node:timers/promises";
import type { MemberProcess } from "../../../../test/support/clusters/member-process.ts";
import { waitFor } from "../../../../test/support/time/wait-for.ts";
import { BenchCluster, metric } from "../cluster.ts";
import { Latencies } from "../latencies.ts";
import { cpuMsOf } from "../rounds.ts";
import { LimitReached, reportLimit } from "../verdict.ts";
import { encode, Pool } from "../wire-client.ts";
import { registerMany } from "./register-many.ts";

const writeEveryMs = 10;
const warmUpSeconds = 4;
const factorMax = 2;
const ttlMs = 15_000;
const hourMs = 3_600_000;

export async function held(program: string, count: number, seconds: number): Promise<void> {
  for (const perService of [10, count]) {
    console.log(`${count} instances in services of ${perService}, ${1_000 / writeEveryMs} writes/s`);
    const cluster = await BenchCluster.start({ program });
    const pool = new Pool(cluster.members[0]!.clientUrl, 1);
    const fleet = { count, perService, hasOwnHosts: true };
    try {
      // Only providers that have renewed are held. Their last renewals are seconds apart, as in a real cut.
      await registerMany(pool, { ...fleet, ttlMs: hourMs });
      await registerMany(pool, { ...fleet, ttlMs, spreadMs: 3_000 });
      await warmUp(cluster, ttlMs);
      const withHold = await p90With(count, cluster, seconds);
      await registerMany(pool, { ...fleet, ttlMs: hourMs });
      const factor = withHold / (await p90With(0, cluster, seconds));
      console.log(`  the hold multiplies the p90 by ${factor.toFixed(1)}`);
      if (factor > factorMax) reportLimit(`that is more than ${factorMax}`);
    } finally {
      pool.close();
      await cluster.end();
    }
  }
}

async function p90With(heldCount: number, cluster: BenchCluster, seconds: number): Promise<number> {
  const holdingLeader = async (): Promise<MemberProcess> => {
    const leader = await leaderOf(cluster);
    const found = await metric(leader, "rollcall_instances_suspect");
    if (found !== heldCount) throw new Error(`${found} instances are held instead of ${heldCount}`);
    return leader;
  };
  const leader = await waitFor(holdingLeader, {
    what: `${heldCount} instances are held`,
    withinMs: 40_000,
    everyMs: 500,
  });
  const pool = new Pool(leader.clientUrl, Infinity);
  try {
    await write(pool, warmUpSeconds);
    const cpuMs = cpuMsOf([leader.pid]);
    const latencies = await write(pool, seconds);
    const percent = Math.round((cpuMsOf([leader.pid]) - cpuMs) / seconds / 10);
    if ((await holdingLeader()) !== leader) throw new LimitReached("the leader changed during the writes");
    console.log(
      `  ${`${heldCount} held`.padEnd(12)}${latencies.toString()}; the leader uses ${percent} % of a core`,
    );
    return latencies.percentile(0.9);
  } finally {
    pool.close();
  }
}

/** No write waits for an earlier one, so a stall counts for all writes that are due during it. */
async function write(pool: Pool, seconds: number): Promise<Latencies> {
  const latencies = new Latencies();
  const statuses: Promise<number>[] = [];
  const startMs = performance.now();
  for (let i = 0; i * writeEveryMs < seconds * 1_000; i += 1) {
    await sleep(Math.max(0, startMs + i * writeEveryMs - performance.now()));
    const sentMs = performance.now();
    const status = pool.ask(aWrite(i));
    statuses.push(status.finally(() => latencies.add(performance.now() - sentMs)));
  }
  const failed = (await Promise.all(statuses)).find((status) => status !== 200 && status !== 201);
  if (failed !== undefined) throw new LimitReached(`a write was answered with ${failed}`);
  return latencies;
}

/** V8 optimises the path of a write after thousands of them. That would otherwise fall into the first measurement. */
async function warmUp(cluster: BenchCluster, ms: number): Promise<void> {
  const pool = new Pool((await leaderOf(cluster)).clientUrl, Infinity);
  const endMs = performance.now() + ms;
  while (performance.now() < endMs) await Promise.all([1, 2, 3].map((i) => pool.ask(aWrite(i))));
  pool.close();
}

function aWrite(number: number): string {
  const body = { host: "written", port: 80, ttlMs: hourMs, metadata: { write: String(number) } };
  return encode("PUT", "/v1/services/written/instances/one", body);
}

async function leaderOf({ members }: BenchCluster): Promise<MemberProcess> {
  const leader = members[(await Promise.all(members.map(isLeader))).indexOf(true)];
  if (leader === undefined) throw new Error("there is no leader");
  return leader;
}

async function isLeader(member: MemberProcess): Promise<boolean> {
  const text = await (await fetch(`${member.clientUrl}/metrics`)).text();
  return /^rollcall_raft_role\{.*role="leader".*\} 1$/m.test(text);
}
