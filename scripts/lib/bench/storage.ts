// Durable appends per second compared with the disk's own rate, and the time and memory of a restart.

import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../../src/base/lib/assert.ts";
import { openMemberStorage } from "../../../src/cluster/storage/open-member.ts";
import { ended } from "../../../test/support/clusters/storage-done.ts";
import { bigMember } from "./big-member.ts";
import { endMembers, metric, residentBytes, toMiB, untilReady } from "./cluster.ts";
import { reportLimit } from "./verdict.ts";

const entryBytes = 256;

/** The memory of a member has settled when it changes by less than a hundredth in this time. */
const settleMs = 5_000;

export async function storage(options: {
  readonly seconds?: string | undefined;
  readonly count?: string | undefined;
}): Promise<void> {
  const seconds = Number(options.seconds ?? 3);
  const instances = Number(options.count ?? 100_000);
  const root = fs.mkdtempSync(join(tmpdir(), "rollcall-bench-"));
  try {
    console.log("durable appends of 256 bytes per second, in this order on the same disk:");
    say("raw: write + fdatasync, one at a time", rawRate(join(root, "raw"), seconds));
    for (const atOnce of [1, 16, 256]) {
      const { rate, delayMs } = await appendRate(join(root, `log-${atOnce}`), atOnce, seconds);
      say(`log: ${atOnce} at once (event-loop lag p99.9 ${delayMs.toFixed(1)} ms)`, rate);
    }
    say("raw again", rawRate(join(root, "raw-again"), seconds));
    // Compiles the sources, which the later starts find in the cache.
    await restart(root, 10, 0);
    const empty = await restart(root, 1, 0);
    const full = await restart(root, instances, 50_000);
    console.log("time from the start of the process until ready, memory then, and once it has settled:");
    sayRestart("1 instance", empty);
    sayRestart(`${instances} instances and 50,000 log entries after the snapshot`, full);
    const bytes = (full.settledMemory - empty.settledMemory) / instances;
    console.log(`  settled memory per instance: ${Math.round(bytes)} bytes`);
    for (const [i, what] of Object.keys(parts).entries()) {
      const more = (full.settledParts[i] ?? 0) - (empty.settledParts[i] ?? 0);
      console.log(`    ${what}: ${Math.round(more / instances)}`);
    }
    const readyMsMax = instances > 100_000 ? 15_000 : 2_000;
    if (full.readyMs > readyMsMax) reportLimit(`the restart took over ${readyMsMax} ms`);
  } finally {
    fs.rmSync(root, { recursive: true, force: true });
  }
}

/**
 * The parts of the memory that the member reports. The rest is native: the allocator, LevelDB, and shared
 * pages.
 */
const parts = {
  "used heap, including garbage": "nodejs_heap_size_used_bytes",
  "whole heap": "nodejs_heap_size_total_bytes",
  "buffers and typed arrays outside the heap": "nodejs_external_memory_bytes",
} as const;

function say(what: string, rate: number): void {
  console.log(`  ${what}: ${Math.round(rate).toLocaleString("en-US")}`);
}

function sayRestart(what: string, { readyMs, memory, settledMemory }: Restart): void {
  console.log(
    `  ${what}: ${readyMs.toFixed(0)} ms, ${toMiB(memory)} MiB resident, then ${toMiB(settledMemory)} MiB`,
  );
}

function rawRate(path: string, seconds: number): number {
  const file = fs.openSync(path, "w");
  const bytes = Buffer.alloc(entryBytes, 1);
  const endMs = performance.now() + seconds * 1000;
  let count = 0;
  while (performance.now() < endMs) {
    fs.writeSync(file, bytes);
    fs.fdatasyncSync(file);
    count += 1;
  }
  fs.closeSync(file);
  return count / seconds;
}

async function appendRate(
  dir: string,
  atOnce: number,
  seconds: number,
): Promise<{ readonly rate: number; readonly delayMs: number }> {
  const opened = await openMemberStorage({ dir, memberId: "n1" });
  const member = { id: "n1", incarnation: "i", peerUrl: "http://a", clientUrl: "http://b" };
  await opened.join("c", { voters: ["n1"], outgoing: [], learners: [], members: [member] });
  const log = must(opened.log, "a member");
  const delay = monitorEventLoopDelay({ resolution: 1 });
  let index = 1;
  let count = 0;
  const endMs = performance.now() + seconds * 1000;
  const payload = new Uint8Array(entryBytes);
  const append = async (): Promise<void> => {
    while (performance.now() < endMs) {
      index += 1;
      const entry = { kind: "command", term: 1, index, clusterTime: index, payload } as const;
      await ended((done) => log.persist({ hardState: null, truncateAfter: null, entries: [entry] }, done));
      count += 1;
    }
  };
  delay.enable();
  await Promise.all(Array.from({ length: atOnce }, append));
  delay.disable();
  await opened.close();
  // The monitor counts its own resolution.
  return { rate: count / seconds, delayMs: Math.max(0, delay.percentile(99.9) / 1e6 - 1) };
}

interface Restart {
  readonly readyMs: number;
  /** Resident bytes when the member became ready. */
  readonly memory: number;
  /**
   * Resident bytes after the changes of the replay are in the snapshot and the garbage of the start is
   * collected.
   */
  readonly settledMemory: number;
  /** The bytes of each of `parts` at that time. */
  readonly settledParts: readonly number[];
}

async function restart(root: string, instances: number, tail: number): Promise<Restart> {
  const member = await bigMember({ root, instances, tail });
  const startedMs = performance.now();
  member.start();
  try {
    await untilReady([member], 120_000);
    const readyMs = performance.now() - startedMs;
    const memory = residentBytes(member.pid);
    const settledMemory = await settled(member.pid);
    const settledParts = await Promise.all(Object.values(parts).map((name) => metric(member, name)));
    const recoveredMs = /"tookMs":(\d+),"msg":"recovered from disk"/.exec(member.log)?.[1] ?? "?";
    console.log(`  (recovered from disk in ${recoveredMs} ms)`);
    return { readyMs, memory, settledMemory, settledParts };
  } finally {
    // A process that is killed at once leaves no compiled sources.
    await endMembers([member], "SIGTERM");
  }
}

/** Resident bytes once they hardly change. Long after the start on a busy machine. */
async function settled(pid: number): Promise<number> {
  for (let before = residentBytes(pid); ;) {
    await sleep(settleMs);
    const now = residentBytes(pid);
    if (Math.abs(now - before) < before / 100) return now;
    before = now;
  }
}
