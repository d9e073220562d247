// The event-loop lag of a member with many instances, while it takes snapshots and while it installs one. Clients
// notice it, so it is measured as they do: by the time that /livez takes, which a member serves before everything
// else.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { freePorts } from "../../../test/support/machine/free-ports.ts";
import { MemberProcess } from "../../../test/support/clusters/member-process.ts";
import { bigMember } from "./big-member.ts";
import { endMembers, untilReady } from "./cluster.ts";
import { Latencies } from "./latencies.ts";
import { reportLimit } from "./verdict.ts";
import { encode, Pool } from "./wire-client.ts";

type Options = Readonly<Record<string, string | undefined>>;

/** How much more lag snapshots may cause, milliseconds. */
const snapshotMsMax = 20;
/** The highest acceptable lag during an installation, milliseconds: half of a shortest election timeout. */
const installMsMax = 150;

export async function snapshotDelay({ seconds = "15", count = "200000" }: Options): Promise<void> {
  return withBigMember(Number(count), async (member) => {
    // The first one after a start costs more, and is not part of the measurement.
    await takeSnapshot(member);
    const without = await lagWhile(member, change(member, Number(seconds)));
    const changes = change(member, Number(seconds));
    const during = await lagWhile(member, Promise.all([changes, takeSnapshots(member, changes)]));
    console.log(`event-loop lag of a member with ${count} instances under steady changes:`);
    console.log(`  without snapshots     ${without.toString()}`);
    console.log(`  with snapshots        ${during.toString()}`);
    if (during.percentile(0.999) - without.percentile(0.999) > snapshotMsMax)
      reportLimit(`snapshots add over ${snapshotMsMax} ms to the p99.9`);
  });
}

export async function installDelay({ count = "200000" }: Options): Promise<void> {
  return withBigMember(Number(count), async (donor, root) => {
    const [port, peerPort = 0] = await freePorts(2);
    const follower = new MemberProcess({
      id: "n2",
      dataFolder: join(root, "follower"),
      clientUrl: `http://127.0.0.1:${port}`,
      peerPort,
      flags: { join: donor.clientUrl, "disk-reserve-bytes": "0" },
    });
    const startedMs = performance.now();
    follower.start();
    try {
      const lag = await lagWhile(follower, untilReady([follower], 100_000));
      console.log(`a member that installs a snapshot with ${count} instances:`);
      console.log(`  ready after ${((performance.now() - startedMs) / 1000).toFixed(1)} s`);
      console.log(`  event-loop lag: ${lag.toString()}`);
      if (lag.percentile(1) > installMsMax) reportLimit(`the lag was over ${installMsMax} ms`);
    } finally {
      await endMembers([follower]);
    }
  });
}

async function withBigMember(
  instances: number,
  measure: (member: MemberProcess, root: string) => Promise<void>,
): Promise<void> {
  const root = mkdtempSync(join(tmpdir(), "rollcall-bench-"));
  const member = await bigMember({ root, instances });
  member.start();
  try {
    await untilReady([member], 100_000);
    await measure(member, root);
  } finally {
    await endMembers([member]).finally(() => rmSync(root, { recursive: true, force: true }));
  }
}

const livez = encode("GET", "/livez");

async function lagWhile({ clientUrl }: MemberProcess, work: Promise<unknown>): Promise<Latencies> {
  const pool = new Pool(clientUrl, 1);
  const lag = new Latencies();
  let isOver = false;
  const over = work.finally(() => (isOver = true));
  while (!isOver) {
    const sentMs = performance.now();
    const status = await new Promise<number>((resolve) => pool.send(livez, resolve));
    // Without a response, the member does not listen yet.
    if (status === 200) lag.add(performance.now() - sentMs);
    await sleep(1);
  }
  pool.close();
  await over;
  return lag;
}

/** Registers an instance every few milliseconds. */
async function change({ clientUrl }: MemberProcess, seconds: number): Promise<void> {
  const pool = new Pool(clientUrl, 1);
  const endMs = performance.now() + seconds * 1_000;
  for (let i = 0; performance.now() < endMs; i += 1) {
    const body = { host: "10.0.0.2", port: 1 + (i % 60_000), ttlMs: 86_400_000 };
    const request = encode("PUT", `/v1/services/load/instances/a${i % 500}`, body);
    await new Promise<number>((resolve) => pool.send(request, resolve));
    await sleep(2);
  }
  pool.close();
}

async function takeSnapshots(member: MemberProcess, until: Promise<void>): Promise<void> {
  let isOver = false;
  void until.then(() => (isOver = true));
  while (!isOver) await takeSnapshot(member);
}

/** Reads a backup, and keeps nothing of it. */
async function takeSnapshot({ clientUrl }: MemberProcess): Promise<void> {
  const { body } = await fetch(`${clientUrl}/v1/cluster/backup`);
  await body?.pipeTo(new WritableStream());
}
