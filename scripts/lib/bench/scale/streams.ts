// One member with very many watches, each of a service of its own: what they cost at rest, and how many changes a second
// reach them in time.

import { setTimeout as sleep } from "node:timers/promises";
import { connectionsWithin, openFilesMax } from "../../../../src/member/open-files.ts";
import type { MemberProcess } from "../../../../test/support/clusters/member-process.ts";
import { BenchCluster, residentBytes, toMiB } from "../cluster.ts";
import { Latencies } from "../latencies.ts";
import { cpuMsOf } from "../rounds.ts";
import { reportLimit } from "../verdict.ts";
import { encode, Pool } from "../wire-client.ts";
import { reportMissing, WatchConnection } from "./watch-connection.ts";

/** The capacity is the highest rate at which 99 % of the changes arrive within this time. */
const inTimeMs = 1_000;
const firstRate = 4_000;
/** The search ends when the rates that were in time and too high are this close. */
const precision = 1.1;
const batchEveryMs = 40;
/** A change that has not arrived this long after the last one was accepted is lost. */
const lostAfterMs = 30_000;
/** With few files, a member keeps most of them for watches if it is asked for very many. */
const watchesMax = 1_000_000;
/** How many watches connect at a time. */
const connecting = 500;

/** `seconds`: of each measurement. */
export async function streams(program: string, asked: number, seconds: number): Promise<void> {
  const filesMax = openFilesMax();
  const count = Math.min(asked, connectionsWithin(filesMax, watchesMax).watches);
  if (count < asked) reportLimit(`only ${count} of ${asked} watches fit: \`ulimit -n\` is ${filesMax}`);
  const flags = { "watches-max": String(watchesMax) };
  const cluster = await BenchCluster.start({ members: 1, flags, program });
  const member = cluster.members[0]!;
  const load = new Load(member);
  try {
    await load.watch(count);
    console.log(`${count} watches on one member, each of its own service`);
    // Every service gets its instance, and the code becomes warm.
    await load.change(firstRate / 2, (2 * count) / firstRate);
    await sleep(seconds * 1_000);
    const cpuMs = cpuMsOf([member.pid]);
    await sleep(seconds * 1_000);
    const percent = (cpuMsOf([member.pid]) - cpuMs) / seconds / 10;
    console.log(`  at rest     ${percent.toFixed(1)} % of a core, ${toMiB(residentBytes(member.pid))} MiB`);

    let [inTime, tooHigh] = [0, Infinity];
    while (tooHigh > Math.max(inTime, firstRate / 8) * precision && load.lost === 0) {
      const rate = tooHigh === Infinity ? Math.max(firstRate, 2 * inTime) : (inTime + tooHigh) / 2;
      const { isInTime, words } = await load.change(rate, seconds);
      console.log(`  ${`${Math.round(rate)}/s`.padEnd(11)} ${words}`);
      if (isInTime) inTime = rate;
      else tooHigh = rate;
    }
    console.log(`  capacity    ${Math.round(inTime)} changes/s with a p99 under ${inTimeMs} ms`);
    if (inTime === 0) reportLimit(`no rate was in time with ${count} watches. Try a smaller --count`);
    reportMissing(load.watches);
  } finally {
    load.close();
    await cluster.end();
  }
}

class Load {
  readonly watches: WatchConnection[] = [];
  readonly #member: MemberProcess;
  readonly #pool: Pool;
  /** When each batch was due. A change has the position of its batch as its port. */
  readonly #dueMs = [0];
  #latencies = new Latencies();
  #sent = 0;
  #accepted = 0;
  #received = 0;

  constructor(member: MemberProcess) {
    this.#member = member;
    this.#pool = new Pool(member.clientUrl, (2 * inTimeMs) / batchEveryMs);
  }

  get lost(): number {
    return this.#accepted - this.#received;
  }

  async watch(count: number): Promise<void> {
    const { clientUrl } = this.#member;
    const changed = (port: number): void => {
      this.#received += 1;
      this.#latencies.add(performance.now() - this.#dueMs[port]!);
    };
    while (this.watches.length < count) {
      const more = Array.from({ length: Math.min(connecting, count - this.watches.length) }, (_, i) => {
        const number = this.watches.length + i;
        return new WatchConnection({ clientUrl, service: `s${number}`, changed }, number);
      });
      this.watches.push(...more);
      await Promise.all(more.map((watch) => watch.open()));
    }
  }

  /** Keeps the rate whatever the member does, unless it refuses a batch or falls seconds behind. */
  async change(rate: number, seconds: number): Promise<{ isInTime: boolean; words: string }> {
    const pids = [this.#member.pid, process.pid];
    const cpusMs = pids.map((pid) => cpuMsOf([pid]));
    const begunMs = performance.now();
    const size = Math.round((rate * batchEveryMs) / 1_000);
    const requests: Promise<void>[] = [];
    let isRefused = false;
    this.#latencies = new Latencies();
    for (let atMs = 0; atMs < seconds * 1_000 && !isRefused; atMs += batchEveryMs) {
      await sleep(Math.max(0, begunMs + atMs - performance.now()));
      const request = this.#send(size, begunMs + atMs).catch(() => false);
      requests.push(
        request.then((isAccepted) => {
          if (!isAccepted) isRefused = true;
        }),
      );
    }
    await Promise.all(requests);
    const endMs = performance.now() + lostAfterMs;
    while (this.lost > 0 && performance.now() < endMs) await sleep(20);
    const tookMs = performance.now() - begunMs;
    const [member, client] = pids.map((pid, i) => ((cpuMsOf([pid]) - cpusMs[i]!) / tookMs).toFixed(2));
    const p99 = this.#latencies.percentile(0.99);
    const memory = toMiB(residentBytes(this.#member.pid));
    return {
      isInTime: !isRefused && p99 < inTimeMs,
      words: `p99 ${Math.round(p99)} ms; the member ${member} cores and ${memory} MiB, this client ${client} cores${isRefused ? "; ended early" : ""}`,
    };
  }

  close(): void {
    this.#pool.close();
    for (const watch of this.watches) watch.close();
  }

  /** Resolves with whether the batch was accepted. Rejects if too many batches are under way. */
  async #send(size: number, dueMs: number): Promise<boolean> {
    const numbers = Array.from({ length: size }, () => this.#sent++ % this.watches.length);
    const port = this.#dueMs.push(dueMs) - 1;
    const operations = numbers.map((number, i) => {
      // With few watches, a batch has a service several times. The same registration twice would be only one change.
      const id = String(Math.floor(i / this.watches.length));
      return { op: "register", service: `s${number}`, id, host: "10.0.0.1", port, ttlMs: 600_000 };
    });
    const status = await this.#pool.ask(encode("POST", "/v1/batch?timeoutMs=60000", { operations }));
    if (status !== 200) return false;
    this.#accepted += size;
    for (const number of numbers) this.watches[number]!.missing += 1;
    return true;
  }
}
