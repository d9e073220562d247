// Plays a history with all operations of storage, cuts the power after each single disk operation, and starts
// the member again. Everything acknowledged must be there, and nothing may be there in part.

import { expect, test } from "vitest";
import { must } from "../../../src/base/lib/assert.ts";
import type { Entry, HardState, LogBase } from "../../../src/cluster/raft/types.ts";
import { entryToArray } from "../../../src/cluster/raft/wire.ts";
import type { LogWrite, StorageFailure } from "../../../src/cluster/replica/ports.ts";
import { baseToArray, emptyBase } from "../../../src/cluster/storage/log-base.ts";
import { type MemberStores, openStorage, type Storage } from "../../../src/cluster/storage/open-storage.ts";
import { run, type DiskSteps } from "../../../src/cluster/storage/steps.ts";
import { Random } from "../../simulation/random.ts";
import { baseAt, entriesFrom, Machine, membership, smallLimits, withFiles } from "./machine.ts";
import { numberIn, recordOf } from "../../support/values/records.ts";

/** What a member must find after a restart. */
interface Memory {
  readonly hardState: HardState;
  readonly base: LogBase;
  readonly entries: readonly Entry[];
}

interface Step {
  readonly name: string;
  readonly run: (machine: Machine, stores: MemberStores, done: () => void) => void;
  /** What must be found once the step is done. */
  readonly after: (before: Memory) => Memory;
  /** The index of the snapshot that is durable once the step is done; null when the step writes none. */
  readonly syncedSnapshot: number | null;
}

function persist(change: Partial<LogWrite>): Step {
  const write: LogWrite = { hardState: null, truncateAfter: null, entries: [], ...change };
  const { hardState, truncateAfter, entries } = write;
  return {
    name: `persist ${JSON.stringify({ hardState, truncateAfter, entries: entries.length })}`,
    run: (_, { log }, done) => log.persist(write, mustSucceed(done)),
    after: (before) => ({
      ...before,
      hardState: hardState ?? before.hardState,
      entries: [
        ...before.entries.filter((entry) => truncateAfter === null || entry.index <= truncateAfter),
        ...entries,
      ],
    }),
    syncedSnapshot: null,
  };
}

function writeSnapshot(index: number, term: number, sync: boolean): Step {
  return {
    name: `snapshot at ${index}, ${sync ? "synced" : "not synced"}`,
    run: (machine, { state }, done) => {
      const puts = [recordOf("applied", index), recordOf(`at-${index}`, "x".repeat(40))];
      state.write({ ...machine.changes(puts), base: baseAt(index, term), sync }, mustSucceed(done));
    },
    after: (before) => before,
    syncedSnapshot: sync ? index : null,
  };
}

function compact(index: number, term: number): Step {
  const base = baseAt(index, term);
  return {
    name: `compact to ${index}`,
    run: (_, { log }, done) => log.compact(base, mustSucceed(done)),
    after: (before) => begunAt(base, before, true),
    syncedSnapshot: null,
  };
}

/** Receives a snapshot from another member, after which the log begins. */
function install(index: number, term: number, keepTail: boolean): Step {
  const base = baseAt(index, term);
  return {
    name: `install ${index}, ${keepTail ? "keeping what follows" : "replacing the log"}`,
    run: (_, { log, state }, done) => {
      const sink = state.receiveSnapshot({ id: "s", ...base });
      const write = (i: number): void => {
        const chunk = chunksOf(index, term)[i];
        if (chunk !== undefined)
          return sink.write(
            chunk,
            mustSucceed(() => write(i + 1)),
          );
        sink.commit((failure, snapshot) => {
          expect(failure).toBe(null);
          expect(snapshot?.base).toEqual(base);
          log.reset(base, keepTail, mustSucceed(done));
        });
      };
      write(0);
    },
    after: (before) => begunAt(base, before, keepTail),
    syncedSnapshot: index,
  };
}

function begunAt(base: LogBase, before: Memory, keepTail: boolean): Memory {
  const entries = before.entries.filter((entry) => keepTail && entry.index > base.last.index);
  return { ...before, base, entries };
}

const second: Step = {
  name: "a second passes",
  run: (machine, _, done) => void machine.time.after(smallLimits.watermarkLagMs, done),
  after: (before) => before,
  syncedSnapshot: null,
};

const probe: Step = {
  name: "try the disk",
  run: (_, { log }, done) => log.probe(mustSucceed(done)),
  after: (before) => before,
  syncedSnapshot: null,
};

/** The steps of one row are started together. */
const history: readonly (readonly Step[])[] = [
  [probe],
  [persist({ hardState: { term: 2, vote: "n2" }, entries: entriesFrom(2, 3, 2) })],
  [persist({ entries: entriesFrom(5, 2, 2) }), persist({ entries: entriesFrom(7, 3, 2) })],
  [writeSnapshot(4, 2, false), persist({ hardState: { term: 3, vote: null } })],
  [persist({ truncateAfter: 7, entries: entriesFrom(8, 4, 3) })],
  [second],
  [probe],
  [writeSnapshot(6, 2, true)],
  [persist({ entries: entriesFrom(12, 6, 3) }), compact(6, 2), persist({ entries: entriesFrom(18, 6, 3) })],
  [
    persist({ hardState: { term: 4, vote: "n1" } }),
    persist({ truncateAfter: 20, entries: entriesFrom(21, 1, 4) }),
  ],
  [writeSnapshot(15, 3, true)],
  [compact(15, 3), probe],
  [install(19, 3, true)],
  [persist({ hardState: { term: 6, vote: null } }), persist({ entries: entriesFrom(22, 2, 6) })],
  [install(40, 6, false)],
  [persist({ entries: entriesFrom(41, 8, 6) })],
  [writeSnapshot(44, 6, true), persist({ entries: entriesFrom(49, 3, 6) })],
  [compact(44, 6)],
];

test("after a power loss at any moment a member has all acknowledged writes, and no half ones (long)", () => {
  const faults: unknown[] = [];
  for (const moment of moments(new Machine(), playHistory)) {
    for (let variant = 0; variant < 4; variant += 1) {
      const seed = moment.operations * 10 + variant;
      faults.push(faultOf(startAgain(moment.machine.crashed(seed), seed), { ...moment, seed }));
    }
  }
  expect(faults.length).toBeGreaterThan(400);
  expect(faults.filter((fault) => fault !== null)).toEqual([]);
});

test("after kill -9 at any moment a member has all acknowledged writes", () => {
  const faults: unknown[] = [];
  for (const moment of moments(new Machine(), playHistory))
    faults.push(faultOf(moment.machine.killed().open(), { ...moment, seed: moment.operations }));
  expect(faults.filter((fault) => fault !== null)).toEqual([]);
});

test("a start after kill -9 makes durable what it finds, so that a later power loss takes nothing away", () => {
  for (const { machine, operations } of moments(new Machine(), playHistory)) {
    const killed = machine.killed();
    const told = toldBy(killed.open());
    expect(toldBy(killed.crashed(operations).open()), `seed=${operations}`).toEqual(told);
  }
});

test("a member keeps its promise and its cluster through kill -9 and power losses, once they were acknowledged", () => {
  for (const { machine, operations, acknowledged } of moments(new Machine(), promiseAndJoin)) {
    for (let variant = 0; variant < 4; variant += 1) {
      const seed = operations * 10 + variant;
      expect(keeps(machine.crashed(seed).open(), acknowledged), `seed=${seed}`).toBe(true);
      const killed = machine.killed();
      const told = killed.open();
      expect(keeps(told, acknowledged), `seed=${seed}`).toBe(true);
      expect(toldBy(killed.crashed(seed).open()), `seed=${seed}`).toEqual(toldBy(told));
    }
  }
});

test.each([
  ["the newest segment", 1],
  ["a new segment", 20],
])("a power loss may interrupt the undoing of a write to %s that found no space", (_, entriesBefore) => {
  const { machine, storage } = Machine.withMember();
  const { log } = must(storage.stores, "a member");
  const persist = (first: number, count: number, done: (failure: StorageFailure | null) => void): void =>
    log.persist({ hardState: null, truncateAfter: null, entries: entriesFrom(first, count, 1) }, done);
  machine.wait((done: (failure: unknown) => void) => persist(2, entriesBefore, done));
  machine.diskQueue.isFull = true;
  const results: unknown[] = [];
  persist(entriesBefore + 2, 3, (failure) => void results.push(failure?.kind));
  do {
    for (let seed = 0; seed < 20; seed += 1) {
      const { boot } = must(machine.crashed(seed).open().stores, "a member").recovered;
      expect(boot.recovering, `seed=${seed}`).toBe(false);
      expect(boot.entries.at(-1)?.index, `seed=${seed}`).toBe(entriesBefore + 1);
    }
  } while (machine.stepOnce());
  expect(results).toEqual(["full"]);
});

test("a probe syncs a write, passes on a full disk, and fails on a broken one", () => {
  const { machine, storage } = Machine.withMember();
  const { log } = must(storage.stores, "a member");
  const tryDisk = () => machine.wait<StorageFailure | null>((done) => log.probe(done));
  const { operations } = machine;
  expect([tryDisk(), machine.operations - operations]).toEqual([null, 2]);
  machine.diskQueue.isFull = true;
  expect(tryDisk()).toBe(null);
  Object.assign(machine.diskQueue, { isFull: false, failsNext: true });
  expect(tryDisk()).toMatchObject({ kind: "failed" });
});

test("the test itself finds lost writes on a disk that ignores syncs", () => {
  const faults: unknown[] = [];
  const machine = new Machine();
  const environment = machine.environment();
  const { scheduler } = environment;
  const disk = withFiles(environment.disk, () => ({ sync: (done) => scheduler.soon(() => done(null)) }));
  const play = (): Progress => playHistory(machine, { ...environment, disk });
  for (const moment of moments(machine, play)) {
    try {
      const { operations: seed } = moment;
      faults.push(faultOf(machine.crashed(seed).open(), { ...moment, seed }));
    } catch (error) {
      // The folder may even be refused.
      faults.push(error);
    }
  }
  expect(faults.filter((fault) => fault !== null).length).toBeGreaterThan(20);
});

/** How many steps were acknowledged, and how many were started. */
interface Progress {
  acknowledged: number;
  started: number;
}

interface Moment extends Progress {
  readonly machine: Machine;
  readonly operations: number;
}

/** Runs what `play` starts, and pauses after every disk operation. */
function* moments(machine: Machine, play: (machine: Machine) => Progress): Generator<Moment> {
  const progress = play(machine);
  while (machine.stepOnce() || machine.time.step())
    yield { ...progress, machine, operations: machine.operations };
}

/** Everything that a start tells the member. */
function toldBy({ identity, stores }: Storage): unknown {
  if (stores === null) return identity;
  const { boot, snapshot } = stores.recovered;
  return [identity, rendered(boot), boot.recovering, boot.appliedIndex, snapshot.base];
}

/** A member that promises to join a cluster, and is then added to it. */
function promiseAndJoin(machine: Machine): Progress {
  const progress = { acknowledged: 0, started: 2 };
  const life = function* (): DiskSteps {
    const storage = yield* openStorage(machine.environment());
    yield* storage.savePromise("c1");
    progress.acknowledged = 1;
    yield* storage.join("c1", null);
    progress.acknowledged = 2;
  };
  run(life(), (error) => expect(error).toBe(null));
  return progress;
}

function keeps({ identity, stores }: Storage, acknowledged: number): boolean {
  if (acknowledged === 2 || identity.clusterId !== null)
    return identity.clusterId === "c1" && stores?.recovered.boot.recovering === false;
  return acknowledged === 0 || identity.promisedClusterId === "c1";
}

/** Creates a member and plays the history on it. The creation is the first step. */
function playHistory(machine: Machine, environment = machine.environment()): Progress {
  const progress = { acknowledged: 0, started: 0 };
  const playRow = (stores: MemberStores, row: number): void => {
    const steps = history[row];
    if (steps === undefined) return;
    let open = steps.length;
    for (const step of steps) {
      progress.started += 1;
      step.run(machine, stores, () => {
        progress.acknowledged += 1;
        open -= 1;
        if (open === 0) playRow(stores, row + 1);
      });
    }
  };
  const life = function* (): DiskSteps {
    const storage = yield* openStorage(environment);
    progress.started = 1;
    yield* storage.join("c1", membership);
    progress.acknowledged = 1;
    playRow(must(storage.stores, "joined"), 0);
  };
  run(life(), (error) => expect(error).toBe(null));
  return progress;
}

/** Starts the member after a crash. Some starts are interrupted by another crash. */
function startAgain(machine: Machine, seed: number): Storage {
  const random = new Random(seed + 1_000_000);
  let current = machine;
  while (random.chance(0.3)) {
    run(openStorage(current.environment()), () => {});
    for (let steps = random.below(20); steps > 0 && current.stepOnce(); steps -= 1);
    current = random.chance(0.5) ? current.killed() : current.crashed(random.below(1_000_000));
  }
  const storage = current.open();
  if (storage.stores !== null) proveThatItGoesOn(current, storage.stores);
  return storage;
}

/** A member that has started can write, and finds its writes at the next start. */
function proveThatItGoesOn(machine: Machine, { log, recovered }: MemberStores): void {
  const { boot } = recovered;
  const last = boot.entries.at(-1) ?? boot.base.last;
  const { term } = boot.hardState;
  const entries = entriesFrom(last.index + 1, 2, term);
  const failure = machine.wait((done: (failure: unknown) => void) =>
    log.persist({ hardState: null, truncateAfter: null, entries }, done),
  );
  expect(failure).toBe(null);
  const again = must(machine.killed().open().stores, "it still belongs to the cluster").recovered.boot;
  expect(again.entries.length).toBe(boot.entries.length + 2);
  expect(again.recovering).toBe(boot.recovering);
}

/** What is wrong with a member after a restart; null when it found what it must. */
function faultOf(
  storage: Storage,
  { acknowledged, started, seed }: Progress & { readonly seed: number },
): string | null {
  const where = `seed=${seed} after ${acknowledged} of ${started} steps, the last ${stepName(acknowledged - 1)}`;
  const { stores, report } = storage;
  if (stores === null) return acknowledged === 0 ? null : `${where}: it has lost its cluster`;
  if (report.recovering !== null) return `${where}: it is recovering, ${report.recovering}`;
  const { boot, snapshot } = stores.recovered;
  const found = rendered({ hardState: boot.hardState, base: boot.base, entries: boot.entries });
  const allowed = memories().slice(Math.max(acknowledged, 1), started + 1);
  if (!allowed.map(rendered).includes(found)) return `${where}: it knows ${found}`;
  const position = snapshot.base.last.index;
  const steps = history.flat().slice(0, Math.max(0, acknowledged - 1));
  const synced = Math.max(0, ...steps.map((step) => step.syncedSnapshot ?? 0));
  if (position < synced) return `${where}: its snapshot is at ${position}, and one at ${synced} was durable`;
  const value = new Map(snapshot.records).get("applied");
  const applied = value === undefined ? 0 : numberIn(value);
  return applied === position ? null : `${where}: its snapshot at ${position} holds another state`;
}

/** What must be found after each number of steps. The creation is the first step. */
function memories(): readonly Memory[] {
  const nothing: Memory = { hardState: { term: 0, vote: null }, base: emptyBase, entries: [] };
  const created: Memory = {
    hardState: { term: 1, vote: null },
    base: emptyBase,
    entries: [{ kind: "membership", term: 1, index: 1, clusterTime: 0, membership }],
  };
  const all = [nothing, created];
  for (const step of history.flat()) all.push(step.after(must(all.at(-1), "a history has a beginning")));
  return all;
}

function rendered({ hardState, base, entries }: Memory): string {
  const { term, vote } = hardState;
  const plain = entries.map((entry) =>
    entryToArray(entry).map((field) => (field instanceof Uint8Array ? [...field] : field)),
  );
  return JSON.stringify([[term, vote], baseToArray(base), plain]);
}

function stepName(i: number): string {
  return i < 1 ? "the creation" : (history.flat()[i - 1]?.name ?? "none");
}

function mustSucceed(done: () => void): (failure: unknown) => void {
  return (failure) => {
    expect(failure).toBe(null);
    done();
  };
}

const chunkCache = new Map<number, readonly Uint8Array[]>();

/** The chunks of a snapshot as another member would send it. */
function chunksOf(index: number, term: number): readonly Uint8Array[] {
  const cached = chunkCache.get(index);
  if (cached !== undefined) return cached;
  const { machine, storage } = Machine.withMember();
  const { state } = must(storage.stores, "a member");
  const puts = [recordOf("applied", index), recordOf("b", "y".repeat(100))];
  machine.wait((done) =>
    state.write({ ...machine.changes(puts), base: baseAt(index, term), sync: true }, done),
  );
  const chunks: Uint8Array[] = [];
  state.openSnapshot((_, source) => {
    const read = (position: number): void =>
      source?.read(position, (failure, chunk) => {
        expect(failure).toBe(null);
        if (chunk === null) return;
        chunks.push(chunk);
        read(position + 1);
      });
    read(0);
  });
  machine.settle();
  chunkCache.set(index, chunks);
  return chunks;
}
