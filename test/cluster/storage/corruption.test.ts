// Damages each file of a data folder in the ways that disks do, and starts the member. It must find what was
// there before, or say that it is recovering, or refuse to start.

import { expect, test } from "vitest";
import { must } from "../../../src/base/lib/assert.ts";
import { DiskError } from "../../../src/cluster/storage/disk/disk.ts";
import { StorageRefusal } from "../../../src/cluster/storage/refusal.ts";
import { type MemberStores, openStorage, type Storage } from "../../../src/cluster/storage/open-storage.ts";
import { run } from "../../../src/cluster/storage/steps.ts";
import { seededRandom } from "../../support/random.ts";
import { anEntry, baseAt, entriesFrom, Machine, memoryOf, storesOf } from "./machine.ts";
import { recordOf } from "../../support/values/records.ts";

const seed = Number(process.env["SEED"] ?? 4_711);
const random = seededRandom(seed);

/** A folder with several segments, a snapshot, and a watermark that covers the whole log. */
function aFolder({ compacted }: { readonly compacted: boolean }): Machine {
  const { machine, storage } = Machine.withMember();
  const { log, state } = storesOf(storage);
  const persist = (change: object): unknown =>
    machine.wait((done: (failure: unknown) => void) =>
      log.persist({ hardState: null, truncateAfter: null, entries: [], ...change }, done),
    );
  persist({ hardState: { term: 2, vote: "n2" }, entries: entriesFrom(2, 8, 2) });
  for (let index = 10; index < 40; index += 1) persist({ entries: [anEntry(index, 2, 1 + (index % 50))] });
  persist({ hardState: { term: 3, vote: "n1" }, truncateAfter: 36 });
  persist({ entries: entriesFrom(37, 10, 3) });
  const base = baseAt(30, 2);
  const puts = Array.from({ length: 20 }, (_, i) => recordOf(`key-${i}`, `value ${i}`));
  machine.wait((done) => state.write({ ...machine.changes(puts), base: baseAt(20, 2), sync: true }, done));
  const changes = puts.slice(5).map(([key]) => recordOf(key, "changed"));
  machine.wait((done) => state.write({ ...machine.changes(changes, ["key-0"]), base, sync: true }, done));
  if (compacted) machine.wait((done) => log.compact(base, done));
  persist({ entries: entriesFrom(47, 4, 3) });
  machine.run(storage.close());
  return machine.killed();
}

type Damage = readonly [name: string, damage: (bytes: Uint8Array) => Uint8Array];

const damages: readonly Damage[] = [
  ["a flipped bit", (bytes) => changedAt(bytes, pick(bytes.length), (byte) => byte ^ (1 << pick(8)))],
  ["a cut end", (bytes) => bytes.slice(0, pick(bytes.length))],
  ["a byte missing at the end", (bytes) => bytes.slice(0, -1)],
  ["a byte missing within", (bytes) => without(bytes, pick(bytes.length), 1)],
  ["a zeroed block", (bytes) => filled(bytes, pick(bytes.length), 64, () => 0)],
  ["a zeroed end", (bytes) => filled(bytes, pick(bytes.length), bytes.length, () => 0)],
  ["garbage", (bytes) => filled(bytes, pick(bytes.length), 1 + pick(200), () => pick(256))],
  ["a block that stands twice", (bytes) => repeated(bytes, pick(bytes.length), 1 + pick(200))],
  ["an empty file", () => new Uint8Array()],
];

test.each([{ compacted: true }, { compacted: false }])(
  "damage to a file is noticed or harmless, log compacted: $compacted (long)",
  (kind) => {
    const folder = aFolder(kind);
    const healthy = storesOf(folder.killed().open()).recovered;
    const files = folder.files.paths();
    expect(files.length).toBeGreaterThan(4);
    const outcomes = { same: 0, recovering: 0, refused: 0 };
    for (const path of files) {
      for (const [name, damage] of damages) {
        for (let i = 0; i < 12; i += 1) {
          const machine = folder.killed();
          machine.corrupt(path, damage);
          outcomes[
            judge(machine, healthy, `replay: SEED=${seed} npm run unit -- corruption (${name} in ${path})`)
          ] += 1;
        }
      }
    }
    // Most damage to the log has to be noticed. A damaged identity is restored.
    expect(outcomes.recovering).toBeGreaterThan(outcomes.same);
    expect(outcomes.refused).toBe(0);
  },
);

test("missing and exchanged files are noticed or harmless", () => {
  const folder = aFolder({ compacted: true });
  const healthy = storesOf(folder.killed().open()).recovered;
  const files = folder.files.paths();
  const outcomes = { same: 0, recovering: 0, refused: 0 };
  for (const path of files) {
    const machine = folder.killed();
    machine.files.remove(path);
    machine.stores.recordsOf(1).clear();
    outcomes[judge(machine, healthy, `without ${path} and the snapshot`)] += 1;
    for (const other of files) {
      if (other === path) continue;
      const exchanged = folder.killed();
      exchanged.corrupt(path, () => folder.read(other));
      outcomes[judge(exchanged, healthy, `${other} in the place of ${path}`)] += 1;
    }
  }
  expect(outcomes.recovering).toBeGreaterThan(files.length);
  expect(outcomes.refused).toBe(0);
});

test("a member that has lost its log or its watermark is recovering, not new", () => {
  const folder = aFolder({ compacted: true });
  for (const lost of [
    /^wal/,
    /^watermark/,
    /^(?:wal|watermark)/,
    /^(?:wal|identity)/,
    /^(?:identity|watermark)/,
  ]) {
    const storage = folderWithout(folder, lost).open();
    expect(storage.identity.clusterId, `without ${String(lost)}`).toBe("c1");
    expect(storesOf(storage).recovered.boot.recovering, `without ${String(lost)}`).toBe(true);
  }
  const onlyIdentity = folderWithout(folder, /^(?:wal|watermark)/);
  onlyIdentity.stores.recordsOf(1).clear();
  expect(storesOf(onlyIdentity.open()).recovered.boot).toMatchObject({
    recovering: true,
    entries: [],
    appliedIndex: 0,
  });
});

test("a damaged snapshot is never used: it is rebuilt from the log, or the member is recovering", () => {
  const harms: readonly (readonly [
    string,
    (records: Map<string, Uint8Array>, older: Map<string, Uint8Array>) => void,
  ])[] = [
    ["a flipped bit", (records) => flipIn(records, `key-${1 + pick(19)}`)],
    ["a flipped bit in what it stands for", (records) => flipIn(records, "!summary")],
    ["a lost record", (records) => void records.delete(`key-${1 + pick(19)}`)],
    [
      "a record that came back",
      (records, older) => void records.set("key-0", must(older.get("key-0"), "it was there")),
    ],
    ["an old value", (records, older) => void records.set("key-7", must(older.get("key-7"), "it was there"))],
    ["exchanged values", (records) => exchange(records, "key-1", "key-2")],
    ["nothing", (records) => records.clear()],
    ["no position", (records) => void records.delete("!summary")],
  ];
  for (const compacted of [true, false]) {
    for (const [name, harm] of harms) {
      const machine = aFolder({ compacted });
      const older = olderRecords();
      harm(machine.stores.recordsOf(1), older);
      const { recovered } = storesOf(machine.open());
      expect([...recovered.snapshot.records], `after ${name}`).toEqual([]);
      expect(recovered.boot.appliedIndex, `after ${name}`).toBe(0);
      expect(recovered.boot.recovering, `after ${name}`).toBe(compacted);
      expect(recovered.boot.entries, `after ${name}`).toHaveLength(compacted ? 0 : 50);
    }
  }
});

test("a damaged member keeps recovering and keeps its damaged segments, also after crashes, until its cluster has restored what it lost", () => {
  let machine = aFolder({ compacted: true });
  machine.corrupt("wal/0000000005.wal", (bytes) => changedAt(bytes, 100, (byte) => byte ^ 1));
  const segmentsIn = (folder: string) =>
    machine.files
      .list(folder)
      .filter((name) => name.endsWith(".wal"))
      .map((name) => [name, machine.read(`${folder}/${name}`)]);
  const damaged = segmentsIn("wal");
  const storage = machine.open();
  const { log } = storesOf(storage);
  const { boot } = storesOf(storage).recovered;
  expect(boot.recovering).toBe(true);
  expect(segmentsIn("wal/damaged")).toEqual(damaged);

  const last = boot.entries.at(-1) ?? boot.base.last;
  const entries = entriesFrom(last.index + 1, 3, 3);
  machine.wait((done) => log.persist({ hardState: null, truncateAfter: null, entries }, done));
  machine = machine.killed();
  const again = machine.open();
  expect(again.report).toMatchObject({ damage: [] });
  expect(storesOf(again).recovered.boot.recovering).toBe(true);
  expect(storesOf(again).recovered.boot.entries).toHaveLength(boot.entries.length + 3);
  expect(segmentsIn("wal/damaged")).toEqual(damaged);

  expect(machine.wait((done) => storesOf(again).log.markRecovered(done))).toBe(null);
  machine = machine.killed();
  expect(storesOf(machine.open()).recovered.boot.recovering).toBe(false);
  expect(machine.files.list("wal/damaged")).toEqual([]);
});

test("a damaged member is still recovering after a crash in the middle of the repair", () => {
  const folder = aFolder({ compacted: true });
  for (const path of ["wal/0000000005.wal", "watermark"]) {
    for (let steps = 1; steps < 40; steps += 1) {
      for (let variant = 0; variant < 3; variant += 1) {
        let machine = folder.killed();
        machine.corrupt(path, (bytes) => filled(bytes, 0, bytes.length, () => 0));
        run(openStorage(machine.environment()), () => {});
        for (let step = 0; step < steps; step += 1) machine.stepOnce();
        machine = machine.crashed(steps * 10 + variant);
        expect(storesOf(machine.open()).recovered.boot.recovering, `after ${steps} steps`).toBe(true);
      }
    }
  }
});

test("a member that is killed in the middle of the repair keeps all its damaged segments", () => {
  const folder = aFolder({ compacted: true });
  folder.corrupt("wal/0000000005.wal", (bytes) => changedAt(bytes, 100, (byte) => byte ^ 1));
  for (let steps = 1; steps < 40; steps += 1) {
    let machine = folder.killed();
    run(openStorage(machine.environment()), () => {});
    for (let step = 0; step < steps; step += 1) machine.stepOnce();
    machine = machine.killed();
    machine.open();
    expect(machine.files.list("wal/damaged"), `after ${steps} steps`).toEqual(
      expect.arrayContaining([...folder.files.list("wal")]),
    );
  }
});

test("a member that loses its log during a recovery overwrites none of its damaged segments", () => {
  let machine = aFolder({ compacted: false });
  const restartWith = (damage: (segments: readonly string[]) => void): void => {
    damage(machine.files.paths().filter((path) => /^wal\/\d+\.wal$/.test(path)));
    machine.open();
    machine = machine.killed();
  };
  const flipBit = ([first]: readonly string[]): void =>
    machine.corrupt(first!, (bytes) => changedAt(bytes, 20, (byte) => byte ^ 1));
  restartWith(flipBit);
  const kept = machine.files.list("wal/damaged").length;
  restartWith((segments) => segments.forEach((path) => machine.files.remove(path)));
  restartWith(flipBit);
  expect(machine.files.list("wal/damaged")).toHaveLength(kept + 1);
});

test("a member keeps its vote and its term after a crash in the middle of the repair", () => {
  const before = aFolder({ compacted: true });
  const hardState = { term: 4, vote: "n1" };
  const { log } = storesOf(before.open());
  before.wait((done) => log.persist({ hardState, truncateAfter: null, entries: [] }, done));
  const folder = before.killed();
  const newest = must(
    folder.files
      .paths()
      .filter((path) => path.startsWith("wal/"))
      .toSorted()
      .at(-1),
    "there is a segment",
  );
  for (let steps = 0; steps < 40; steps += 1) {
    let machine = folder.killed();
    machine.corrupt(newest, (bytes) => changedAt(bytes, bytes.length - 1, (byte) => byte ^ 1));
    run(openStorage(machine.environment()), () => {});
    for (let step = 0; step < steps; step += 1) machine.stepOnce();
    machine = machine.crashed(steps);

    const stores = storesOf(machine.open());
    const { boot } = stores.recovered;
    expect(boot, `after ${steps} steps`).toMatchObject({ hardState, recovering: true });
    const entries = entriesFrom((boot.entries.at(-1) ?? boot.base.last).index + 1, 2, hardState.term);
    expect(
      machine.wait((done: (failure: unknown) => void) =>
        stores.log.persist({ hardState: null, truncateAfter: null, entries }, done),
      ),
    ).toBe(null);

    const again = storesOf(machine.killed().open()).recovered.boot;
    expect(again, `after ${steps} steps, and again`).toMatchObject({ hardState, recovering: true });
    expect(again.entries).toHaveLength(boot.entries.length + entries.length);
  }
});

/**
 * What the member does with the damaged folder. Throws when it starts with wrong data and does not say that
 * it is recovering.
 */
function judge(
  machine: Machine,
  healthy: MemberStores["recovered"],
  what: string,
): "same" | "recovering" | "refused" {
  let storage: Storage;
  try {
    storage = machine.open();
  } catch (error) {
    if (error instanceof StorageRefusal) return "refused";
    throw new Error(what, { cause: error });
  }
  const { recovered } = storesOf(storage);
  if (recovered.boot.recovering) {
    // The entries that are left must be right.
    const untrue = recovered.boot.entries.find(({ index, term }) => term !== termOf(index, term));
    if (untrue !== undefined || storage.report.recovering === null)
      throw new Error(`${what}: entry ${untrue?.index} is of term ${untrue?.term}`);
    return "recovering";
  }
  expect(memoryOf(recovered), `after ${what}`).toEqual(memoryOf(healthy));
  return "same";
}

/** Entries 37 to 39 were written in term 2, truncated, and written again in term 3. Both terms are right. */
function termOf(index: number, found: number): number {
  if (index === 1) return 1;
  if (index >= 37 && index <= 39) return found === 2 ? 2 : 3;
  return index < 37 ? 2 : 3;
}

/** The records of the snapshot before its last batch. */
function olderRecords(): Map<string, Uint8Array> {
  const { machine, storage } = Machine.withMember();
  const puts = Array.from({ length: 20 }, (_, i) => recordOf(`key-${i}`, `value ${i}`));
  machine.wait((done) =>
    storesOf(storage).state.write({ ...machine.changes(puts), base: baseAt(20, 2), sync: true }, done),
  );
  return machine.stores.recordsOf(1);
}

function pick(below: number): number {
  return Math.floor(random() * below);
}

function changedAt(bytes: Uint8Array, position: number, change: (byte: number) => number): Uint8Array {
  return bytes.map((byte, i) => (i === position ? change(byte) : byte));
}

function filled(bytes: Uint8Array, from: number, length: number, byteAt: () => number): Uint8Array {
  return bytes.map((byte, i) => (i >= from && i < from + length ? byteAt() : byte));
}

function without(bytes: Uint8Array, position: number, count: number): Uint8Array {
  return Buffer.concat([bytes.subarray(0, position), bytes.subarray(position + count)]);
}

function repeated(bytes: Uint8Array, position: number, count: number): Uint8Array {
  const block = bytes.subarray(position, position + count);
  return Buffer.concat([bytes.subarray(0, position + count), block, bytes.subarray(position + count)]);
}

function flipIn(records: Map<string, Uint8Array>, key: string): void {
  const value = must(records.get(key), `there is a record ${key}`);
  records.set(
    key,
    changedAt(value, pick(value.length), (byte) => byte ^ (1 << pick(8))),
  );
}

function exchange(records: Map<string, Uint8Array>, a: string, b: string): void {
  const [first, second] = [must(records.get(a), a), must(records.get(b), b)];
  records.set(a, second);
  records.set(b, first);
}

/** The folder without the files whose paths match. */
function folderWithout(folder: Machine, lost: RegExp): Machine {
  const machine = folder.killed();
  for (const path of machine.files.paths()) if (lost.test(path)) machine.files.remove(path);
  return machine;
}

test("a start ends with one sentence when a file cannot be read, and changes nothing", () => {
  const folder = aFolder({ compacted: true });
  const contentsOf = (machine: Machine): unknown =>
    machine.files.paths().map((path) => [path, machine.read(path)]);
  for (const broken of folder.files.paths()) {
    const machine = folder.killed();
    const environment = machine.environment();
    const read = (path: string): Uint8Array | null => {
      if (path === broken) throw new DiskError("failed", `EIO: read ${path}`);
      return environment.disk.read(path);
    };
    const disk = { ...environment.disk, read };
    expect(() => machine.run(openStorage({ ...environment, disk })), `with ${broken}`).toThrow(
      StorageRefusal,
    );
    expect(contentsOf(machine), `with ${broken}`).toEqual(contentsOf(folder));
  }
});

test("a start ends when the disk is too full to open the snapshot, and the snapshot stays", () => {
  const machine = aFolder({ compacted: true });
  machine.diskQueue.isFull = true;
  expect(() => machine.open()).toThrow("no space left");
  const { boot } = storesOf(machine.killed().open()).recovered;
  expect(boot).toMatchObject({ appliedIndex: 30, recovering: false });
});
