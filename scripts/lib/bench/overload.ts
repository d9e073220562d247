// Much more load than the cluster can handle. The generator sends at a fixed rate and does not wait for
// responses. The members share one core, and the generator has another one, so that it does not slow them down.
//
// First this measures the maximum: the accepted requests of clients that wait for their responses. Then it
// sends a multiple of that. Renewals stay at their own rate, because instances do not renew more often when
// others send too much.

import { setTimeout as sleep } from "node:timers/promises";
import type { MemberProcess } from "../../../test/support/clusters/member-process.ts";
import { BenchCluster, metric, pin, residentBytes, sumOf, toMiB } from "./cluster.ts";
import { Latencies } from "./latencies.ts";
import { cpuMsOf } from "./rounds.ts";
import { reportLimit } from "./verdict.ts";
import { encode, Pool } from "./wire-client.ts";

const instanceCount = 300;
const serviceCount = 30;
const renewalsPerSecond = 100;
/** The number of clients that measure the maximum. */
const closedLoopClients = 48;
/** Renewals have connections of their own, because they come from other clients than the load. */
const renewalConnectionsMax = 300;
const limits = { goodputShare: 0.8, renewalsShare: 0.999, recoveryMs: 5_000 };

type Kind = "renewal" | "registration" | "read";

class Tally {
  sent = 0;
  accepted = 0;
  refused = 0;
  failed = 0;
  readonly accepting = new Latencies();
  readonly refusing = new Latencies();

  note(status: number, ms: number): void {
    if (status === 200 || status === 201) {
      this.accepted += 1;
      this.accepting.add(ms);
    } else if (status === 503 || status === 429) {
      this.refused += 1;
      this.refusing.add(ms);
    } else this.failed += 1;
  }
}

class Load {
  readonly #pools: readonly Pool[];
  readonly #renewalPools: readonly Pool[];
  readonly #requests: string;
  #turn = 0;
  tallies = Load.#empty();
  /** Requests that were not sent because all connections were busy. */
  unsent = 0;

  constructor(members: readonly MemberProcess[], { requests, connections }: Settings) {
    this.#pools = members.map(({ clientUrl }) => new Pool(clientUrl, connections / members.length));
    this.#renewalPools = members.map(
      ({ clientUrl }) => new Pool(clientUrl, renewalConnectionsMax / members.length),
    );
    this.#requests = requests;
  }

  static #empty(): Record<Kind, Tally> {
    return { renewal: new Tally(), registration: new Tally(), read: new Tally() };
  }

  /** Starts new counters. Requests under way are counted where they were sent. */
  take(): Record<Kind, Tally> {
    const taken = this.tallies;
    this.tallies = Load.#empty();
    return taken;
  }

  get connections(): number {
    return this.#pools.reduce((sum, pool) => sum + pool.size, 0);
  }

  nextKind(): Kind {
    if (this.#requests === "mixed") return this.#turn % 2 === 0 ? "registration" : "read";
    return this.#requests === "reads" ? "read" : "registration";
  }

  send(kind: Kind, done?: () => void): void {
    this.#turn += 1;
    const tally = this.tallies[kind];
    const pools = kind === "renewal" ? this.#renewalPools : this.#pools;
    const pool = pools[this.#turn % pools.length];
    const begunMs = performance.now();
    const isSent = pool?.send(requestOf(kind, this.#turn), (status) => {
      tally.note(status, performance.now() - begunMs);
      done?.();
    });
    if (isSent === true) tally.sent += 1;
    else {
      this.unsent += 1;
      if (done !== undefined) setImmediate(done);
    }
  }

  /** Sends at a fixed rate, without waiting for responses. */
  async openLoop(seconds: number, ratePerSecond: () => number, kind: () => Kind): Promise<void> {
    const beginMs = performance.now();
    let due = 0;
    let lastMs = beginMs;
    for (;;) {
      const nowMs = performance.now();
      if (nowMs - beginMs >= seconds * 1000) return;
      due += ((nowMs - lastMs) / 1000) * ratePerSecond();
      lastMs = nowMs;
      for (; due >= 1; due -= 1) this.send(kind());
      await sleep(1);
    }
  }

  /** Each client waits for its response before it sends again. */
  async closedLoop(seconds: number): Promise<void> {
    const endMs = performance.now() + seconds * 1000;
    const client = async (): Promise<void> => {
      while (performance.now() < endMs)
        await new Promise<void>((resolve) => this.send(this.nextKind(), resolve));
    };
    await Promise.all(Array.from({ length: closedLoopClients }, client));
  }

  close(): void {
    for (const pool of [...this.#pools, ...this.#renewalPools]) pool.close();
  }
}

function place(turn: number): { readonly service: string; readonly id: string } {
  const i = turn % instanceCount;
  return { service: `s${i % serviceCount}`, id: `i${i}` };
}

const renewals = Array.from({ length: instanceCount }, (_, i) => {
  const { service, id } = place(i);
  return encode("POST", `/v1/services/${service}/instances/${id}/renew`);
});
const reads = Array.from({ length: serviceCount }, (_, i) => encode("GET", `/v1/services/s${i}/instances`));

/** Each registration changes something, so that it goes through the log and to all watches. */
function requestOf(kind: Kind, turn: number): string {
  if (kind === "renewal") return renewals[turn % instanceCount] ?? "";
  if (kind === "read") return reads[turn % serviceCount] ?? "";
  const { service, id } = place(turn);
  return encode("PUT", `/v1/services/${service}/instances/${id}`, body(turn));
}

function body(turn: number): object {
  return {
    host: "10.0.0.1",
    port: 8080,
    zone: "z1",
    metadata: { build: String(turn) },
    ttlMs: 600_000,
    session: "bench",
  };
}

export async function overload(options: Readonly<Record<string, string | undefined>>): Promise<void> {
  const { seconds = "60", factor = "5", requests = "mixed", connections = "2400" } = options;
  const cluster = await BenchCluster.start({ core: 0 });
  pin(process.pid, 1);
  try {
    await run(cluster, {
      seconds: Number(seconds),
      factor: Number(factor),
      requests,
      connections: Number(connections),
    });
  } finally {
    await cluster.end();
  }
}

interface Settings {
  readonly seconds: number;
  readonly factor: number;
  readonly requests: string;
  /** The most connections of the load. Requests that find all of them busy are not sent. */
  readonly connections: number;
}

async function run({ members }: BenchCluster, settings: Settings): Promise<void> {
  const { seconds, factor, requests } = settings;
  const load = new Load(members, settings);
  for (let i = 0; i < instanceCount; i += 1)
    await new Promise<void>((resolve) => load.send("registration", resolve));

  const pids = members.map(({ pid }) => pid);
  const maximum = await measureMaximum(load, pids);
  const before = await usualLatency(load);
  const elections = await sumOf(members, "rollcall_raft_elections_total");
  let peakBytes = 0;
  const watchMemory = setInterval(() => {
    peakBytes = Math.max(peakBytes, ...members.map(({ pid }) => residentBytes(pid)));
  }, 500);
  console.log(
    `load (${requests}): ${factor} x ${maximum.toFixed(0)}/s and ${renewalsPerSecond} renewals/s, for ${seconds} s`,
  );
  load.take();
  load.unsent = 0;
  const logBefore = members.map(({ log }) => log.length);
  const cpuBefore = cpuMsOf(pids);
  const ownCpuBefore = cpuMsOf([process.pid]);
  await Promise.all([
    load.openLoop(
      seconds,
      () => renewalsPerSecond,
      () => "renewal",
    ),
    load.openLoop(
      seconds,
      () => maximum * factor,
      () => load.nextKind(),
    ),
  ]);
  const tallies = load.take();
  const endMs = performance.now();
  const cores = (cpuMsOf(pids) - cpuBefore) / 1_000 / seconds;
  // If the generator needs a whole core, it measures itself.
  const ownCores = (cpuMsOf([process.pid]) - ownCpuBefore) / 1_000 / seconds;
  const recoveryMs = await untilRecovered(load, before, endMs);
  const newLogs = members.map(({ log }, i) => log.slice(logBefore[i]));
  clearInterval(watchMemory);
  const newElections = (await sumOf(members, "rollcall_raft_elections_total")) - elections;
  const pressures = await Promise.all(members.map((member) => metric(member, "rollcall_http_pressure")));

  const { renewal, registration, read } = tallies;
  const goodput = (registration.accepted + read.accepted) / seconds;
  const goodputShare = goodput / maximum;
  const renewalsShare = renewal.accepted / renewal.sent;
  const offered = (registration.sent + read.sent) / seconds;
  const line = (what: string, value: string): void => console.log(`  ${what.padEnd(22)}${value}`);
  line("maximum", `${maximum.toFixed(0)}/s (closed loop, ${closedLoopClients} clients)`);
  line(
    "offered",
    `${offered.toFixed(0)}/s, ${(offered / maximum).toFixed(2)} x the maximum; ${load.unsent} more found all ${load.connections} connections busy`,
  );
  line(
    "goodput",
    `${goodput.toFixed(0)}/s, ${percent(goodputShare)} of the maximum (registrations ${(registration.accepted / seconds).toFixed(0)}/s, reads ${(read.accepted / seconds).toFixed(0)}/s)`,
  );
  line(
    "refused",
    `${((registration.refused + read.refused) / seconds).toFixed(0)}/s; failed otherwise: ${registration.failed + read.failed}`,
  );
  line(
    "renewals",
    `${renewal.accepted} of ${renewal.sent} accepted, ${percent(renewalsShare)}; refused ${renewal.refused}, failed ${renewal.failed}`,
  );
  line("latency of renewals", renewal.accepting.toString());
  line("... of registrations", registration.accepting.toString());
  line("... of reads", read.accepting.toString());
  line("... of refusals", (registration.refusing.count > 0 ? registration : read).refusing.toString());
  line(
    "CPU",
    `the members used ${cores.toFixed(2)} of their core, the generator ${ownCores.toFixed(2)} of its own`,
  );
  line("elections", String(newElections));
  line("memory", `at most ${toMiB(peakBytes)} MiB per member`);
  line(
    "recovery",
    recoveryMs === null
      ? "not within 30 s"
      : `${Math.round(recoveryMs)} ms until renewals are as fast as before (${before.toFixed(1)} ms)`,
  );
  line("pressure after", pressures.map((one) => one.toFixed(2)).join(" "));
  // The log explains elections and everything else that went wrong.
  for (const part of newLogs) process.stdout.write(part);
  load.close();
  if (goodputShare < limits.goodputShare) reportLimit(`goodput fell below ${percent(limits.goodputShare)}`);
  if (renewalsShare < limits.renewalsShare)
    reportLimit(`under ${percent(limits.renewalsShare)} of the renewals were accepted`);
  if (newElections > 0) reportLimit("the load caused an election");
  if ((recoveryMs ?? Infinity) > limits.recoveryMs) reportLimit(`recovery took over ${limits.recoveryMs} ms`);
}

const percent = (share: number): string => `${(share * 100).toFixed(2)} %`;

/**
 * Accepted requests of the load per second, if each client waits for its response. The first seconds are for
 * the JIT compiler.
 */
async function measureMaximum(load: Load, pids: readonly number[]): Promise<number> {
  const seconds = 10;
  const background = load.openLoop(
    seconds + 5,
    () => renewalsPerSecond,
    () => "renewal",
  );
  await load.closedLoop(5);
  load.take();
  const cpuBefore = cpuMsOf(pids);
  await load.closedLoop(seconds);
  const cpuUsedMs = cpuMsOf(pids) - cpuBefore;
  const { registration, read } = load.take();
  await background;
  const accepted = registration.accepted + read.accepted;
  // If the members use far less than one core, other processes used it, and the result says little about the
  // cluster.
  console.log(
    `maximum: the members used ${(cpuUsedMs / 1_000 / seconds).toFixed(2)} of their core, ${Math.round((cpuUsedMs * 1_000) / accepted)} µs per request`,
  );
  return accepted / seconds;
}

/** The median latency of a hundred renewals without load, milliseconds. */
async function usualLatency(load: Load): Promise<number> {
  await sleep(2_000);
  load.take();
  for (let i = 0; i < 100; i += 1) await new Promise<void>((resolve) => load.send("renewal", resolve));
  return load.take().renewal.accepting.percentile(0.5);
}

/**
 * The time until twenty requests of each kind are accepted in a row, and half of the renewals take at most
 * twice as long as before.
 */
async function untilRecovered(load: Load, beforeMs: number, sinceMs: number): Promise<number | null> {
  while (performance.now() - sinceMs < 30_000) {
    load.take();
    for (let i = 0; i < 60; i += 1) {
      const kind = (["renewal", "registration", "read"] as const)[i % 3] ?? "read";
      await new Promise<void>((resolve) => load.send(kind, resolve));
    }
    const { renewal, registration, read } = load.take();
    const isServed = renewal.accepted + registration.accepted + read.accepted === 60;
    if (isServed && renewal.accepting.percentile(0.5) <= Math.max(5, 2 * beforeMs))
      return performance.now() - sinceMs;
  }
  return null;
}
