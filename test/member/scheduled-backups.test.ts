import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { ScheduledBackups } from "../../src/member/scheduled-backups.ts";
import { silentLogger } from "../../src/base/observability/logger.ts";
import { Metrics } from "../../src/serving/metrics/metrics.ts";
import { buffer } from "node:stream/consumers";
import { backupBytes } from "../../src/cluster/replica/snapshots/backup.ts";
import { encodeChunk } from "../../src/cluster/storage/snapshot/snapshot-transfer.ts";
import { totalsOf, type StateRecord } from "../../src/state/common/record-format.ts";
import { recordOf } from "../support/values/records.ts";
import { emptyBase as base } from "../../src/cluster/storage/log-base.ts";

const stored = [recordOf("a", 1), recordOf("b", 2)];

/** The backup of a store that has `stored`, and delivers `records`. */
function backupOf(records: readonly StateRecord[]): Promise<Buffer> {
  const chunks = [
    encodeChunk({ position: 0, base, records, totals: null }),
    encodeChunk({ position: 1, base, records: [], totals: totalsOf(stored) }),
  ];
  const header = { format: 1, clusterId: "cluster1", member: "n1", index: 0, term: 0, version: "0" };
  return buffer(
    backupBytes({ base, read: (position, done) => done(null, chunks[position] ?? null), close() {} }, header),
  );
}

const whole = await backupOf(stored);
const hourMs = 3_600_000;
const at = (hours: number): number => Date.UTC(2030, 0, 1) + hours * hourMs;
const named = (hour: string): string => `n1-cluster1-20300101T${hour}0000Z.backup`;

function setUp() {
  const folder = mkdtempSync(join(tmpdir(), "rollcall-backups-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const dir = join(folder, "backups");
  const facts = { bytes: whole as Uint8Array, staleMs: 0, whileReading: (): void => {} };
  async function* parts(): AsyncGenerator<Uint8Array> {
    yield facts.bytes.subarray(0, 9);
    facts.whileReading();
    yield facts.bytes.subarray(9);
  }
  const member = {
    id: "n1",
    clusterId: "cluster1",
    staleMs: () => facts.staleMs,
    backup: async () => parts(),
  };
  const metrics = new Metrics({ member: "n1", version: "0" });
  const start = (nowMs = at(0)): ScheduledBackups =>
    new ScheduledBackups({ dir, intervalMs: hourMs, keep: 2 }, member, silentLogger, metrics, nowMs);
  return { dir, facts, metrics, start, files: () => readdirSync(dir).toSorted() };
}

test("a backup is written at every interval, and only the newest are kept", async () => {
  const { start, files, metrics } = setUp();
  const backups = start();
  for (const hours of [0, 0.5, 1, 1.9, 2]) await backups.tick(at(hours));
  expect(files()).toEqual([named("01"), named("02")]);
  expect(backups.checks(at(2.5))).toEqual([]);
  expect(await metrics.render()).toMatch(
    new RegExp(`backup_last_success_timestamp_seconds.* ${at(2) / 1000}`),
  );
});

test("a member that restarts again and again keeps its schedule, and its older backups", async () => {
  const { start, files } = setUp();
  for (const hours of [0, 0.1, 0.2, 0.3, 1]) await start(at(hours)).tick(at(hours));
  expect(files()).toEqual([named("00"), named("01")]);
});

test("files of other clusters and members stay, and what a crash has left goes", async () => {
  const { start, files, dir } = setUp();
  const foreign = [
    "n1-cluster0-20200101T000000Z.backup",
    "n1-cluster1-notes",
    "n2-cluster1-20200101T000000Z.backup",
  ];
  mkdirSync(dir);
  for (const name of [...foreign, `${named("09")}.unfinished`]) writeFileSync(join(dir, name), "");
  const backups = start();
  for (const hours of [0, 1, 2]) await backups.tick(at(hours));
  expect(files()).toEqual([...foreign, named("01"), named("02")].toSorted());
});

test("a failed backup is reported, deletes nothing, and is tried again after a minute", async () => {
  const { start, files, facts } = setUp();
  const backups = start();
  for (const hours of [0, 1]) await backups.tick(at(hours));
  facts.whileReading = () => {
    throw new Error("no space left");
  };
  await backups.tick(at(2));
  expect(files()).toEqual([named("00"), named("01")]);
  expect(backups.checks(at(2))).toMatchObject([
    { ok: true, code: "backup_overdue", detail: "the last backup of n1 failed: no space left" },
  ]);
  facts.whileReading = () => {};
  await backups.tick(at(2) + 60_000);
  expect(backups.checks(at(2.1))).toEqual([]);
});

test("a member that is cut off writes no stale backup, and reports the age of its last one", async () => {
  const { start, files, facts } = setUp();
  await start().tick(at(0));
  facts.staleMs = 60_000;
  const backups = start(at(3));
  await backups.tick(at(3));
  expect(files()).toEqual([named("00")]);
  expect(backups.checks(at(3))).toMatchObject([{ detail: "no backup of n1 was written for 3h" }]);
});

test("backups go on after the clock was set back", async () => {
  const { start, files } = setUp();
  const backups = start();
  for (const hours of [20, 1]) await backups.tick(at(hours));
  expect(files()).toEqual([named("01"), named("20")]);
});

test("a member that stops leaves no part of a backup", async () => {
  const { start, files, facts } = setUp();
  const backups = start();
  facts.whileReading = () => void backups.stop();
  await backups.tick(at(0));
  expect(files()).toEqual([]);
  expect(backups.checks(at(0))).toEqual([]);
});

test.each([
  ["a changed header", whole.with(20, 65), "its checksum is wrong"],
  ["a header that is not JSON", whole.with(20, 0), "it has no backup header"],
  ["a changed length", whole.with(2, 255), "it is truncated"],
  ["a length of gigabytes", whole.with(3, 255), "part 0 is damaged"],
  ["a missing byte", whole.subarray(0, -1), "it is truncated"],
  ["no end", whole.subarray(0, -37), "its end is missing"],
  ["a damaged record", await backupOf([["c", stored[0]![1]]]), "the record c is damaged"],
  ["a missing record", await backupOf(stored.slice(1)), "some of its records are missing"],
])("a backup with %s replaces no older one", async (_, bytes, why) => {
  const { start, files, facts } = setUp();
  const backups = start();
  for (const hours of [0, 1]) await backups.tick(at(hours));
  facts.bytes = bytes;
  await backups.tick(at(2));
  expect(files()).toEqual([named("00"), named("01")]);
  expect(backups.checks(at(2))[0]?.detail).toContain(`could not be read back: ${why}`);
});
