// Files are deleted under a member's open data folder, on a real disk.

import * as fs from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { silentLogger } from "../../src/base/observability/logger.ts";
import { lockFolder } from "../../src/cluster/storage/disk/folder-lock.ts";
import { openMemberStorage } from "../../src/cluster/storage/open-member.ts";
import { encodeChunk } from "../../src/cluster/storage/snapshot/snapshot-transfer.ts";
import { promiseOf, wait } from "../../src/cluster/storage/steps.ts";
import { LostFiles } from "../../src/member/lost-files.ts";
import { totalsOf } from "../../src/state/common/record-format.ts";
import { folderWith } from "../agent/folder.ts";
import { anEntry, baseAt, membership } from "../cluster/storage/machine.ts";
import { seedsFor } from "../support/property.ts";
import { seededRandom } from "../support/random.ts";
import { changesOf, recordOf } from "../support/values/records.ts";

const filesIn = (dir: string): string[] =>
  fs.readdirSync(dir, { recursive: true, encoding: "utf8" }).toSorted();

/** Its snapshot has data in tables and in its log file. Its Raft log is compacted, so nothing else has that data. */
async function aMember(seed = 1) {
  const random = seededRandom(seed);
  const dir = join(folderWith({}), "data");
  const storage = await openMemberStorage({ dir, memberId: "n1" });
  await storage.join("c1", membership);
  let closing: Promise<void> | null = null;
  const close = (): Promise<void> => (closing ??= storage.close());
  onTestFinished(close);
  const clock = { nowMs: 0, monotonicMs: () => clock.nowMs };
  const records = new Map<string, Uint8Array>();
  let index = 1;
  const write = async (bytes = 2_000): Promise<void> => {
    const base = baseAt(index + 1, 1);
    index += 1;
    const entries = [anEntry(index, 1, 10)];
    await promiseOf(
      wait((done) => storage.log!.persist({ hardState: null, truncateAfter: null, entries }, done)),
    );
    const record = recordOf(`k${Math.floor(random() * 8)}`, String(random()).padEnd(bytes));
    await promiseOf(
      wait((done) => storage.state!.write({ ...changesOf(records, [record]), base, sync: true }, done)),
    );
    records.set(...record);
    await promiseOf(wait((done) => storage.log!.compact(base, done)));
  };
  for (let tables = 1 + Math.floor(random() * 3); tables > 0; tables -= 1) {
    await write();
    await storage.flushSnapshot();
  }
  await write();
  const lost = new LostFiles(storage, silentLogger, clock);
  await lost.check();
  return {
    dir,
    storage,
    lost,
    clock,
    write,
    report: () => lost.checks()[0]?.detail ?? null,
    remove: (pattern: RegExp) =>
      fs.rmSync(
        join(
          dir,
          filesIn(dir).find((name) => pattern.test(name))!,
        ),
        { recursive: true },
      ),
    /** Without `lost.stop()` before it, the files are as after a crash. */
    restartsWithData: async (): Promise<boolean> => {
      await close();
      const again = await openMemberStorage({ dir, memberId: "n1" });
      await again.close();
      return (
        again.report.recovering === null &&
        totalsOf(again.recovered!.snapshot.records).sum === totalsOf(records).sum
      );
    },
    receiveSnapshot: async (): Promise<void> => {
      const base = baseAt(index, 1);
      const sink = storage.state!.receiveSnapshot({ id: "s", ...base });
      const chunk = encodeChunk({ position: 0, base, records: [...records], totals: totalsOf(records) });
      await promiseOf(wait((done) => sink.write(chunk, done)));
      expect(await promiseOf(wait<object>((done) => sink.commit(done)))).not.toBeNull();
    },
  };
}

test.each(seedsFor("lost files"))(
  "the loss of any one file is reported, or the member restarts with its data: seed %i (long)",
  async (seed) => {
    const random = seededRandom(seed + 1);
    for (const name of filesIn((await aMember(seed)).dir)) {
      const { dir, storage, lost, write, report, restartsWithData } = await aMember(seed);
      const presence = storage.presence();
      fs.rmSync(join(dir, name), { recursive: true });
      const isDiskFailed = (await presence.loss()) !== null;
      expect(isDiskFailed, `a failed disk without ${name}`).toBe(/^(wal|watermark)/.test(name));
      if (isDiskFailed) continue;
      if (random() < 0.5) await write();
      await lost.check();
      if (random() < 0.5) await write();
      const isReported = report() !== null;
      await expect.poll(() => report()?.includes("has lost no data") ?? true).toBe(true);
      if (random() < 0.5) await write();
      expect(await restartsWithData(), `${isReported ? "repaired" : "silent"} loss of ${name}`).toBe(true);
    }
  },
);

test.each([/state.*\.log/, /\.ldb/, /^state\.1$/])(
  "a member that stops right after it has lost %s keeps its data",
  async (pattern) => {
    const { lost, remove, write, restartsWithData } = await aMember();
    remove(pattern);
    await write();
    await lost.stop();
    expect(await restartsWithData()).toBe(true);
  },
);

test("a write that fails for a deleted snapshot is no failure of the disk", async () => {
  const { lost, remove, write, restartsWithData } = await aMember();
  remove(/^state\.1$/);
  // After 4 MiB, LevelDB needs a new file.
  await write(5_000_000);
  await expect(write()).rejects.toMatchObject({ kind: "shortage" });
  await lost.check();
  await write();
  expect(await restartsWithData()).toBe(true);
});

test("a snapshot from the leader can take the place of a deleted one", async () => {
  const { remove, receiveSnapshot, write, restartsWithData } = await aMember();
  remove(/^state\.1$/);
  await receiveSnapshot();
  await write();
  expect(await restartsWithData()).toBe(true);
});

test("a deleted lock is taken again, and the report ends after an hour", async () => {
  const { dir, lost, clock, remove, report } = await aMember();
  remove(/^lock$/);
  await lost.check();
  await expect.poll(report).toMatch(/lock\/LOCK .* has lost no data/);
  expect(filesIn(dir)).toContain("lock/LOCK");
  await expect(lockFolder(dir)).rejects.toThrow("in use");
  clock.nowMs += 3_600_001;
  expect(report()).toBeNull();
});

test("a repair that fails is reported until a later one succeeds", async () => {
  const { dir, lost, clock, remove, report } = await aMember();
  remove(/identity/);
  fs.mkdirSync(join(dir, "identity.json.tmp"));
  await lost.check();
  await expect.poll(report).toContain("cannot write the contents anew");
  remove(/identity/);
  clock.nowMs += 3_600_001;
  expect(report()).toContain("cannot write");
  await lost.check();
  await expect.poll(report).toContain("has lost no data");
  expect(filesIn(dir)).toContain("identity.json");
});

test("nothing is written into a folder that has taken the place of the member's", async () => {
  const { dir, lost } = await aMember();
  fs.renameSync(dir, `${dir}.moved`);
  fs.mkdirSync(join(dir, "state.1"), { recursive: true });
  await lost.stop();
  expect(filesIn(dir)).toEqual(["state.1"]);
});

test("compactions and received snapshots raise no alarm (long)", async () => {
  const { dir, lost, write, receiveSnapshot, report } = await aMember();
  const done = new AbortController();
  const checking = (async () => {
    while (!done.signal.aborted) await lost.check();
  })();
  for (let i = 1; i <= 100; i += 1) await (i % 20 === 1 ? receiveSnapshot() : write(2_500_000));
  done.abort();
  await checking;
  expect(fs.readFileSync(join(dir, "state.6/LOG"), "utf8")).toContain("Compacted");
  expect(report()).toBeNull();
});
