// Many gRPC programs that follow one service at one member: how long a change takes to reach them, and what each of
// them costs the member. Every program has a connection of its own, and acknowledges what it gets.

import { setTimeout as sleep } from "node:timers/promises";
import { freePorts } from "../../../test/support/machine/free-ports.ts";
import type { MemberProcess } from "../../../test/support/clusters/member-process.ts";
import { waitFor } from "../../../test/support/time/wait-for.ts";
import { BenchCluster, residentBytes } from "./cluster.ts";
import { Latencies } from "./latencies.ts";
import { cpuMsOf } from "./rounds.ts";
import { resourceTypes, XdsConnection } from "./xds-connection.ts";

const service = "payments";
const instances = 10;
const changeEveryMs = 1_000;
/** How many programs connect at a time. */
const connecting = 100;

export async function xds(options: Readonly<Record<string, string | undefined>>): Promise<void> {
  const count = Number(options["clients"] ?? 10_000);
  const seconds = Number(options["seconds"] ?? 20);
  const [port = 0] = await freePorts(1);
  const cluster = await BenchCluster.start({
    members: 1,
    flags: { "xds-listen": `127.0.0.1:${port}` },
  });
  try {
    await run(cluster.members[0]!, port, count, seconds);
  } finally {
    await cluster.end();
  }
}

async function run(member: MemberProcess, port: number, count: number, seconds: number): Promise<void> {
  const { pid, clientUrl } = member;
  const provide = async (turn: number): Promise<void> => {
    const response = await fetch(`${clientUrl}/v1/services/${service}/instances/i${turn % instances}`, {
      method: "PUT",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ host: "10.0.0.1", port: 1_000 + turn, ttlMs: 600_000 }),
    });
    if (!response.ok) throw new Error(await response.text());
    await response.arrayBuffer();
  };
  for (let turn = 0; turn < instances; turn += 1) await provide(turn);

  const toEach = new Latencies();
  const toAll = new Latencies();
  let changedAtMs: number | null = null;
  let reached = 0;
  const onResponse = (): void => {
    if (changedAtMs === null) return;
    toEach.add(performance.now() - changedAtMs);
    reached += 1;
    if (reached === count) toAll.add(performance.now() - changedAtMs);
  };
  const before = { cpuMs: cpuMsOf([pid]), bytes: residentBytes(pid) };
  const programs: XdsConnection[] = [];
  while (programs.length < count) {
    const added = Array.from(
      { length: Math.min(connecting, count - programs.length) },
      () => new XdsConnection(port, service, onResponse),
    );
    programs.push(...added);
    await waitFor(() => added.every(({ responses }) => responses === resourceTypes.length), {
      what: "the programs have their first answers",
      withinMs: 30_000,
    });
  }
  await sleep(2_000);
  const kibEach = (residentBytes(pid) - before.bytes) / 1024 / count;
  const openMsEach = (cpuMsOf([pid]) - before.cpuMs) / count;

  const startMs = cpuMsOf([pid]);
  let changes = 0;
  for (; changes < seconds; changes += 1) {
    reached = 0;
    changedAtMs = performance.now();
    await provide(instances + changes);
    await waitFor(() => reached === count, { what: "all programs know the change", withinMs: 30_000 });
    await sleep(Math.max(0, changedAtMs + changeEveryMs - performance.now()));
  }
  const changeUsEach = ((cpuMsOf([pid]) - startMs) * 1_000) / count / changes;
  for (const program of programs) program.close();
  console.log(
    `${count} gRPC programs follow a service with ${instances} instances at one member, ${changes} changes`,
  );
  console.log(`  a change reaches each  ${toEach.toString()}`);
  console.log(`  and all of them        ${toAll.toString()}`);
  console.log(
    `  the member needs       ${kibEach.toFixed(0)} KiB for each program, ${openMsEach.toFixed(2)} ms of CPU to let it in, ${changeUsEach.toFixed(0)} µs for each change`,
  );
}
