// A service with thousands of instances, one of which changes each second, and as many watches of it on one member.

import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "../../../../test/support/time/wait-for.ts";
import { BenchCluster, residentBytes, toMiB } from "../cluster.ts";
import { Latencies } from "../latencies.ts";
import { cpuMsOf } from "../rounds.ts";
import { reportLimit } from "../verdict.ts";
import { encode, Pool } from "../wire-client.ts";
import { registerMany } from "./register-many.ts";
import { reportMissing, WatchConnection } from "./watch-connection.ts";

const reachedAllMsMax = 500;

export async function largeService(program: string, count: number, seconds: number): Promise<void> {
  const cluster = await BenchCluster.start({ program });
  const [watched, writer] = cluster.members;
  if (watched === undefined || writer === undefined) throw new Error("there are three members");
  const pool = new Pool(writer.clientUrl, 1);
  const watches: WatchConnection[] = [];
  const toAll = new Latencies();
  let sentMs = 0;
  let missing = 0;
  const changed = (): void => {
    missing -= 1;
    if (missing === 0) toAll.add(performance.now() - sentMs);
  };
  try {
    await registerMany(pool, { count, perService: count, ttlMs: 600_000 });
    await sleep(1_000);
    const connectingMs = performance.now();
    const cpuBefore = cpuMsOf([watched.pid]);
    const service = { clientUrl: watched.clientUrl, service: "many-0", changed };
    for (let i = 0; i < count; i += 1) watches.push(new WatchConnection(service, i));
    await Promise.all(watches.map((watch) => watch.open()));
    const connectedMs = performance.now() - connectingMs;

    const cpu = cpuMsOf([watched.pid]);
    const openingMs = (cpu - cpuBefore) / count;
    for (let turn = 1; turn <= seconds && missing === 0; turn += 1) {
      missing = watches.length;
      sentMs = performance.now();
      const instance = { host: "10.0.0.2", port: turn, ttlMs: 600_000 };
      const status = await pool.ask(
        encode("PUT", `/v1/services/many-0/instances/i${turn % count}`, instance),
      );
      if (status !== 200) throw new Error(`a change was answered with ${status}`);
      for (const watch of watches) watch.missing += 1;
      // What is still missing is reported below.
      await waitFor(() => missing === 0, { what: "all watches have the change" }).catch(() => {});
      await sleep(Math.max(0, sentMs + 1_000 - performance.now()));
    }
    const cpuMs = (cpuMsOf([watched.pid]) - cpu) / seconds;
    console.log(`a service with ${count} instances and ${count} watches on one member of three`);
    console.log(
      `  all watches have all instances after ${(connectedMs / 1_000).toFixed(1)} s; each took ${openingMs.toFixed(1)} CPU-ms`,
    );
    console.log(`  a change reaches all: ${toAll.toString()} (${toAll.count} of ${seconds} changes)`);
    console.log(
      `  the member  ${cpuMs.toFixed(0)} CPU-ms a change, ${toMiB(residentBytes(watched.pid))} MiB`,
    );
    if (toAll.percentile(0.99) > reachedAllMsMax)
      reportLimit(`a change needs over ${reachedAllMsMax} ms to reach all`);
    reportMissing(watches);
  } finally {
    pool.close();
    for (const watch of watches) watch.close();
    await cluster.end();
  }
}
