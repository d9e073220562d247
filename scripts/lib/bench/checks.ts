// Many instances that three members check over HTTP: the processor time of each member, whether every check runs in
// time, and how quickly a failure of all of them is known.

import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { MemberProcess } from "../../../test/support/clusters/member-process.ts";
import { waitFor } from "../../../test/support/time/wait-for.ts";
import { BenchCluster, metric, residentBytes, sumOf, toMiB } from "./cluster.ts";
import { cpuMsOf } from "./rounds.ts";
import { reportLimit } from "./verdict.ts";

const intervalMs = 10_000;
const perService = 20;
const perRequest = 500;
const coresMax = 1 / 3;

/** The instances share this many loopback addresses, because connections to one address would run out of ports. */
const addresses = 50;

export async function checks(options: Readonly<Record<string, string | undefined>>): Promise<void> {
  const count = Number(options["count"] ?? 10_000);
  const seconds = Number(options["seconds"] ?? 30);
  let status = 200;
  const targets = await Promise.all(
    Array.from({ length: addresses }, async (_, i) => {
      const server = createServer((_request, response) => response.writeHead(status).end("ok"));
      await new Promise<void>((resolve) => server.listen(0, `127.0.0.${i + 2}`, resolve));
      return server;
    }),
  );
  const cluster = await BenchCluster.start();
  try {
    const { members } = cluster;
    const [first] = members as [MemberProcess];
    const electionsBefore = await sumOf(members, "rollcall_raft_elections_total");
    await register(
      first,
      count,
      targets.map((server) => server.address() as AddressInfo),
    );
    console.log(
      `${count} instances, checked every ${intervalMs / 1000} s; all up after ${await untilAll(first, "up", count)} s`,
    );

    const before = await Promise.all(members.map(sample));
    await sleep(seconds * 1000);
    const after = await Promise.all(members.map(sample));
    const rows = members.map(({ id, pid }, i) => {
      const change = (name: keyof Sample): number => after[i]![name] - before[i]![name];
      return {
        id,
        cores: change("cpuMs") / change("atMs"),
        perSecond: (1000 * change("probes")) / change("atMs"),
        delayMs: (1000 * change("delaySeconds")) / change("probes"),
        memory: toMiB(residentBytes(pid)),
      };
    });
    for (const { id, cores, perSecond, delayMs, memory } of rows)
      console.log(
        `${id}: ${cores.toFixed(2)} cores, ${perSecond.toFixed(0)} probes/s, ${delayMs.toFixed(0)} ms late on average, ${memory} MiB`,
      );

    status = 503;
    console.log(`all respond with 503: all down after ${await untilAll(first, "down", count)} s`);
    status = 200;
    console.log(`all respond with 200: all up after ${await untilAll(first, "up", count)} s`);
    const elections = (await sumOf(members, "rollcall_raft_elections_total")) - electionsBefore;
    console.log(`elections: ${elections}`);
    const share = rows.reduce((sum, { perSecond }) => sum + perSecond, 0) / ((1000 * count) / intervalMs);
    if (elections > 0) reportLimit("the probes caused an election");
    if (share < 0.95)
      reportLimit(`the members ran only ${Math.round(100 * share)} % of the probes that were due`);
    if (rows.some(({ cores }) => cores > coresMax))
      reportLimit(`a member needs over ${coresMax.toFixed(2)} cores`);
  } finally {
    await cluster.end();
    for (const server of targets) server.close();
  }
}

type Sample = Record<"atMs" | "cpuMs" | "probes" | "delaySeconds", number>;

async function sample(member: MemberProcess): Promise<Sample> {
  const delaySeconds = await metric(member, "rollcall_check_delay_seconds_sum");
  const probes = await metric(member, "rollcall_check_probes_total");
  return { atMs: performance.now(), cpuMs: cpuMsOf([member.pid]), probes, delaySeconds };
}

async function register(
  member: MemberProcess,
  count: number,
  targets: readonly AddressInfo[],
): Promise<void> {
  for (let from = 0; from < count; from += perRequest) {
    const operations = Array.from({ length: Math.min(perRequest, count - from) }, (_, i) => {
      const { address: host, port } = targets[(from + i) % targets.length]!;
      const key = { service: `checked-${Math.floor((from + i) / perService)}`, id: `i${from + i}` };
      return {
        op: "register",
        ...key,
        host,
        port,
        heartbeats: false,
        checks: [{ kind: "http", intervalMs }],
      };
    });
    const url = `${member.clientUrl}/v1/batch?timeoutMs=60000`;
    const headers = { "content-type": "application/json" };
    const response = await fetch(url, { method: "POST", headers, body: JSON.stringify({ operations }) });
    const text = await response.text();
    if (!response.ok) throw new Error(`a batch of registrations was refused: ${text}`);
  }
}

/** Resolves with the seconds that it took. */
async function untilAll(member: MemberProcess, status: string, count: number): Promise<string> {
  const startedMs = performance.now();
  const line = new RegExp(`^rollcall_instances{.*status="${status}".*} ${count}$`, "m");
  await waitFor(async () => line.test(await (await fetch(`${member.clientUrl}/metrics`)).text()), {
    what: `all instances are ${status}`,
    everyMs: 250,
  });
  return ((performance.now() - startedMs) / 1000).toFixed(1);
}
