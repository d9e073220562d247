// Many agents at three members: the members' processor time, a dead machine, and the return of all after an outage. The
// agents run their real uplink in this process, but no checks.

import { setTimeout as sleep } from "node:timers/promises";
import type { MemberProcess } from "../../../test/support/clusters/member-process.ts";
import { aResult, aService, SimulatedAgent } from "../../../test/support/clients/simulated-agent.ts";
import { waitFor } from "../../../test/support/time/wait-for.ts";
import { AgentWire } from "./agent-wire.ts";
import { residentBytes, startWithGateways, sumOf, toMiB } from "./cluster.ts";
import { cpuMsOf } from "./rounds.ts";
import { reportLimit, reportWrong } from "./verdict.ts";

/** This one process opens the connections of all machines. */
const startEveryMs = 5;
const coresMax = 0.2;
const deadAfterMsMax = 7_400;
/** Longer than any hold that the start or the outage causes. */
const calmMs = 70_000;

export async function agentFleet(options: Readonly<Record<string, string | undefined>>): Promise<void> {
  const count = Number(options["clients"] ?? 2_000);
  const servicesEach = Number(options["count"] ?? 20);
  const { cluster, ports } = await startWithGateways(["consul"]);
  const { members } = cluster;
  const urls = ports.map(({ consul }) => `http://127.0.0.1:${consul}`);
  const elections = (): Promise<number> => sumOf(members, "rollcall_raft_elections_total");
  const electionsBefore = await elections();
  const agents: SimulatedAgent[] = [];
  try {
    const startMs = await timed(() => startAll(agents, count, (i) => startAgent(urls, i, servicesEach)));
    console.log(
      `${count} agents with ${servicesEach} services each start within ${inSeconds(count * startEveryMs)}: all registered after ${inSeconds(startMs)}, with ${(await elections()) - electionsBefore} elections`,
    );
    await sleep(calmMs / 2);
    const cores = await coresOf(members, Number(options["seconds"] ?? 60));

    // No check changes here, so an agent sends changes only to revive its node.
    const revived = agents.filter(({ sent }) => sent.includes("changes")).length;
    console.log(`${revived} living nodes have counted as dead`);

    await agents[0]!.kill();
    const isDead = async (): Promise<boolean> =>
      (await (await fetch(`${urls[0]}/v1/health/node/m0`)).text()).includes("Agent not live");
    const deadMs = await timed(() => waitFor(isDead, { what: "the node is dead", everyMs: 100 }));
    console.log(`a killed agent's node is critical after ${inSeconds(deadMs)}`);

    const before = Math.max(...(await revisionsOfNodes(urls[0]!)));
    await Promise.all(members.map((member) => member.kill()));
    await sleep(10_000);
    for (const agent of agents) agent.sent.length = 0;
    for (const member of members) member.start();
    await sleep(calmMs);
    const changes = (await revisionsOfNodes(urls[0]!)).filter((revision) => revision > before).length;
    const repeated = agents.flatMap(({ sent }) => sent).filter((route) => route === "service").length;
    console.log(
      `all members are killed, and start 10 s later: ${changes} nodes changed, ${repeated} services registered again`,
    );
    if (cores > coresMax) reportLimit(`a member needs over ${coresMax} cores`);
    if (deadMs > deadAfterMsMax)
      reportLimit(`a dead node was noticed after over ${inSeconds(deadAfterMsMax)}`);
    if (revived > 0) reportWrong("living nodes counted as dead");
    if (changes > 0) reportWrong("the restart of the members changed nodes");
  } finally {
    await Promise.all(agents.map((agent) => agent.kill()));
    await cluster.end();
  }
}

async function startAll(
  agents: SimulatedAgent[],
  count: number,
  start: (i: number) => SimulatedAgent,
): Promise<void> {
  const startedMs = performance.now();
  let ready = 0;
  for (let i = 0; i < count; i += 1) {
    const earlyMs = startedMs + i * startEveryMs - performance.now();
    if (earlyMs > 0) await sleep(earlyMs);
    agents.push(start(i));
    void agents[i]!.uplink.ready.then(() => (ready += 1));
  }
  await waitFor(() => ready === count, { what: "all agents are registered", withinMs: 240_000 });
}

function startAgent(urls: readonly string[], i: number, servicesEach: number): SimulatedAgent {
  const names = Array.from({ length: servicesEach }, (_, n) => `service-${i % 50}-${n}`);
  return new SimulatedAgent(urls, {
    wire: new AgentWire(
      urls.map((url) => Number(new URL(url).port)),
      i,
    ),
    name: `m${i}`,
    address: `127.1.${Math.floor(i / 256)}.${i % 256}`,
    services: names.map((name, n) => aService(name, "", { Port: 8_000 + n })),
    checks: names.map((name) => aResult(name)),
  });
}

async function revisionsOfNodes(url: string): Promise<readonly number[]> {
  // A busy member refuses lists.
  const read = async () => {
    const response = await fetch(`${url}/v1/catalog/nodes`);
    return response.ok ? ((await response.json()) as { ModifyIndex: number }[]) : null;
  };
  const nodes = await waitFor(read, { what: "the nodes are listed", everyMs: 500 });
  return nodes.map(({ ModifyIndex }) => ModifyIndex);
}

/** Resolves with the share of the busiest member. */
async function coresOf(members: readonly MemberProcess[], seconds: number): Promise<number> {
  const before = members.map(({ pid }) => cpuMsOf([pid]));
  const ms = await timed(() => sleep(1_000 * seconds));
  const cores = members.map(({ pid }, i) => (cpuMsOf([pid]) - before[i]!) / ms);
  for (const [i, { id, pid }] of members.entries())
    console.log(`${id}: ${cores[i]!.toFixed(3)} cores, ${toMiB(residentBytes(pid))} MiB`);
  return Math.max(...cores);
}

async function timed(work: () => Promise<unknown>): Promise<number> {
  const startedMs = performance.now();
  await work();
  return performance.now() - startedMs;
}

function inSeconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`;
}
