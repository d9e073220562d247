// One member with very many watches, each of a service of its own, and thousands of changes a second spread over them.

import { setTimeout as sleep } from "node:timers/promises";
import { connectionsWithin, openFilesMax } from "../../../../src/member/open-files.ts";
import { BenchCluster, residentBytes, toMiB } from "../cluster.ts";
import { Latencies } from "../latencies.ts";
import { cpuMsOf } from "../rounds.ts";
import { encode, Pool } from "../wire-client.ts";
import { WatchConnection } from "./watch-connection.ts";

const changesPerSecond = 10_000;
const perBatch = 1_000;
/** With few files, a member keeps most of them for watches if it is asked for very many. */
const watchesMax = 1_000_000;
/** How many watches connect at a time. */
const connecting = 500;

export async function streams(asked: number, seconds: number): Promise<boolean> {
  const filesMax = openFilesMax();
  const count = Math.min(asked, connectionsWithin(filesMax, watchesMax).watches);
  if (count < asked) console.log(`only ${count} of ${asked} watches fit: \`ulimit -n\` is ${filesMax}`);
  const cluster = await BenchCluster.start({ members: 1, flags: { "watches-max": String(watchesMax) } });
  const [member] = cluster.members;
  if (member === undefined) throw new Error("there is one member");
  const pool = new Pool(member.clientUrl, 4);
  const watches: WatchConnection[] = [];
  const sentAtMs = new Map<number, number>();
  const latencies = new Latencies();
  let received = 0;
  const changed = (port: number): void => {
    received += 1;
    latencies.add(performance.now() - (sentAtMs.get(port) ?? Number.NaN));
  };
  try {
    while (watches.length < count) {
      const more = Array.from({ length: Math.min(connecting, count - watches.length) }, (_, i) => {
        const number = watches.length + i;
        return new WatchConnection({ clientUrl: member.clientUrl, service: `s${number}`, changed }, number);
      });
      watches.push(...more);
      await Promise.all(more.map((watch) => watch.open()));
    }
    const cpu = cpuMsOf([member.pid]);
    const begunMs = performance.now();
    let sent = 0;
    let refused = 0;
    for (let turn = 1; performance.now() - begunMs < seconds * 1_000; turn += 1) {
      // Each change has the number of its batch as its port.
      const operations = Array.from({ length: perBatch }, (_, i) => {
        const service = `s${(sent + i) % watches.length}`;
        return { op: "register", service, id: "a", host: "10.0.0.1", port: turn, ttlMs: 600_000 };
      });
      sentAtMs.set(turn, performance.now());
      const status = await pool.ask(encode("POST", "/v1/batch", { operations }));
      if (status === 200) sent += perBatch;
      else refused += 1;
      await sleep(Math.max(0, begunMs + (turn * perBatch * 1_000) / changesPerSecond - performance.now()));
    }
    const tookMs = performance.now() - begunMs;
    const cores = (cpuMsOf([member.pid]) - cpu) / tookMs;
    await sleep(2_000);
    const perSecond = Math.round((sent * 1_000) / tookMs);
    console.log(`${count} watches on one member, each of its own service`);
    console.log(
      `  changes     ${perSecond}/s (asked for: ${changesPerSecond}/s), ${refused} batches refused`,
    );
    console.log(`  latency     ${latencies.toString()}; ${sent - received} changes did not arrive`);
    console.log(`  the member  ${cores.toFixed(2)} cores, ${toMiB(residentBytes(member.pid))} MiB`);
    return sent === received && refused === 0 && perSecond >= 0.9 * changesPerSecond;
  } finally {
    pool.close();
    for (const watch of watches) watch.close();
    await cluster.end();
  }
}
