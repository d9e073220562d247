// Throughput and latency of each kind of request, with a fixed number of clients.

import { BenchCluster } from "./cluster.ts";
import { Rollcall } from "./rollcall.ts";
import { requestRound, watchRound } from "./rounds.ts";
import { reportLimit } from "./verdict.ts";

export async function baseline({
  seconds = "10",
  clients = "32",
}: Readonly<Record<string, string | undefined>>): Promise<void> {
  const system = new Rollcall(await BenchCluster.start());
  try {
    console.log(`three members, ${clients} clients, ${seconds} s each`);
    for (const work of ["register", "renew", "discover", "watch"] as const) {
      const { perSecond, latencies, failed } = await (work === "watch"
        ? watchRound(system, Number(clients), Number(seconds))
        : requestRound(system, work, Number(clients), Number(seconds)));
      const rate = perSecond.toFixed(0).padStart(7);
      console.log(`  ${work.padEnd(10)}${rate}/s  ${latencies.toString()}`);
      if (failed > 0) reportLimit(`${failed} requests failed`);
    }
  } finally {
    await system.end();
  }
}
