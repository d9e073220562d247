// One measurement of a cluster: clients that do the same work for some seconds. Each has a connection of its own, as
// the programs that use a registry do, and sends its next request when the last one has its response.

import { readFileSync } from "node:fs";
import { NeverError } from "../../../test/support/time/wait-for.ts";
import { Latencies } from "./latencies.ts";
import type { Rollcall, Work } from "./rollcall.ts";

const lostAfterMs = 60_000;

interface Round {
  readonly perSecond: number;
  readonly latencies: Latencies;
  readonly failed: number;
}

export async function requestRound(
  system: Rollcall,
  work: Work,
  clients: number,
  seconds: number,
): Promise<Round> {
  const request = await system.prepare(work, clients);
  const latencies = new Latencies();
  let failed = 0;
  const begunMs = performance.now();
  const endMs = begunMs + seconds * 1000;
  const client = async (number: number): Promise<void> => {
    for (let turn = 0; performance.now() < endMs; turn += 1) {
      const sentMs = performance.now();
      if (await request(number, turn)) latencies.add(performance.now() - sentMs);
      else failed += 1;
    }
  };
  await Promise.all(Array.from({ length: clients }, (_, i) => client(i)));
  const round = {
    perSecond: latencies.count / ((performance.now() - begunMs) / 1000),
    latencies,
    failed,
  };
  system.disconnect();
  return round;
}

/** One change after the other. The latency is that of each watch, from the sending of the change. */
export async function watchRound(system: Rollcall, watches: number, seconds: number): Promise<Round> {
  await system.prepare("register", 3);
  const latencies = new Latencies();
  let sentMs = 0;
  let missing = 0;
  let reachedAll = (): void => {};
  const changed = (): void => {
    latencies.add(performance.now() - sentMs);
    missing -= 1;
    if (missing === 0) reachedAll();
  };
  const { promise: broken, reject } = Promise.withResolvers<never>();
  const ended = (): void => reject(new Error("the connection of a watch has ended"));
  const opened = Promise.all(Array.from({ length: watches }, () => system.watch(changed, ended)));
  await Promise.race([opened, broken]);
  const patience = setTimeout(() => reject(new NeverError("open watches lack a change")), lostAfterMs);
  const begunMs = performance.now();
  const run = Date.now().toString(36);
  let changes = 0;
  let failed = 0;
  for (; performance.now() < begunMs + seconds * 1000; changes += 1) {
    missing = watches;
    const reached = new Promise<void>((resolve) => (reachedAll = resolve));
    sentMs = performance.now();
    const isAccepted = await system.change(`${run}-${changes}`);
    patience.refresh();
    if (isAccepted) await Promise.race([reached, broken]);
    else failed += 1;
  }
  clearTimeout(patience);
  const round = {
    perSecond: changes / ((performance.now() - begunMs) / 1000),
    latencies,
    failed,
  };
  system.disconnect();
  return round;
}

/** The processor time that these processes have used, milliseconds. */
export function cpuMsOf(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + statMs(pid, 11), 0);
}

/** The processor time of the children of this process that have ended, milliseconds. */
export function endedChildrenCpuMs(): number {
  return statMs(process.pid, 13);
}

/** The user time at `index`, and the system time after it. The kernel counts in hundredths of a second. */
function statMs(pid: number, index: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.split(" ") ?? [];
  return (Number(fields[index]) + Number(fields[index + 1])) * 10;
}
