// Many watches on one member, while instances change and members restart. No watch may miss, repeat or
// reorder a change. Also measures how long a change takes to reach all watches.
//
// Every watch follows the whole namespace, so all of them get the same changes. The client library resumes them at
// another member when theirs restarts.

import { setTimeout as sleep } from "node:timers/promises";
import { Registry, RegistryError, type WatchEvent } from "../../../src/client/registry.ts";
import type { MemberProcess } from "../../../test/support/clusters/member-process.ts";
import { waitFor } from "../../../test/support/time/wait-for.ts";
import { BenchCluster } from "./cluster.ts";
import { Latencies } from "./latencies.ts";
import { reportLimit, reportWrong } from "./verdict.ts";

const changeEveryMs = 100;
const reachedAllMsMax = 250;

class Watcher {
  readonly #registry: Registry;
  readonly #onChange: (revision: number) => void;
  /** The revision of the newest change, or of the first snapshot. */
  revision: number | null = null;
  snapshots = 0;
  wrong = 0;

  constructor(servers: readonly string[], onChange: (revision: number) => void) {
    this.#registry = new Registry({ servers }, { random: firstThenAny() });
    this.#onChange = onChange;
  }

  async follow(): Promise<void> {
    try {
      for await (const event of this.#registry.watch()) this.#hear(event);
    } catch (error) {
      if (!(error instanceof RegistryError) || error.code !== "closed") throw error;
    }
  }

  close(): Promise<void> {
    return this.#registry.close();
  }

  #hear({ type, revision }: WatchEvent): void {
    if (type === "snapshot") {
      this.snapshots += 1;
      if (this.revision !== null && revision < this.revision) this.wrong += 1;
      this.revision = revision;
    } else if (type === "put" || type === "delete") {
      // All changes of this cluster are in one namespace, so each revision must follow the one before.
      if (this.revision !== null && revision !== this.revision + 1) this.wrong += 1;
      this.revision = revision;
      this.#onChange(revision);
    }
  }
}

/** With this as its random numbers, a client begins at the first member, and spreads its retries. */
function firstThenAny(): () => number {
  let isFirst = true;
  return () => {
    if (!isFirst) return Math.random();
    isFirst = false;
    return 0;
  };
}

export async function watchers(options: Readonly<Record<string, string | undefined>>): Promise<void> {
  const count = Number(options["watchers"] ?? 2_000);
  const seconds = Number(options["seconds"] ?? 30);
  const cluster = await BenchCluster.start();
  try {
    await run(cluster, count, seconds);
  } finally {
    await cluster.end();
  }
}

async function run(cluster: BenchCluster, count: number, seconds: number): Promise<void> {
  const { members } = cluster;
  const [held, writer] = members;
  if (held === undefined || writer === undefined) throw new Error("there are three members");
  const sentAtMs = new Map<number, number>();
  const reached = new Map<number, number>();
  const toAll = new Latencies();
  const toEach = new Latencies();
  let isMeasuring = false;
  const onChange = (revision: number): void => {
    const begunMs = sentAtMs.get(revision);
    if (!isMeasuring || begunMs === undefined) return;
    const tookMs = performance.now() - begunMs;
    toEach.add(tookMs);
    const number = (reached.get(revision) ?? 0) + 1;
    reached.set(revision, number);
    if (number === count) toAll.add(tookMs);
  };
  // All watches begin at the first member. When it restarts, they continue at the next one.
  const servers = members.map(({ clientUrl }) => clientUrl);
  const all = Array.from({ length: count }, () => new Watcher(servers, onChange));
  const following = all.map((watcher) => watcher.follow());
  await waitFor(() => all.every(({ revision }) => revision !== null), {
    what: "all watches are open",
    withinMs: 60_000,
  });

  isMeasuring = true;
  let expected = 0;
  const change = async (turn: number, member: MemberProcess): Promise<void> => {
    const path = `${member.clientUrl}/v1/services/s${turn % 20}/instances/i${turn % 50}`;
    const begunMs = performance.now();
    // One change at a time, so that its revision is known in advance.
    sentAtMs.set(expected + 1, begunMs);
    const isRemoval = turn % 100 >= 50;
    const response = await fetch(path, {
      method: isRemoval ? "DELETE" : "PUT",
      headers: { "content-type": "application/json" },
      ...(isRemoval
        ? {}
        : { body: JSON.stringify({ host: "h", port: 1, ttlMs: 600_000, session: String(turn) }) }),
    });
    expected = Number(response.headers.get("rollcall-revision"));
    await response.arrayBuffer();
  };
  let turn = 0;
  const endMs = performance.now() + seconds * 1000;
  for (; performance.now() < endMs; turn += 1) {
    await change(turn, writer);
    await sleep(changeEveryMs);
  }
  await sleep(1_000);
  isMeasuring = false;
  const quietChanges = expected;

  // Then the members restart one after the other, while changes go on at the others.
  let isRestarting = true;
  const restarting = (async (): Promise<void> => {
    for (const [i, member] of members.entries()) {
      await member.kill(i % 2 === 0 ? "SIGKILL" : "SIGTERM");
      await sleep(1_000);
      member.start();
      await cluster.ready();
      await sleep(1_000);
    }
    isRestarting = false;
  })();
  for (; isRestarting; turn += 1) {
    const running = members.filter(({ isRunning }) => isRunning);
    const member = running[turn % running.length];
    if (member !== undefined) await change(turn, member).catch(() => {});
    await sleep(20);
  }
  await restarting;
  const { revision: last } = (await (await fetch(`${writer.clientUrl}/v1/cluster`)).json()) as {
    revision: number;
  };
  const behind = await waitFor(() => all.every(({ revision }) => revision === last), {
    what: "every watch has the last change",
    withinMs: 60_000,
  })
    .then(() => 0)
    .catch(() => all.filter(({ revision }) => revision !== last).length);
  const wrong = all.reduce((sum, watcher) => sum + watcher.wrong, 0);
  const snapshots = all.reduce((sum, watcher) => sum + watcher.snapshots, 0);
  await Promise.all([...all.map((watcher) => watcher.close()), ...following]);
  const p99 = toAll.percentile(0.99);
  console.log(
    `${count} watches on one member, ${quietChanges} changes in ${seconds} s, then ${last - quietChanges} more while all members restarted`,
  );
  console.log(`  latency to all       ${toAll.toString()} (${toAll.count} changes)`);
  console.log(`  latency to each      ${toEach.toString()}`);
  console.log(`  missed, repeated or out of order: ${wrong}; watches without the last change: ${behind}`);
  console.log(`  snapshots            ${snapshots}, ${count} of them the first`);
  if (p99 > reachedAllMsMax) reportLimit(`the p99 to all is over ${reachedAllMsMax} ms`);
  if (wrong + behind > 0) reportWrong("some watches did not get each change once and in order");
}
