// The snapshot of the state machine, over a simulated LevelDB.

import { expect, test } from "vitest";
import { must } from "../../../src/base/lib/assert.ts";
import type {
  SnapshotSource,
  StateSnapshot,
  StateStore,
  StorageFailure,
} from "../../../src/cluster/replica/ports.ts";
import type { LogBase } from "../../../src/cluster/raft/types.ts";
import { baseAt, Machine } from "./machine.ts";
import { contentsOf, recordOf } from "../../support/values/records.ts";
import type { StateRecord } from "../../../src/state/common/record-format.ts";

const someRecords: readonly StateRecord[] = [
  recordOf("a", 1),
  recordOf("b", 2 ** 40),
  recordOf("ü/ключ", "not only ASCII"),
];

function stateOf(machine: Machine): StateStore {
  const storage = machine.open();
  if (storage.stores === null) {
    machine.run(storage.join("c1", { voters: [], outgoing: [], learners: [], members: [] }));
  }
  return must(storage.stores, "a member").state;
}

function write(
  machine: Machine,
  state: StateStore,
  puts: readonly StateRecord[],
  base: LogBase,
  deletes: readonly string[] = [],
): StorageFailure | null {
  return machine.wait((done) => state.write({ ...machine.changes(puts, deletes), base, sync: true }, done));
}

function openSnapshot(machine: Machine, state: StateStore): SnapshotSource {
  const [failure, source] = machine.wait<readonly [StorageFailure | null, SnapshotSource | null]>((done) =>
    state.openSnapshot((...result) => done(result)),
  );
  expect(failure).toBe(null);
  return must(source, "there is a snapshot");
}

function readChunk(machine: Machine, source: SnapshotSource, position: number): Uint8Array | null {
  const [failure, chunk] = machine.wait<readonly [StorageFailure | null, Uint8Array | null]>((done) =>
    source.read(position, (...result) => done(result)),
  );
  expect(failure).toBe(null);
  return chunk;
}

function chunksOf(records: readonly StateRecord[], base: LogBase): readonly Uint8Array[] {
  const machine = new Machine();
  const state = stateOf(machine);
  expect(write(machine, state, records, base)).toBe(null);
  const source = openSnapshot(machine, state);
  const chunks: Uint8Array[] = [];
  for (
    let chunk = readChunk(machine, source, 0);
    chunk !== null;
    chunk = readChunk(machine, source, chunks.length)
  ) {
    chunks.push(chunk);
  }
  return chunks;
}

function install(
  chunks: readonly Uint8Array[],
  base: LogBase,
): { readonly machine: Machine; readonly snapshot: StateSnapshot | null } {
  const machine = new Machine();
  const sink = stateOf(machine).receiveSnapshot({ id: "s", ...base });
  for (const chunk of chunks) expect(machine.wait((done) => sink.write(chunk, done))).toBe(null);
  const [failure, snapshot] = machine.wait<readonly [StorageFailure | null, StateSnapshot | null]>((done) =>
    sink.commit((...result) => done(result)),
  );
  expect(failure).toBe(null);
  return { machine, snapshot };
}

test("records can be added, replaced and deleted", () => {
  const machine = new Machine();
  const state = stateOf(machine);
  write(machine, state, someRecords, baseAt(1, 1));
  write(machine, state, [recordOf("a", "again"), recordOf("c", "")], baseAt(1, 1), ["b", "never there"]);
  const { snapshot } = must(machine.killed().open().stores, "a member").recovered;
  expect(contentsOf(snapshot.records)).toEqual(
    contentsOf([recordOf("a", "again"), recordOf("c", ""), recordOf("ü/ключ", "not only ASCII")]),
  );
});

test("a large batch is encoded in several turns and written as one", () => {
  const machine = new Machine();
  const state = stateOf(machine);
  const many = (value: string): StateRecord[] =>
    Array.from({ length: 5_001 }, (_, i) => recordOf(`${value}/${i}`, value));
  expect(write(machine, state, many("old"), baseAt(1, 1))).toBe(null);
  const gone = many("old").map(([key]) => key);
  expect(write(machine, state, many("new"), baseAt(1, 1), gone.slice(1))).toBe(null);
  const { snapshot } = must(machine.killed().open().stores, "a member").recovered;
  expect(contentsOf(snapshot.records)).toEqual(contentsOf([recordOf("old/0", "old"), ...many("new")]));
});

test("after a failed batch every later one fails, and the next start finds the last good one", () => {
  const machine = new Machine();
  const state = stateOf(machine);
  write(machine, state, someRecords, baseAt(1, 1));
  machine.diskQueue.failsNext = true;
  expect(write(machine, state, [recordOf("a", 2)], baseAt(1, 1))?.kind).toBe("failed");
  expect(write(machine, state, [recordOf("a", 3)], baseAt(1, 1))?.kind).toBe("failed");
  const { snapshot } = must(machine.killed().open().stores, "a member").recovered;
  expect(contentsOf(snapshot.records)).toEqual(contentsOf(someRecords));
});

test("a member without a snapshot has none to send", () => {
  const machine = new Machine();
  const state = stateOf(machine);
  const result = machine.wait<unknown>((done) => state.openSnapshot((...both) => done(both)));
  expect(result).toEqual([null, null]);
});

test("a received snapshot has all records, also when there are none", () => {
  for (const records of [someRecords, []]) {
    const base = baseAt(7, 2);
    const { snapshot } = install(chunksOf(records, base), base);
    expect(snapshot?.base).toEqual(base);
    expect(contentsOf(snapshot?.records ?? [])).toEqual(contentsOf(records));
  }
});

test("a chunk is the same whenever it is read, in any order", () => {
  const records = Array.from({ length: 3_000 }, (_, i) => recordOf(`key-${i}`, "x".repeat(300)));
  const machine = new Machine();
  const state = stateOf(machine);
  write(machine, state, records, baseAt(1, 1));
  const inOrder = chunksOf(records, baseAt(1, 1));
  expect(inOrder.length).toBeGreaterThan(3);
  const source = openSnapshot(machine, state);
  for (const position of [2, 0, 1, 2, inOrder.length - 1]) {
    expect(readChunk(machine, source, position), `chunk ${position}`).toEqual(inOrder[position]);
  }
  expect(readChunk(machine, source, inOrder.length)).toBe(null);
});

test("a failed read of a snapshot means a failed disk, unless the snapshot was closed meanwhile", () => {
  const machine = new Machine();
  const state = stateOf(machine);
  write(machine, state, someRecords, baseAt(3, 1));
  const failureOf = (source: SnapshotSource): StorageFailure | null =>
    machine.wait((done) => source.read(0, (failure) => done(failure)));
  const unreadable = openSnapshot(machine, state);
  machine.diskQueue.failsNext = true;
  expect(failureOf(unreadable)).toMatchObject({ kind: "failed" });

  // A full disk closes the store.
  machine.diskQueue.isFull = true;
  expect(write(machine, state, [recordOf("c", 1)], baseAt(4, 1))).toMatchObject({ kind: "full" });
  machine.diskQueue.failsNext = true;
  expect(failureOf(unreadable)).toMatchObject({ kind: "full" });
});

test("a snapshot that does not arrive as it was sent is not installed", () => {
  const records = Array.from({ length: 3_000 }, (_, i) => recordOf(`key-${i}`, "x".repeat(300)));
  const base = baseAt(7, 2);
  const chunks = chunksOf(records, base);
  const foreign = chunksOf(someRecords, baseAt(8, 2));
  const flipped = chunks.map((chunk, i) =>
    i === 1 ? chunk.map((byte, at) => (at === 99 ? byte ^ 1 : byte)) : chunk,
  );
  const wrong: readonly (readonly [string, readonly Uint8Array[]])[] = [
    ["nothing", []],
    ["no end", chunks.slice(0, -1)],
    ["a chunk too few", chunks.filter((_, i) => i !== 1)],
    ["a chunk twice", [...chunks.slice(0, 2), ...chunks.slice(1)]],
    ["another order", chunks.toReversed()],
    ["a flipped bit", flipped],
    ["a chunk of another snapshot", [...chunks.slice(0, 1), ...foreign.slice(1)]],
    ["garbage", [new Uint8Array(100)]],
  ];
  for (const [name, sent] of wrong) {
    const { machine, snapshot } = install(sent, base);
    expect(snapshot, `with ${name}`).toBe(null);
    expect(machine.stores.list(), `with ${name}`).toEqual([1]);
  }
});

test("a snapshot can be received after another one was aborted at any moment", () => {
  const base = baseAt(7, 2);
  const chunks = chunksOf(someRecords, base);
  for (let steps = 0; steps < 12; steps += 1) {
    const machine = new Machine();
    const state = stateOf(machine);
    const first = state.receiveSnapshot({ id: "s-1", ...base });
    let ends = 0;
    first.write(must(chunks[0], "a chunk"), () => void (ends += 1));
    for (let step = 0; step < steps; step += 1) machine.stepOnce();
    first.abort();
    const second = state.receiveSnapshot({ id: "s-2", ...base });
    for (const chunk of chunks) expect(machine.wait((done) => second.write(chunk, done))).toBe(null);
    const result = machine.wait<unknown>((done) => second.commit((...both) => done(both)));
    expect(result).toMatchObject([null, { base }]);
    expect(ends).toBe(1);
    expect(machine.stores.list()).toEqual([2]);
  }
});

test("after a full disk the next batch succeeds without a restart", () => {
  const machine = new Machine();
  const state = stateOf(machine);
  expect(write(machine, state, someRecords, baseAt(3, 1))).toBe(null);
  machine.diskQueue.isFull = true;
  for (let i = 0; i < 3; i += 1)
    expect(write(machine, state, [recordOf("c", i)], baseAt(4 + i, 1))).toMatchObject({ kind: "full" });
  const [failure, source] = machine.wait<readonly [StorageFailure | null, SnapshotSource | null]>((done) =>
    state.openSnapshot((...result) => done(result)),
  );
  expect(failure).toMatchObject({ kind: "full" });
  expect(source).toBe(null);

  machine.diskQueue.isFull = false;
  expect(write(machine, state, [recordOf("c", 9)], baseAt(9, 1), ["a"])).toBe(null);
  const { recovered } = must(machine.killed().open().stores, "a member");
  expect(recovered.snapshot.base.last.index).toBe(9);
  expect(contentsOf(recovered.snapshot.records)).toEqual(
    contentsOf([...someRecords.slice(1), recordOf("c", 9)]),
  );
});
