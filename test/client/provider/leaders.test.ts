// Candidates with the real client against the real state machine, in virtual time. They stop, crash and are deregistered.

import { EventEmitter } from "node:events";
import { expect, test } from "vitest";
import { sleep } from "../../../src/client/lib/clock.ts";
import { Registry, type Clock } from "../../../src/client/registry.ts";
import { seededRandom } from "../../support/random.ts";
import { VirtualTime } from "../../support/time/virtual-time.ts";
import { ModelCluster } from "./model-cluster.ts";
import { ModelNetwork } from "./model-network.ts";

const ttlMs = 10_000;

function aSite(seed: number) {
  const random = seededRandom(seed);
  const time = new VirtualTime();
  const clock: Clock = { now: () => time.nowMs, after: (ms, run) => time.after(ms, run) };
  const cluster = new ModelCluster(time);
  /** The processes that do the leader's work. */
  const working = new Set<object>();
  const terms: number[] = [];

  /** It has no signal handler, so it works until the client ends it. `isJob`: with `lead`, and otherwise with `elect`. */
  const startWithoutHandler = (isJob: boolean) => {
    const transport = new ModelNetwork(time, random, (request) => cluster.respond(request));
    const kill = (): void => {
      transport.fault = { kind: "outage", untilMs: Infinity };
      working.delete(signals);
    };
    const signals = Object.assign(new EventEmitter(), { pid: 2, kill, exit: kill });
    const registry = new Registry({ addresses: {} }, { clock, random, transport, signals });
    const work = (): void => {
      working.add(signals);
      terms.push(time.nowMs);
    };
    const job = async ({ signal }: { readonly signal: AbortSignal }): Promise<void> => {
      work();
      await sleep(clock, 3_600_000, signal).finally(() => working.delete(signals));
    };
    void (isJob ? registry.lead("job", job, { ttlMs }) : registry.elect("job", { ttlMs }).then(work));
    return { stop: () => void signals.emit("SIGTERM") };
  };

  /** After SIGTERM, its leader finishes a batch. `joins`: in the step `stop`, and otherwise in a signal handler of its own. */
  const start = (joins: boolean, batchMs: number) => {
    const transport = new ModelNetwork(time, random, (request) => cluster.respond(request));
    const signals = Object.assign(new EventEmitter(), { pid: 2, kill: () => {}, exit: () => {} });
    const registry = new Registry({ addresses: {} }, { clock, random, transport, signals });
    const process = {
      isStopping: false,
      stop: () => void signals.emit("SIGTERM"),
      crash: () => {
        process.isStopping = true;
        transport.fault = { kind: "outage", untilMs: Infinity };
        working.delete(process);
      },
    };
    const finish = () => sleep(clock, batchMs).then(() => void working.delete(process));
    signals.on("SIGTERM", () => {
      process.isStopping = true;
      void (joins ? registry.shutDown({ stop: finish }) : finish()).then(process.crash);
    });
    const lead = async (): Promise<void> => {
      while (!process.isStopping) {
        const { signal } = await registry.elect("job", { ttlMs });
        if (process.isStopping) return;
        working.add(process);
        terms.push(time.nowMs);
        await sleep(clock, 3_600_000, signal).catch(() => {});
        if (!process.isStopping) working.delete(process);
      }
    };
    lead().catch(() => {});
    return process;
  };

  const pass = async (ms: number): Promise<void> => {
    const endMs = time.nowMs + ms;
    time.plan(ms, () => {});
    do {
      await new Promise(setImmediate);
      expect(working.size, `two leaders with seed ${seed}`).toBeLessThan(2);
    } while (time.nowMs < endMs && time.step());
  };
  const deregister = () =>
    cluster.respond({
      server: "http://n1",
      method: "DELETE",
      path: "/v1/services/job%3Aleader/instances/leader",
      headers: {},
      timeoutMs: 1_000,
    });
  return { random, time, working, terms, start, startWithoutHandler, pass, deregister };
}

test("while leaders stop, crash and are deregistered, there are never two, and in the end there is one", async () => {
  for (let seed = 1; seed <= 20; seed += 1) {
    const { random, working, start, pass, deregister } = aSite(seed);
    // Work that the client knows nothing of has what is left of the lease, which is over half of the TTL.
    const startAny = () => (random() < 0.5 ? start(true, 20_000 * random()) : start(false, 5_000 * random()));
    const processes = [startAny(), startAny()];
    for (let round = 0; round < 6; round += 1) {
      await pass(3 * ttlMs * random());
      const leader = processes.find((one) => working.has(one) && !one.isStopping);
      if (leader === undefined) continue;
      const event = Math.floor(3 * random());
      if (event === 0) await deregister();
      else processes.push(startAny());
      // A leader that was deregistered has only the rest of its lease for a batch.
      if (event === 0) await pass(ttlMs);
      if (event === 1) leader.stop();
      if (event === 2) leader.crash();
    }
    await pass(5 * ttlMs);
    expect(working.size, `no leader with seed ${seed}`).toBe(1);
  }
});

test("the next leader begins as soon as `stop` has ended, also after several TTLs", async () => {
  const { time, terms, start, pass } = aSite(1);
  const first = start(true, 2 * ttlMs);
  await pass(1_000);
  start(true, 0);
  await pass(1_000);
  const endOfStop = time.nowMs + 2 * ttlMs;
  first.stop();
  await pass(3 * ttlMs);
  expect(terms[1]! - endOfStop).toBeGreaterThanOrEqual(0);
  expect(terms[1]! - endOfStop).toBeLessThan(1_000);
});

test.for([
  ["a job of `lead` hands over long before its lease ends", true, 2_000],
  ["a leader that has not let go keeps its lease", false, ttlMs + 1_000],
] as const)("without a signal handler, %s", async ([, isJob, withinMs]) => {
  for (let seed = 1; seed <= 10; seed += 1) {
    const { terms, startWithoutHandler, pass } = aSite(seed);
    const first = startWithoutHandler(isJob);
    await pass(1_000);
    startWithoutHandler(isJob);
    await pass(1_000);
    first.stop();
    await pass(withinMs);
    expect(terms).toHaveLength(2);
  }
});

test("a leader that is deregistered twice is replaced when its lease ends", async () => {
  const { terms, start, pass, deregister } = aSite(1);
  start(true, 0);
  await pass(1_000);
  for (let i = 0; i < 2; i += 1) expect((await deregister()).status).toBe(200);
  await pass(ttlMs + 1_000);
  expect(terms).toHaveLength(2);
  expect(terms[1]! - terms[0]!).toBeGreaterThan(0.9 * ttlMs);
});
