/** Opens the data folder of a member on a real disk. The rest of the process uses it through promises. */

import { randomBytes } from "node:crypto";
import { statSync } from "node:fs";
import { access } from "node:fs/promises";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import type { Membership, NodeId } from "../raft/types.ts";
import type { Clock, LogStore, RecoveredState, Scheduler, StateStore } from "../replica/ports.ts";
import { nodeClock, nodeScheduler } from "../runtime/node-runtime.ts";
import { type Disk, DiskError } from "./disk/disk.ts";
import { makeDurablePath } from "./disk/durable-path.ts";
import { type FolderLock, lockFolder, lockPath } from "./disk/folder-lock.ts";
import { FolderPresence } from "./disk/folder-presence.ts";
import { NodeDisk } from "./disk/node-disk.ts";
import { openStorage, type Storage, type StorageEnvironment, type StorageReport } from "./open-storage.ts";
import { type Identity, identityPath, writeIdentity } from "./identity.ts";
import { StorageRefusal } from "./refusal.ts";
import {
  claimSeed,
  finishSeed,
  mustHaveNoBrokenRestore,
  seedIn,
  setAsideIn,
  settleSeed,
  type StoredSeed,
} from "./seed.ts";
import { LevelStores } from "./snapshot/level-stores.ts";
import { promiseOf } from "./steps.ts";
import { defaultWalLimits, type WalLimits } from "./wal/write-ahead-log.ts";
import { watermarkPath } from "./watermark.ts";
import { keptStateIn, setWrongStateAside, type KeptState } from "./wrong-state.ts";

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
  mustHaveNoBrokenRestore(dir);
  await makeDurablePath(dir);
  const lock = await lockFolder(dir);
  try {
    await finishSeed(dir);
    await setWrongStateAside(dir);
    const environment = {
      disk: disk ?? new NodeDisk(dir),
      stores: new LevelStores(dir),
      clock: clock ?? nodeClock,
      scheduler: scheduler ?? nodeScheduler,
      limits: { ...defaultWalLimits, ...limits },
      memberId,
      newIncarnation: randomBytes(8).toString("hex"),
    };
    const storage = await withSettledSeed(dir, environment, await promiseOf(openStorage(environment)));
    return new OpenedStorage(dir, environment, storage, lock, performance.now() - startedMs);
  } catch (error) {
    await lock.release();
    if (!(error instanceof DiskError)) throw error;
    throw new StorageRefusal(`the data folder ${dir} cannot be opened: ${error.message}`, { cause: error });
  }
}

/** A member that belongs to a cluster keeps no seed. The seed may become its snapshot, so the folder is opened again. */
async function withSettledSeed(
  dir: string,
  environment: StorageEnvironment,
  storage: Storage,
): Promise<Storage> {
  const { clusterId } = storage.identity;
  if (clusterId === null || seedIn(dir) === null) return storage;
  await promiseOf(storage.close());
  await settleSeed(dir, clusterId);
  return promiseOf(openStorage(environment));
}

/** An open data folder. */
export class OpenedStorage {
  readonly report: StorageReport & { readonly tookMs: number };
  /** Set if the member begins empty because its state was wrong. It has to be replaced. */
  readonly kept: KeptState | null;
  /** The restored state that the member had at its start. */
  readonly seed: StoredSeed | null;
  readonly #dir: string;
  readonly #environment: StorageEnvironment;
  #storage: Storage;
  #lock: FolderLock;

  constructor(
    dir: string,
    environment: StorageEnvironment,
    storage: Storage,
    lock: FolderLock,
    tookMs: number,
  ) {
    this.#dir = dir;
    this.#environment = environment;
    this.kept = storage.identity.clusterId === null ? keptStateIn(dir) : null;
    this.seed = seedIn(dir);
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
  read(): Pick<Identity, "incarnation" | "clusterId" | "promisedClusterId"> & {
    seed: StoredSeed | null;
    setAside: string | null;
  } {
    return { ...this.#storage.identity, seed: this.seed, setAside: setAsideIn(this.#dir) };
  }

  /** Resolves once the promise survives a power loss. */
  savePromise(clusterId: string): Promise<void> {
    return promiseOf(this.#storage.savePromise(clusterId));
  }

  /**
   * Resolves once this member belongs to the cluster for good. `first` is the first entry of a new cluster, and is null
   * when it is added to one.
   */
  async join(clusterId: string, first: Membership | null): Promise<void> {
    await promiseOf(this.#storage.join(clusterId, first));
    this.#storage = await withSettledSeed(this.#dir, this.#environment, this.#storage);
  }

  /** Like `join`, for the founder. The cluster begins with its seed, if it has one. */
  async create(clusterId: string, first: Membership): Promise<void> {
    if (this.seed === null) return this.join(clusterId, first);
    await claimSeed(this.#dir, { ...this.identity, clusterId }, first);
    await this.join(clusterId, null);
  }

  /** Only once the member belongs to a cluster. */
  presence(): FolderPresence {
    return new FolderPresence(this.#dir, watermarkPath, () => this.#storage.stores?.log.segmentPaths ?? []);
  }

  /** The deleted files that `replaceLostFiles` can write anew, as paths within the folder. */
  async lostFiles(): Promise<readonly string[]> {
    const state = this.#storage.stores?.state;
    const lost = state === undefined ? [] : [...(await promiseOf(state.lostFiles()))];
    for (const path of [identityPath, lockPath]) if (await this.#lacks(path)) lost.push(path);
    return lost;
  }

  async replaceLostFiles(): Promise<void> {
    const state = this.#storage.stores?.state;
    if (state !== undefined) await promiseOf(state.replaceLostFiles());
    if (await this.#lacks(identityPath))
      await promiseOf(writeIdentity(new NodeDisk(this.#dir), this.identity));
    if (await this.#lacks(lockPath)) {
      await this.#lock.release();
      this.#lock = await lockFolder(this.#dir);
    }
  }

  /** Leaves no data in the snapshot's `*.log`, which a clean-up may delete while the member is down. */
  async flushSnapshot(): Promise<void> {
    const state = this.#storage.stores?.state;
    if (state !== undefined) await promiseOf(state.flush());
  }

  #lacks(path: string): Promise<boolean> {
    return access(join(this.#dir, path)).then(
      () => false,
      ({ code }: NodeJS.ErrnoException) => code === "ENOENT",
    );
  }

  /** When the member joined its cluster, ms since 1970. For a folder that was copied or repaired, it is a later time. */
  joinedAtMs(): number {
    return statSync(join(this.#dir, identityPath), { throwIfNoEntry: false })?.mtimeMs ?? Date.now();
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
