/** Opens the data folder of a member on a real disk. The rest of the process uses it through promises. */

import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import type { Membership, NodeId } from "../raft/types.ts";
import type { Clock, LogStore, RecoveredState, Scheduler, StateStore } from "../replica/ports.ts";
import { nodeClock, nodeScheduler } from "../runtime/node-runtime.ts";
import { type Disk, DiskError } from "./disk/disk.ts";
import { makeDurablePath } from "./disk/durable-path.ts";
import { type FolderLock, lockFolder } from "./disk/folder-lock.ts";
import { FolderPresence } from "./disk/folder-presence.ts";
import { NodeDisk } from "./disk/node-disk.ts";
import type { Identity } from "./identity.ts";
import { openStorage, type Storage, type StorageReport } from "./open-storage.ts";
import { StorageRefusal } from "./refusal.ts";
import { LevelStores } from "./snapshot/level-stores.ts";
import { promiseOf } from "./steps.ts";
import { defaultWalLimits, type WalLimits } from "./wal/write-ahead-log.ts";
import { watermarkPath } from "./watermark.ts";
import { keptStateIn, setWrongStateAside, type KeptState } from "./wrong-state.ts";

/** A restore onto a volume writes into this subfolder, and removes it last. */
export const unfinishedRestore = "restore.unfinished";

export interface OpenMemberOptions {
  /** The data folder; it is created if it is missing. */
  readonly dir: string;
  readonly memberId: NodeId;
  /** In place of the real disk, for tests that break it. LevelDB still uses the real one. */
  readonly disk?: Disk;
  readonly clock?: Clock;
  readonly scheduler?: Scheduler;
  readonly limits?: Partial<WalLimits>;
}

/** Throws StorageRefusal, with one sentence for the operator, when this member cannot use the folder. */
export async function openMemberStorage(options: OpenMemberOptions): Promise<OpenedStorage> {
  const { dir, memberId, disk, clock, scheduler, limits } = options;
  const startedMs = performance.now();
  if (existsSync(join(dir, unfinishedRestore)))
    throw new StorageRefusal(`a restore into ${dir} has not finished: empty the folder, and restore again`);
  await makeDurablePath(dir);
  const lock = await lockFolder(dir);
  try {
    await setWrongStateAside(dir);
    const storage = await promiseOf(
      openStorage({
        disk: disk ?? new NodeDisk(dir),
        stores: new LevelStores(dir),
        clock: clock ?? nodeClock,
        scheduler: scheduler ?? nodeScheduler,
        limits: { ...defaultWalLimits, ...limits },
        memberId,
        newIncarnation: randomBytes(8).toString("hex"),
      }),
    );
    const kept = storage.identity.clusterId === null ? keptStateIn(dir) : null;
    return new OpenedStorage(dir, storage, lock, performance.now() - startedMs, kept);
  } catch (error) {
    await lock.release();
    if (!(error instanceof DiskError)) throw error;
    throw new StorageRefusal(`the data folder ${dir} cannot be opened: ${error.message}`, { cause: error });
  }
}

/** An open data folder. */
export class OpenedStorage {
  readonly report: StorageReport & { readonly tookMs: number };
  /** Set if the member begins empty because its state was wrong. It has to be replaced. */
  readonly kept: KeptState | null;
  readonly #dir: string;
  readonly #storage: Storage;
  readonly #lock: FolderLock;

  constructor(dir: string, storage: Storage, lock: FolderLock, tookMs: number, kept: KeptState | null) {
    this.#dir = dir;
    this.kept = kept;
    this.#storage = storage;
    this.#lock = lock;
    this.report = { ...storage.report, tookMs };
  }

  get identity(): Identity {
    return this.#storage.identity;
  }

  /** Null until the member belongs to a cluster. */
  get log(): LogStore | null {
    return this.#storage.stores?.log ?? null;
  }

  get state(): StateStore | null {
    return this.#storage.stores?.state ?? null;
  }

  get recovered(): RecoveredState | null {
    return this.#storage.stores?.recovered ?? null;
  }

  /** For the first start (`replica/bootstrap/`). */
  read(): Pick<Identity, "incarnation" | "clusterId" | "promisedClusterId"> {
    return this.#storage.identity;
  }

  /** Resolves once the promise survives a power loss. */
  savePromise(clusterId: string): Promise<void> {
    return promiseOf(this.#storage.savePromise(clusterId));
  }

  /**
   * Resolves once this member belongs to the cluster for good. `first` describes a cluster that it creates, and is null
   * when it is added to one.
   */
  join(clusterId: string, first: Membership | null): Promise<void> {
    return promiseOf(this.#storage.join(clusterId, first));
  }

  /** Only once the member belongs to a cluster. */
  presence(): FolderPresence {
    return new FolderPresence(this.#dir, watermarkPath, () => this.#storage.stores?.log.segmentPaths ?? []);
  }

  /** Frees the memory of `recovered`, once the member has taken its contents. */
  forgetRecovered(): void {
    this.#storage.forgetRecovered();
  }

  async close(): Promise<void> {
    try {
      await promiseOf(this.#storage.close());
    } finally {
      await this.#lock.release();
    }
  }
}
