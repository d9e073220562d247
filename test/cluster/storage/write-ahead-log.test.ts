import { expect, test } from "vitest";
import type { LogWrite, StorageFailure } from "../../../src/cluster/replica/ports.ts";
import { type Disk, DiskError } from "../../../src/cluster/storage/disk/disk.ts";
import { openStorage, type Storage } from "../../../src/cluster/storage/open-storage.ts";
import type { WalLimits } from "../../../src/cluster/storage/wal/write-ahead-log.ts";
import {
  anEntry,
  baseAt,
  entriesFrom,
  Machine,
  memoryOf,
  membership,
  plainEntry,
  smallLimits,
  withFiles,
  storesOf,
} from "./machine.ts";
import { recordOf } from "../../support/values/records.ts";

function write(change: Partial<LogWrite>): LogWrite {
  return { hardState: null, truncateAfter: null, entries: [], ...change };
}

function persist(machine: Machine, storage: Storage, change: Partial<LogWrite>): StorageFailure | null {
  return machine.wait((done) => storesOf(storage).log.persist(write(change), done));
}

/** A new member, and the list of its later writes and syncs. */
function watched(limits: WalLimits): {
  readonly machine: Machine;
  readonly storage: Storage;
  readonly operations: string[];
} {
  const machine = new Machine();
  const operations: string[] = [];
  const environment = machine.environment(limits);
  const disk = withFiles(environment.disk, (file, path) => ({
    write: (position, bytes, done) => {
      operations.push(`write ${path}`);
      file.write(position, bytes, done);
    },
    sync: (done) => {
      operations.push(`sync ${path}`);
      file.sync(done);
    },
  }));
  const storage = machine.run(openStorage({ ...environment, disk }));
  machine.run(storage.join("c1", membership));
  operations.length = 0;
  return { machine, storage, operations };
}

test("a restart finds the hard state, the entries and the truncation as they were written", () => {
  const { machine, storage } = Machine.withMember();
  persist(machine, storage, { hardState: { term: 2, vote: "n2" }, entries: entriesFrom(2, 5, 2) });
  persist(machine, storage, {
    hardState: { term: 3, vote: null },
    truncateAfter: 4,
    entries: entriesFrom(5, 2, 3),
  });

  const { boot } = storesOf(machine.killed().open()).recovered;

  expect(boot.hardState).toEqual({ term: 3, vote: null });
  expect(boot.entries.map(({ index, term }) => `${index}@${term}`)).toEqual([
    "1@1",
    "2@2",
    "3@2",
    "4@2",
    "5@3",
    "6@3",
  ]);
  expect(boot.entries.slice(4).map(plainEntry)).toEqual(entriesFrom(5, 2, 3).map(plainEntry));
  expect(boot.recovering).toBe(false);
});

test("everything asked for during one write becomes the next write, with one sync", () => {
  const { machine, storage, operations } = watched({
    ...smallLimits,
    segmentBytesMax: 1_000_000,
    watermarkLagEntries: 1_000,
  });
  const { log } = storesOf(storage);
  const finished: number[] = [];
  const ask = (index: number): void =>
    log.persist(write({ entries: [anEntry(index, 1)] }), () => finished.push(index));

  ask(2);
  ask(3);
  machine.time.runFor(0);
  ask(4);
  ask(5);
  expect(finished).toEqual([]);
  machine.settle();

  const both = ["write wal/0000000001.wal", "sync wal/0000000001.wal"];
  expect(operations).toEqual([...both, ...both]);
  expect(finished).toEqual([2, 3, 4, 5]);
});

test("a vote is in the watermark before the caller is told", () => {
  const { machine, storage, operations } = watched(smallLimits);
  persist(machine, storage, { hardState: { term: 7, vote: "n3" } });
  expect(operations).toEqual([
    "write wal/0000000001.wal",
    "sync wal/0000000001.wal",
    "write watermark",
    "sync watermark",
  ]);
});

test("the watermark follows the log after one second, or after a number of entries", () => {
  const { machine, storage, operations } = watched({ ...smallLimits, segmentBytesMax: 1_000_000 });
  const watermarkWrites = (): number => operations.filter((name) => name === "write watermark").length;
  persist(machine, storage, { entries: entriesFrom(2, 2, 1) });
  expect(watermarkWrites()).toBe(0);
  machine.time.runFor(smallLimits.watermarkLagMs);
  machine.settle();
  expect(watermarkWrites()).toBe(1);
  persist(machine, storage, { entries: entriesFrom(4, 4, 1) });
  expect(watermarkWrites()).toBe(2);
});

test("entries do not wait for the sync of the watermark, but a vote does", () => {
  const machine = new Machine();
  const environment = machine.environment({ ...smallLimits, segmentBytesMax: 1_000_000 });
  const held: (() => void)[] = [];
  let isHolding = false;
  const disk = withFiles(environment.disk, (file, path) => ({
    sync: (done) =>
      isHolding && path === "watermark" ? void held.push(() => file.sync(done)) : file.sync(done),
  }));
  const storage = machine.run(openStorage({ ...environment, disk }));
  machine.run(storage.join("c1", membership));
  isHolding = true;
  for (const index of [2, 12])
    expect(persist(machine, storage, { entries: entriesFrom(index, 10, 1) })).toBe(null);
  const ends: unknown[] = [];
  storesOf(storage).log.persist(write({ hardState: { term: 7, vote: "n3" } }), (failure) =>
    ends.push(failure),
  );
  for (let watermarks = 0; watermarks < 2; watermarks += 1) {
    machine.settle();
    expect([held.length, ends]).toEqual([1, []]);
    held.pop()!();
  }
  machine.settle();
  expect(ends).toEqual([null]);
});

test("full segments are followed by new ones, and removed when the log begins after them", () => {
  const { machine, storage } = Machine.withMember();
  const { log, state } = storesOf(storage);
  for (let index = 2; index <= 60; index += 1) persist(machine, storage, { entries: [anEntry(index, 1)] });
  const before = machine.files.list("wal");
  expect(before.length).toBeGreaterThan(4);

  const base = baseAt(50, 1);
  machine.wait((done) => state.write({ ...machine.changes([recordOf("a", 1)]), base, sync: true }, done));
  expect(machine.wait((done) => log.compact(base, done))).toBe(null);

  expect(machine.files.list("wal").length).toBeLessThan(before.length);
  const { boot } = storesOf(machine.killed().open()).recovered;
  expect(boot.base).toEqual(base);
  expect(boot.entries.map(plainEntry)).toEqual(entriesFrom(51, 10, 1).map(plainEntry));
  expect(boot.appliedIndex).toBe(50);
});

test("a restart finds every entry after the snapshot, wherever in a segment the log was compacted", () => {
  const { machine, storage } = Machine.withMember();
  const { log, state } = storesOf(storage);
  const last = 30;
  for (let index = 2; index <= last; index += 1) persist(machine, storage, { entries: [anEntry(index, 1)] });
  expect(machine.files.list("wal").length).toBeGreaterThan(2);

  for (let index = 2; index <= last; index += 1) {
    const base = baseAt(index, 1);
    machine.wait((done) => state.write({ ...machine.changes([]), base, sync: true }, done));
    expect(machine.wait((done) => log.compact(base, done))).toBe(null);
    const again = machine.killed().open();
    expect(again.report.damage, `compacted up to ${index}`).toEqual([]);
    expect(storesOf(again).recovered.boot.entries.map(plainEntry)).toEqual(
      entriesFrom(index + 1, last - index, 1).map(plainEntry),
    );
  }
});

test("a write to a full disk fails, and so do those behind it", () => {
  const { machine, storage } = Machine.withMember({ ...smallLimits, segmentBytesMax: 1_000_000 });
  const { log } = storesOf(storage);
  machine.diskQueue.isFull = true;
  const ends: (string | null)[] = [];
  for (const index of [2, 3]) {
    log.persist(write({ entries: [anEntry(index, 1)] }), (failure) => ends.push(failure?.kind ?? null));
    machine.time.runFor(0);
  }
  machine.settle();
  expect(ends).toEqual(["full", "full"]);
  expect(storesOf(machine.killed().open()).recovered.boot.entries).toHaveLength(1);
});

test.each([
  ["before a write to the newest segment", 1_000_000, true],
  ["before a segment is created", 1, true],
  ["when a segment has just been created", 1, false],
])("the log continues after a full disk: full %s", (_, segmentBytesMax, isFullBefore) => {
  const machine = new Machine();
  const environment = machine.environment({ ...smallLimits, segmentBytesMax });
  let isOpening = false;
  const disk = withFiles(environment.disk, () => {
    if (isOpening) machine.diskQueue.isFull = true;
    return {};
  });
  const storage = machine.run(openStorage({ ...environment, disk }));
  machine.run(storage.join("c1", membership));
  isOpening = true;
  machine.diskQueue.isFull = isFullBefore;
  expect(persist(machine, storage, { entries: entriesFrom(2, 1, 1) })?.kind).toBe("full");
  isOpening = false;
  machine.diskQueue.isFull = false;
  expect(persist(machine, storage, { entries: entriesFrom(2, 1, 1) })).toBe(null);
  expect(persist(machine, storage, { entries: entriesFrom(3, 1, 1) })).toBe(null);
  const again = machine.killed().open();
  expect(again.report.damage).toEqual([]);
  expect(storesOf(again).recovered.boot.entries).toHaveLength(3);
});

test.each([
  ["a write", 0],
  ["a sync", 1],
])("after an error of %s the log writes nothing more", (_, operationsBefore) => {
  const { machine, storage } = Machine.withMember();
  const ends: unknown[] = [];
  storesOf(storage).log.persist(write({ entries: entriesFrom(2, 1, 1) }), (failure) =>
    ends.push(failure?.kind),
  );
  for (let i = 0; i < operationsBefore; i += 1) machine.stepOnce();
  machine.diskQueue.failsNext = true;
  machine.settle();
  expect(ends).toEqual(["failed"]);
  const { operations } = machine;
  expect(persist(machine, storage, { entries: entriesFrom(2, 1, 1) })?.kind).toBe("failed");
  expect(machine.operations).toBe(operations);
});

test.each([
  ["the log", /^wal/],
  ["the watermark", /^watermark/],
])(
  "a sync of %s that finds the disk full counts as failed, since nobody knows what was written",
  (_, broken) => {
    const machine = new Machine();
    let isFull = false;
    const environment = machine.environment();
    const full = new DiskError("full", "ENOSPC: fdatasync");
    const disk = withFiles(environment.disk, (file, path) => ({
      sync: (done) => file.sync((error) => done(isFull && broken.test(path) ? full : error)),
    }));
    const storage = machine.run(openStorage({ ...environment, disk }));
    machine.run(storage.join("c1", membership));
    isFull = true;
    expect(persist(machine, storage, { hardState: { term: 2, vote: "n1" } })?.kind).toBe("failed");
  },
);

test("the log continues after a shortage of file descriptors", () => {
  const machine = new Machine();
  const environment = machine.environment({ ...smallLimits, segmentBytesMax: 1 });
  let isShort = false;
  const lack = new DiskError("shortage", "EMFILE: too many open files");
  const disk: Disk = {
    ...environment.disk,
    open: (path, done) =>
      environment.disk.open(path, (error, file) => (isShort ? done(lack, null) : done(error, file))),
  };
  const storage = machine.run(openStorage({ ...environment, disk }));
  machine.run(storage.join("c1", membership));
  isShort = true;
  expect(persist(machine, storage, { entries: entriesFrom(2, 1, 1) })).toMatchObject({ kind: "shortage" });
  isShort = false;
  expect(persist(machine, storage, { entries: entriesFrom(2, 1, 1) })).toBe(null);
  expect(storesOf(machine.killed().open()).recovered.boot.entries).toHaveLength(2);
});

test("a hanging disk shows in the age of the oldest write", () => {
  const { machine, storage } = Machine.withMember();
  const { log } = storesOf(storage);
  expect(log.oldestPendingMs(machine.time.nowMs)).toBe(0);
  log.persist(write({ entries: entriesFrom(2, 1, 1) }), () => expect.unreachable());
  machine.time.runFor(0);
  machine.diskQueue.isHung = true;
  machine.time.runFor(700);
  expect(log.oldestPendingMs(machine.time.nowMs)).toBe(700);
});

test("a write that does not continue the log throws", () => {
  const { machine, storage } = Machine.withMember();
  const { log } = storesOf(storage);
  expect(() => log.persist(write({ entries: entriesFrom(3, 1, 1) }), () => {})).toThrow(
    "entry 3@1 follows 1@1",
  );
  expect(() => log.persist(write({ entries: entriesFrom(2, 1, 9) }), () => {})).toThrow(
    "later term than the hard state",
  );
  expect(() => log.compact(baseAt(9, 1), () => {})).toThrow("cannot be compacted");
  expect(machine.stepOnce()).toBe(false);
});

test("a received snapshot replaces the log, or only its beginning", () => {
  for (const keepTail of [true, false]) {
    const { machine, storage } = Machine.withMember();
    const { log, state } = storesOf(storage);
    persist(machine, storage, { entries: entriesFrom(2, 9, 1) });
    const base = baseAt(6, 1);
    machine.wait((done) => state.write({ ...machine.changes([]), base, sync: true }, done));
    expect(machine.wait((done) => log.reset(base, keepTail, done))).toBe(null);
    const kept = keepTail ? entriesFrom(7, 4, 1) : [];
    const next = entriesFrom(keepTail ? 11 : 7, 1, 1);
    expect(persist(machine, storage, { entries: next })).toBe(null);
    const expected = [...kept, ...next];
    expect(memoryOf(storesOf(machine.killed().open()).recovered)).toEqual(
      memoryOf({
        boot: {
          hardState: { term: 1, vote: null },
          base,
          entries: expected,
          appliedIndex: 6,
          recovering: false,
        },
        snapshot: { base, records: [] },
      }),
    );
  }
});

test("closing the log finishes all writes and updates the watermark", () => {
  const { machine, storage } = Machine.withMember();
  let stored: StorageFailure | null | undefined;
  storesOf(storage).log.persist(write({ entries: entriesFrom(2, 1, 1) }), (failure) => {
    stored = failure;
  });
  machine.run(storage.close());
  expect(stored).toBe(null);
  // The watermark covers the whole log, so a missing byte is noticed.
  const after = machine.killed();
  after.corrupt("wal/0000000001.wal", (bytes) => bytes.slice(0, -1));
  expect(after.open().report.recovering).toContain("was durable");
});

test("the folder of a new member has an identity, a watermark and one segment", () => {
  const { machine } = Machine.withMember();
  expect(machine.files.paths()).toEqual(["identity.json", "wal/0000000001.wal", "watermark"]);
  const { boot } = storesOf(machine.killed().open()).recovered;
  expect(boot.entries).toEqual([{ kind: "membership", term: 1, index: 1, clusterTime: 0, membership }]);
});
