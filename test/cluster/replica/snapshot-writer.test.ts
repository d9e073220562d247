import { expect, test } from "vitest";
import { encodeCommands } from "../../../src/state/machine/command-codec.ts";
import { Applier } from "../../../src/cluster/replica/driver/applier.ts";
import { SnapshotWriter } from "../../../src/cluster/replica/snapshots/snapshot-writer.ts";
import type { RaftDriver, TimelessInput } from "../../../src/cluster/replica/driver/raft-driver.ts";
import { StateHashes } from "../../../src/cluster/replica/leadership/state-hashes.ts";
import type {
  StateBatch,
  StateStore,
  StorageDone,
  StorageFailure,
} from "../../../src/cluster/replica/ports.ts";
import type { SentBatches } from "../../../src/cluster/replica/writes/sent-batches.ts";
import { Proposals } from "../../../src/cluster/replica/writes/proposals.ts";
import { numberKey } from "../../../src/state/common/records.ts";
import { eventLimits } from "../../../src/state/machine/events.ts";
import { Machine } from "../../../src/state/machine/machine.ts";
import type { Entry } from "../../../src/cluster/raft/types.ts";
import { register } from "../../support/values/commands.ts";
import { replicaOptions } from "../../support/clusters/replica-options.ts";
import { emptyBase } from "../../../src/cluster/storage/log-base.ts";
import { VirtualProcess, VirtualTime } from "../../support/time/virtual-time.ts";
import { commandVersion } from "../../../src/state/common/versions.ts";

function bench() {
  const time = new VirtualTime();
  const process = new VirtualProcess(time);
  const writes: { readonly batch: StateBatch; readonly done: StorageDone }[] = [];
  const synced: number[] = [];
  const failures: StorageFailure[] = [];
  const state = {
    write: (batch: StateBatch, done: StorageDone) => void writes.push({ batch, done }),
  } as unknown as StateStore;
  const settings = {
    flushIntervalMs: 100,
    flushRecordsMax: 20,
    replayRecordsMax: 100,
    snapshotSyncIntervalMs: 1000,
    diskFullRetryMs: 500,
  };
  const options = replicaOptions(process, { state }, settings);
  const driver = {
    core: { hasMoreToApply: false },
    isReplaying: false,
    nowMs: 0,
    storageFailure: null,
    step: () => {},
    enqueue: (input: TimelessInput) => {
      if (input.kind === "compact") synced.push(input.index);
    },
    storageFailed: (_part: string, failure: StorageFailure) => void failures.push(failure),
  };
  const applier = new Applier(
    options,
    driver as unknown as RaftDriver,
    new Proposals(),
    { applied: () => {}, jumpedTo: () => {} } as unknown as SentBatches,
    new StateHashes(options, driver as unknown as RaftDriver),
    new Machine(),
    emptyBase,
  );
  const writer = new SnapshotWriter(options, driver as unknown as RaftDriver, applier);
  const apply = (id: string, { clusterTime = 0, version = commandVersion } = {}): void => {
    const { last } = applier.base;
    const envelope = { command: register(id), member: "n1", at: 0, idempotencyKey: null, by: null };
    const payload = encodeCommands({ version, envelopes: [envelope] });
    const entry: Entry = { kind: "command", term: 1, index: last.index + 1, clusterTime, payload };
    applier.apply([entry]);
  };
  const pass = (ms: number): void => {
    time.runFor(ms);
    writer.tick(time.nowMs);
  };
  const replay = (is: boolean): void => void (driver.isReplaying = is);
  return { writer, writes, synced, failures, apply, pass, replay };
}

const keysOf = (batch: StateBatch): string[] =>
  batch.puts.map(([key]) => key).filter((key) => key.startsWith("registration/"));

test("many changes are written without waiting for the interval, except after a full disk", () => {
  const { writes, apply, pass } = bench();
  apply("a");
  pass(1);
  expect(writes).toHaveLength(0);
  for (let i = 0; i < 20; i += 1) apply(`b${i}`);
  pass(1);
  expect(keysOf(writes[0]!.batch)).toHaveLength(21);
  writes[0]!.done({ kind: "full", message: "no room" });
  for (let i = 0; i < 20; i += 1) apply(`c${i}`);
  pass(1);
  expect(writes).toHaveLength(1);
});

test("during a replay nothing is written before very many records have changed", () => {
  const { writes, apply, pass, replay } = bench();
  replay(true);
  for (let i = 0; i < 60; i += 1) apply(`a${i}`);
  pass(5000);
  expect(writes).toHaveLength(0);
  for (let i = 0; i < 60; i += 1) apply(`b${i}`);
  pass(1);
  expect(keysOf(writes[0]!.batch)).toHaveLength(120);
  writes[0]!.done(null);
  apply("c");
  pass(5000);
  expect(writes).toHaveLength(1);
  replay(false);
  pass(99);
  expect(writes).toHaveLength(1);
  pass(1);
  expect(keysOf(writes[1]!.batch)).toEqual(["registration/default/web/c"]);
});

test("the changes of a long replay become one synced batch, encoded over several turns (long)", () => {
  const { writes, synced, apply, pass, replay } = bench();
  replay(true);
  for (let i = 0; i < 11_000; i += 1) apply(`a${i}`);
  replay(false);
  pass(100);
  expect(writes).toHaveLength(0);
  apply("later");
  pass(0);
  expect(writes).toHaveLength(1);
  const { base, sync } = writes[0]!.batch;
  expect(keysOf(writes[0]!.batch)).toHaveLength(11_001);
  expect(base.last.index).toBe(11_001);
  expect(sync).toBe(true);
  writes[0]!.done(null);
  expect(synced).toEqual([11_001]);
});

test("changes are collected for the interval, and one batch is written at a time", () => {
  const { writes, apply, pass } = bench();
  apply("a");
  apply("b");
  pass(99);
  expect(writes).toHaveLength(0);
  pass(1);
  expect(keysOf(writes[0]!.batch)).toHaveLength(2);
  expect(writes[0]!.batch.base.last.index).toBe(2);
  apply("c");
  pass(100);
  expect(writes).toHaveLength(1);
  writes[0]!.done(null);
  pass(100);
  expect(keysOf(writes[1]!.batch)).toEqual([expect.stringContaining("/c")]);
});

test("the log is compacted only up to a synced batch", () => {
  const { writes, synced, apply, pass } = bench();
  apply("a");
  pass(100);
  writes[0]!.done(null);
  expect(synced).toEqual([]);
  pass(1000);
  expect(writes[1]!.batch.sync).toBe(true);
  writes[1]!.done(null);
  expect(synced).toEqual([1]);
});

test("changes that a full disk did not take are part of the next batch", () => {
  const { writer, writes, failures, apply, pass } = bench();
  apply("a");
  pass(100);
  writes[0]!.done({ kind: "full", message: "no space left on device" });
  expect(writer.temporaryFailure?.kind).toBe("full");
  apply("b");
  pass(499);
  expect(writes).toHaveLength(1);
  pass(1);
  expect(keysOf(writes[1]!.batch)).toHaveLength(2);
  writes[1]!.done(null);
  expect(writer.temporaryFailure).toBe(null);
  expect(failures).toMatchObject([{ kind: "full" }]);
});

test("after a failed batch nothing more is written, and those who wait for a sync get the error", () => {
  const { writer, writes, apply, pass } = bench();
  const ends: (StorageFailure | null)[] = [];
  apply("a");
  writer.sync((failure) => ends.push(failure));
  writes[0]!.done({ kind: "failed", message: "input/output error" });
  writer.sync((failure) => ends.push(failure));
  expect(ends).toMatchObject([{ kind: "failed" }, { kind: "failed" }]);
  apply("b");
  pass(1000);
  expect(writes).toHaveLength(1);
});

test("a pause waits for the batch that is being written, and nothing is written until it ends", () => {
  const { writer, writes, apply, pass } = bench();
  let isPaused = false;
  apply("a");
  pass(100);
  writer.pause(() => (isPaused = true));
  expect(isPaused).toBe(false);
  writes[0]!.done(null);
  expect(isPaused).toBe(true);
  apply("b");
  pass(1000);
  expect(writes).toHaveLength(1);
  writer.resumeAt(1);
  pass(100);
  expect(writes).toHaveLength(2);
});

test("a snapshot from another member loses the events that left the window before changes were taken for it", () => {
  const { writer, writes, apply, pass } = bench();
  const old = { version: 3 };
  apply("a", old);
  writer.pause(() => {});
  apply("b", old);
  writer.resumeAt(1);
  apply("c", { ...old, clusterTime: eventLimits.keptMsBefore4 });
  pass(100);
  expect(writes[0]!.batch.deletes).toEqual([1, 2].map((revision) => `event/${numberKey(revision)}`));
});
