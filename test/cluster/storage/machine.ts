/**
 * One member's storage on the simulator's disk, for tests that take it step by step, end it at any moment and
 * start it again.
 */

import type { RecoveredState } from "../../../src/cluster/replica/ports.ts";
import { must } from "../../../src/base/lib/assert.ts";
import type { Entry, LogBase, Membership } from "../../../src/cluster/raft/types.ts";
import type { Disk, DiskFile } from "../../../src/cluster/storage/disk/disk.ts";
import {
  openStorage,
  type MemberStores,
  type Storage,
  type StorageEnvironment,
} from "../../../src/cluster/storage/open-storage.ts";
import { run, type DiskSteps } from "../../../src/cluster/storage/steps.ts";
import type { WalLimits } from "../../../src/cluster/storage/wal/write-ahead-log.ts";
import { Random } from "../../simulation/random.ts";
import { SimDisk } from "../../simulation/world/disk.ts";
import { Folder } from "../../simulation/world/folder.ts";
import { DiskQueue } from "../../simulation/world/disk-queue.ts";
import { SimProcess } from "../../simulation/world/process.ts";
import { SimRecordStores } from "../../simulation/world/record-stores.ts";
import type { StateRecord } from "../../../src/state/common/record-format.ts";
import type { StateChanges } from "../../../src/state/common/records.ts";
import { summaryKey } from "../../../src/cluster/storage/snapshot/summary.ts";
import { changesOf } from "../../support/values/records.ts";
import { VirtualTime } from "../../support/time/virtual-time.ts";

export const membership: Membership = {
  voters: ["n1", "n2", "n3"],
  outgoing: [],
  learners: [],
  members: ["n1", "n2", "n3"].map((id) => ({
    id,
    incarnation: `of-${id}`,
    peerUrl: `http://${id}:7501`,
    clientUrl: `http://${id}:7401`,
  })),
};

/** Small, so that a few entries fill a segment and a few groups call for a watermark. */
export const smallLimits: WalLimits = {
  segmentBytesMax: 600,
  groupBytesMax: 1_000_000,
  watermarkLagMs: 1_000,
  watermarkLagEntries: 4,
};

/** So short that a test is over before the watermark has to follow the log. */
const timing = { writeMs: 0.001, syncMs: 0.001 };

export function anEntry(index: number, term: number, bytes = 20): Entry {
  return { kind: "command", term, index, clusterTime: index, payload: new Uint8Array(bytes).fill(index) };
}

export function entriesFrom(first: number, count: number, term: number): Entry[] {
  return Array.from({ length: count }, (_, i) => anEntry(first + i, term));
}

export function baseAt(index: number, term: number): LogBase {
  return { last: { term, index }, clusterTime: index, membership, membershipIndex: 1, lastGraceAt: -1 };
}

export class Machine {
  readonly time = new VirtualTime();
  readonly diskQueue: DiskQueue;
  readonly files: Folder;
  readonly stores: SimRecordStores;
  readonly #disk: SimDisk;
  readonly #process: SimProcess;
  /** How many operations of the disk have ended. */
  operations = 0;

  /** `from`: whose folder this machine begins with a copy of. */
  constructor(from: Machine | null = null) {
    const completed = (): void => void (this.operations += 1);
    this.diskQueue = new DiskQueue(this.time, new Random(1), { completed });
    this.files = from?.files.copy() ?? new Folder();
    this.stores = from?.stores.copyTo(this.diskQueue) ?? new SimRecordStores(this.diskQueue, timing);
    this.#disk = new SimDisk({
      diskQueue: this.diskQueue,
      random: new Random(2),
      timing,
      tearsWrites: true,
      files: this.files,
    });
    this.#process = new SimProcess({
      time: this.time,
      rate: 1,
      originMs: 0,
      afterTask: () => {},
      onError: (error) => {
        throw error;
      },
    });
  }

  /** A new member of a cluster. */
  static withMember(limits: WalLimits = smallLimits): {
    readonly machine: Machine;
    readonly storage: Storage;
  } {
    const machine = new Machine();
    const storage = machine.open(limits);
    machine.run(storage.join("c1", membership));
    return { machine, storage };
  }

  /** What a start is given. A test may exchange parts of it. */
  environment(limits: WalLimits = smallLimits, memberId = "n1"): StorageEnvironment {
    return {
      disk: this.#disk.openFor(this.#process),
      stores: this.stores.openFor(this.#process),
      clock: this.#process,
      scheduler: this.#process,
      limits,
      memberId,
      newIncarnation: `of-${memberId}`,
    };
  }

  /** A start of the member, up to its end. */
  open(limits?: WalLimits, memberId?: string): Storage {
    return this.run(openStorage(this.environment(limits, memberId)));
  }

  /** Runs the steps to their end; returns their result, or throws their error. */
  run<Result>(steps: DiskSteps<Result>): Result {
    let ended: readonly [Error | null, Result | null] = [new Error("the steps have not ended"), null];
    run(steps, (error, result) => {
      ended = [error, result];
    });
    this.settle();
    const [error, result] = ended;
    if (error !== null) throw error;
    return result as Result;
  }

  /** Runs what `start` begins to its end, and returns what it ended with. */
  wait<T>(start: (done: (result: T) => void) => void): T {
    const results: T[] = [];
    start((result) => void results.push(result));
    if (results.length > 0) throw new Error("an operation ended within its call");
    this.settle();
    if (results.length !== 1) throw new Error(`an operation ended ${results.length} times`);
    return results[0] as T;
  }

  /** Changes for the state snapshot as it is. */
  changes(puts: readonly StateRecord[], deletes: readonly string[] = []): StateChanges {
    const { stores } = this;
    const present = [...stores.recordsOf(stores.list().at(-1) ?? 0)].filter(([key]) => key !== summaryKey);
    return changesOf(present, puts, deletes);
  }

  /** Runs until only timers are left. */
  settle(): void {
    while (this.stepOnce());
  }

  /** One operation of the disk, and everything that follows from it at once; false when there is none. */
  stepOnce(): boolean {
    this.time.runFor(0);
    if (!this.diskQueue.isBusy) return false;
    const { operations } = this;
    while (this.operations === operations) this.time.step();
    this.time.runFor(0);
    return true;
  }

  /** The same folder after the process died: what was written is there, synced or not. */
  killed(): Machine {
    return new Machine(this);
  }

  /** The same folder after the power went. */
  crashed(seed: number): Machine {
    const machine = new Machine(this);
    const random = new Random(seed);
    machine.files.losePower(random, true);
    machine.stores.losePower(random);
    return machine;
  }

  /** The file as a new process reads it. */
  read(path: string): Uint8Array {
    const file = this.files.find(path);
    if (file === null) throw new Error(`there is no file ${path}`);
    return file.read();
  }

  /** Changes a file without the member's knowledge. */
  corrupt(path: string, change: (bytes: Uint8Array) => Uint8Array): void {
    this.files.find(path)?.replace(change(this.read(path)));
  }
}

/** The disk, with some operations of its files replaced. */
export function withFiles(disk: Disk, change: (file: DiskFile, path: string) => Partial<DiskFile>): Disk {
  return {
    ...disk,
    open: (path, done) =>
      disk.open(path, (error, file) =>
        done(error, file === null ? null : { ...file, ...change(file, path) }),
      ),
  };
}

/** What Raft starts from, in a form that can be compared. */
export function memoryOf({ boot }: RecoveredState): unknown {
  const { hardState, base, entries } = boot;
  return { hardState, base, entries: entries.map(plainEntry) };
}

export function plainEntry(entry: Entry): unknown {
  return entry.kind === "command" ? { ...entry, payload: [...entry.payload] } : entry;
}

export function storesOf(storage: Storage): MemberStores {
  return must(storage.stores, "the member belongs to a cluster");
}
