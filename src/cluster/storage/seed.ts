/**
 * The seed: a restored state that waits in `seed/` of a data folder for the member's first start. The member that creates
 * the cluster makes its seed its first snapshot. The others delete theirs, and get the state from the leader.
 */

import * as fs from "node:fs";
import { join } from "node:path";
import type { Membership } from "../raft/types.ts";
import { seededIndex, type Seed } from "../replica/bootstrap/bootstrap-port.ts";
import { makeDurableFolder, syncPath } from "./disk/durable-path.ts";
import type { Owner } from "./identity.ts";
import { StorageRefusal } from "./refusal.ts";
import { LevelStores } from "./snapshot/level-stores.ts";
import { readSnapshot, readSummary } from "./snapshot/read-snapshot.ts";
import type { RecordStore } from "./snapshot/record-store.ts";
import { encodeSummary, summaryKey } from "./snapshot/summary.ts";
import { type DiskSteps, promiseOf, wait } from "./steps.ts";

/** A restore writes into this subfolder. A member refuses to start while an incomplete one is there. */
export const unfinishedRestore = "restore.unfinished";

const seedFolder = "seed";
const descriptionName = "seed.json";
const storeName = "state.1";

/** The files with a member's data. An operator may keep others in the folder, such as backups. */
const dataNames = /^(?:watermark|wal|state\.\d+|wrong-state\.(?:\d+|json))(?:\.tmp)?$/;
const otherNames = ["identity.json", "last-contact", "replaced.json"];

export interface StoredSeed extends Seed {
  /** The subfolder with the member's earlier data; null if it had none. */
  readonly keptIn: string | null;
}

export function hasData(dir: string): boolean {
  return fs.readdirSync(dir).some((name) => dataNames.test(name));
}

/** Whether a restore may have written this file or subfolder of a data folder. */
export function isOwnFile(name: string): boolean {
  const names = [...otherNames, "lock", seedFolder, unfinishedRestore];
  return dataNames.test(name) || names.includes(name) || name.startsWith("before-restore.");
}

/** Throws StorageRefusal if the seed is damaged. */
export function seedIn(dir: string): StoredSeed | null {
  return fs.existsSync(join(dir, seedFolder)) ? readDescription(join(dir, seedFolder)) : null;
}

function readDescription(folder: string): StoredSeed {
  try {
    return JSON.parse(fs.readFileSync(join(folder, descriptionName), "utf8")) as StoredSeed;
  } catch (error) {
    throw damaged(folder, error);
  }
}

function damaged(folder: string, cause: unknown): StorageRefusal {
  const message = `the restored state in ${folder} cannot be used (${(cause as Error).message}): delete that folder, and restore again`;
  return new StorageRefusal(message, { cause });
}

/**
 * Gives the data folder a seed, whose records `fill` writes. Only when they are durable, the member's data moves into
 * `before-restore.TIME/`. The caller holds the folder's lock.
 */
export async function writeSeed(
  dir: string,
  seed: Seed,
  fill: (store: RecordStore) => DiskSteps,
): Promise<StoredSeed> {
  await finishSeed(dir);
  const time = new Date().toISOString().replaceAll(/[-:]/g, "");
  const stored = { ...seed, keptIn: hasData(dir) ? `before-restore.${time}` : (seedIn(dir)?.keptIn ?? null) };
  const unfinished = join(dir, unfinishedRestore);
  fs.rmSync(unfinished, { recursive: true, force: true });
  await makeDurableFolder(unfinished);
  try {
    await withStore(unfinished, fill);
    const description = join(unfinished, descriptionName);
    fs.writeFileSync(`${description}.tmp`, `${JSON.stringify(stored, null, 2)}\n`, { flush: true });
    fs.renameSync(`${description}.tmp`, description);
  } catch (error) {
    // A member with data can start as before. One without must not create an empty cluster.
    fs.rmSync(hasData(dir) ? unfinished : join(unfinished, storeName), { recursive: true, force: true });
    throw error;
  }
  await finishSeed(dir);
  return stored;
}

/** Whether a restore has written all of its seed, and was interrupted while it moved the files. */
export function hasSeedToFinish(dir: string): boolean {
  return fs.existsSync(join(dir, unfinishedRestore, descriptionName));
}

/** Puts a seed that was written completely in the place of the member's data. The caller holds the folder's lock. */
export async function finishSeed(dir: string): Promise<void> {
  if (!hasSeedToFinish(dir)) return;
  const unfinished = join(dir, unfinishedRestore);
  await syncPath(unfinished);
  const { keptIn } = readDescription(unfinished);
  const names = fs.readdirSync(dir);
  const data = names.filter((name) => dataNames.test(name));
  const others = names.filter((name) => otherNames.includes(name));
  if (keptIn === null || data.length === 0) for (const name of others) fs.rmSync(join(dir, name));
  else {
    const kept = join(dir, keptIn);
    await makeDurableFolder(kept);
    for (const name of [...others, ...data]) fs.renameSync(join(dir, name), join(kept, name));
    await syncPath(kept);
  }
  fs.rmSync(join(dir, seedFolder), { recursive: true, force: true });
  await syncPath(dir);
  fs.renameSync(unfinished, join(dir, seedFolder));
  await syncPath(dir);
}

/**
 * Verifies the seed, and labels it as the first snapshot of the cluster that this member is about to create. Throws
 * StorageRefusal if it is damaged.
 */
export async function claimSeed(dir: string, owner: Owner, membership: Membership): Promise<void> {
  const folder = join(dir, seedFolder);
  await withStore(folder, function* (store) {
    const summary = (yield* readSnapshot(store))?.summary;
    if (summary === undefined) throw new Error("its records are missing");
    const last = { term: 1, index: seededIndex };
    const base = { ...summary.base, last, membership, membershipIndex: seededIndex };
    // A start lets the log begin after a received snapshot.
    const claimed = encodeSummary({ ...summary, owner, base, isReceived: true });
    yield* wait((done) => store.write({ puts: [[summaryKey, claimed]], deletes: [] }, true, done));
  }).catch((error: unknown) => {
    throw damaged(folder, error);
  });
}

export function hasSeed(dir: string): boolean {
  return fs.existsSync(join(dir, seedFolder));
}

/**
 * Once the member belongs to a cluster, and while its stores are closed: a seed that was claimed for this cluster becomes
 * the snapshot, and any other is deleted. A start repeats this after a crash.
 */
export async function settleSeed(dir: string, clusterId: string): Promise<void> {
  const folder = join(dir, seedFolder);
  // The description goes first, so that a half-deleted store is never opened.
  if (fs.existsSync(join(folder, descriptionName))) {
    if ((await withStore(folder, claimedCluster)) === clusterId) {
      const number = (new LevelStores(dir).list().at(-1) ?? 0) + 1;
      fs.renameSync(join(folder, storeName), join(dir, `state.${number}`));
      await syncPath(dir);
    }
    fs.rmSync(join(folder, descriptionName));
    await syncPath(folder);
  }
  fs.rmSync(folder, { recursive: true });
  await syncPath(dir);
}

function* claimedCluster(store: RecordStore): DiskSteps<string | undefined> {
  const view = store.view();
  try {
    return (yield* readSummary(view))?.owner.clusterId;
  } finally {
    view.close();
  }
}

/** LevelDB does not report what it has synced, so every file is synced afterwards. */
async function withStore<T>(folder: string, work: (store: RecordStore) => DiskSteps<T>): Promise<T> {
  const store = await promiseOf(wait<RecordStore>((done) => new LevelStores(folder).open(1, done)));
  try {
    return await promiseOf(work(store));
  } finally {
    await promiseOf(wait((done) => store.close(done)));
    const path = join(folder, storeName);
    for (const name of [...fs.readdirSync(path), "."]) await syncPath(join(path, name));
  }
}
