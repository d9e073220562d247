/**
 * The start of a member: `openStorage` reads its data folder, decides what the member starts with, repairs
 * the folder, and opens log and snapshot for writing. It runs on a real disk (`open-member.ts`) and on a
 * simulated one.
 */

import { assert } from "../../base/lib/assert.ts";
import type { Membership } from "../raft/types.ts";
import type { Clock, LogStore, RecoveredState, Scheduler, StateStore } from "../replica/ports.ts";
import { type Disk, DiskError } from "./disk/disk.ts";
import {
  findOwner,
  type Identity,
  type IdentityReading,
  type Owner,
  readIdentity,
  writeIdentity,
} from "./identity.ts";
import { emptyBase } from "./log-base.ts";
import { decideRecovery, type Recovery } from "./recovery.ts";
import { StorageRefusal } from "./refusal.ts";
import { findSnapshot, stateOf, type StoredSnapshot } from "./snapshot/read-snapshot.ts";
import type { RecordStore, RecordStores } from "./snapshot/record-store.ts";
import { SnapshotStore } from "./snapshot/state-store.ts";
import { type DiskSteps, wait } from "./steps.ts";
import { readWatermark, type WatermarkReading } from "./watermark.ts";
import { createLog, openLog, removeLog } from "./wal/open-log.ts";
import { scanWal, type WalScan } from "./wal/scan.ts";
import type { WalLimits, WriteAheadLog } from "./wal/write-ahead-log.ts";
import { rollcall } from "../../base/lib/own-command.ts";

export interface StorageEnvironment {
  readonly disk: Disk;
  readonly stores: RecordStores;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly limits: WalLimits;
  readonly memberId: string;
  /** Becomes the member's incarnation when the folder is empty. */
  readonly newIncarnation: string;
}

/** The findings of the start, for its log line and for readiness. */
export interface StorageReport {
  readonly records: number;
  /** The position of the state snapshot. */
  readonly appliedIndex: number;
  readonly lastIndex: number;
  /** How many entries the log has. */
  readonly entries: number;
  readonly segments: number;
  readonly logBytes: number;
  /** The size of an incomplete last write, which was never acknowledged and has been removed. */
  readonly tornBytes: number;
  /** Sentences about damaged or missing data. */
  readonly damage: readonly string[];
  /** Why this member is recovering; null when it is not. */
  readonly recovering: string | null;
  /** Whether `identity.json` was lost and has been restored. */
  readonly identityRestored: boolean;
}

/** The stores of a member that belongs to a cluster. */
export interface MemberStores {
  readonly log: LogStore & Pick<WriteAheadLog, "segmentPaths">;
  readonly state: StateStore & Pick<SnapshotStore, "lostFiles" | "replaceLostFiles" | "flush">;
  readonly recovered: RecoveredState;
}

/**
 * Throws StorageRefusal when this member must not use the folder, and DiskError when the disk fails. A start
 * may be interrupted at any step: the next one finds the same folder, or a partly repaired one.
 */
export function* openStorage(environment: StorageEnvironment): DiskSteps<Storage> {
  const { disk, stores, memberId, newIncarnation } = environment;

  // Read everything before anything is changed.
  const { reading, watermark, scan } = readFiles(disk);
  const { snapshot, damage } = yield* findSnapshot(stores);
  const summary = snapshot?.summary ?? null;
  try {
    // Decide whose folder this is.
    const { identity, isNews, isRestored } = findOwner({
      memberId,
      identity: reading,
      newIncarnation,
      others: [
        { file: "the log", owner: scan.owner },
        { file: "the watermark", owner: watermark.watermark?.owner ?? null },
        { file: "the state snapshot", owner: summary?.owner ?? null },
      ],
      isEmpty: scan.files.length === 0 && !watermark.exists && stores.list().length === 0,
    });
    if (identity.clusterId === null) {
      yield* removeLog(disk, scan.files);
      if (isNews) yield* writeIdentity(disk, identity);
      return new Storage(environment, identity, emptyReport, null);
    }

    // Decide what this member starts with.
    const isJoining = reading.kind === "read" && reading.identity.clusterId === null;
    const recovery = decideRecovery({ scan, watermark, snapshot: summary, isJoining });
    const used = recovery.usesSnapshot ? snapshot : null;

    // Repair and open the log, then the state snapshot.
    const owner = ownerOf(identity, identity.clusterId);
    const log = yield* openLog({ ...environment, owner }, { scan, watermark }, recovery);
    const state = yield* snapshotStore(environment, owner, used);
    // Last, because it completes an interrupted `join`. Before that the member had promised nothing.
    if (isNews) yield* writeIdentity(disk, identity);

    const recovered = recoveredFrom(recovery, used);
    const report = {
      ...reportOf(scan, recovery, used),
      damage: [...recovery.damage, ...damage],
      identityRestored: isRestored,
    };
    return new Storage(environment, identity, report, { log, state, recovered });
  } catch (error) {
    if (snapshot !== null) yield* wait((done) => snapshot.store.close(() => done(null)));
    throw error;
  }
}

interface ReadFiles {
  readonly reading: IdentityReading;
  readonly watermark: WatermarkReading;
  readonly scan: WalScan;
}

/** One unreadable file ends the start: nobody knows what else the disk has lost. */
function readFiles(disk: Disk): ReadFiles {
  try {
    const reading = readIdentity(disk);
    const watermark = readWatermark(disk);
    return { reading, watermark, scan: scanWal(disk, watermark.watermark?.group ?? 0) };
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    throw new StorageRefusal(
      `a file of the data folder cannot be read (${error.message}): look at the permissions and the disk; if the disk is broken, replace it, and then this member with "${rollcall} members replace"`,
      { cause: error },
    );
  }
}

/** The store of the snapshot that is used, or a new one. Removes all others. */
function* snapshotStore(
  { stores, scheduler }: StorageEnvironment,
  owner: Owner,
  used: StoredSnapshot | null,
): DiskSteps<SnapshotStore> {
  const others = stores.list().filter((other) => other !== used?.number);
  const number = used?.number ?? (others.at(-1) ?? 0) + 1;
  const store = used?.store ?? (yield* wait<RecordStore>((done) => stores.open(number, done)));
  // The next number may have a snapshot that was not received completely.
  for (const other of [...others, number + 1]) yield* wait((done) => stores.remove(other, done));
  return new SnapshotStore({ stores, scheduler, owner, store, number });
}

function recoveredFrom(recovery: Recovery, used: StoredSnapshot | null): RecoveredState {
  const { hardState, base, entries, recovering } = recovery;
  const snapshot = stateOf(used);
  const appliedIndex = snapshot.base.last.index;
  return { boot: { hardState, base, entries, appliedIndex, recovering: recovering !== null }, snapshot };
}

function ownerOf({ memberId, incarnation }: Identity, clusterId: string): Owner {
  return { clusterId, memberId, incarnation };
}

const emptyReport: StorageReport = {
  records: 0,
  appliedIndex: 0,
  lastIndex: 0,
  entries: 0,
  segments: 0,
  logBytes: 0,
  tornBytes: 0,
  damage: [],
  recovering: null,
  identityRestored: false,
};

function reportOf(
  { segments, tail }: WalScan,
  { base, entries, recovering }: Recovery,
  used: StoredSnapshot | null,
): Omit<StorageReport, "damage" | "identityRestored"> {
  return {
    records: used?.summary.totals.count ?? 0,
    appliedIndex: used?.summary.base.last.index ?? 0,
    lastIndex: entries.at(-1)?.index ?? base.last.index,
    entries: entries.length,
    segments: segments.length,
    logBytes: segments.reduce((sum, { bytes }) => sum + bytes, 0),
    tornBytes: tail?.tornBytes ?? 0,
    recovering,
  };
}

interface OpenStores extends MemberStores {
  readonly log: WriteAheadLog;
  readonly state: SnapshotStore;
}

/** An open data folder. */
export class Storage {
  readonly report: StorageReport;
  readonly #environment: StorageEnvironment;
  #identity: Identity;
  #stores: OpenStores | null;

  constructor(
    environment: StorageEnvironment,
    identity: Identity,
    report: StorageReport,
    stores: OpenStores | null,
  ) {
    this.#environment = environment;
    this.#identity = identity;
    this.report = report;
    this.#stores = stores;
  }

  get identity(): Identity {
    return this.#identity;
  }

  /** Null until the member belongs to a cluster. */
  get stores(): MemberStores | null {
    return this.#stores;
  }

  /** Frees the memory of `recovered`, once the member has taken its contents. */
  forgetRecovered(): void {
    if (this.#stores === null) return;
    const { boot, snapshot } = this.#stores.recovered;
    const recovered = {
      boot: { ...boot, entries: [] },
      snapshot: { ...snapshot, records: [] },
    };
    this.#stores = { ...this.#stores, recovered };
  }

  /** Before the member belongs to a cluster: promises, durably, to join this one and no other. */
  *savePromise(clusterId: string): DiskSteps {
    assert(this.#identity.clusterId === null, "a member of a cluster promises nothing more");
    yield* this.#saveIdentity({ ...this.#identity, promisedClusterId: clusterId });
  }

  /**
   * Makes this a member of the cluster. Its log begins with the first membership, if it creates the cluster,
   * or is empty (null) if it is added to one. The cluster id in `identity.json` comes last. If a crash
   * prevents that, the next start completes the rest, or finds an empty folder.
   */
  *join(clusterId: string, first: Membership | null): DiskSteps {
    assert(this.#identity.clusterId === null, "a member joins one cluster, once");
    const owner = ownerOf(this.#identity, clusterId);
    const log = yield* createLog({ ...this.#environment, owner });
    const write = firstWrite(first);
    yield* wait((done) => log.persist({ ...write, truncateAfter: null }, done));
    yield* this.#saveIdentity({ ...this.#identity, clusterId });
    const state = yield* snapshotStore(this.#environment, owner, null);
    const boot = { ...write, base: emptyBase, appliedIndex: 0, recovering: false };
    this.#stores = { log, state, recovered: { boot, snapshot: stateOf(null) } };
  }

  *close(): DiskSteps {
    const stores = this.#stores;
    if (stores === null) return;
    try {
      yield* wait((done) => stores.log.close(done));
    } finally {
      yield* wait((done) => stores.state.close(done));
    }
  }

  *#saveIdentity(identity: Identity): DiskSteps {
    yield* writeIdentity(this.#environment.disk, identity);
    this.#identity = identity;
  }
}

/** The first entry of a new cluster, in term 1. */
function firstWrite(membership: Membership | null): Pick<RecoveredState["boot"], "hardState" | "entries"> {
  if (membership === null) return { hardState: { term: 0, vote: null }, entries: [] };
  const entry = { kind: "membership", term: 1, index: 1, clusterTime: 0, membership } as const;
  return { hardState: { term: 1, vote: null }, entries: [entry] };
}
