/**
 * The seed: a restored state that waits in a data folder for the member's first start. The member that creates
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

/** The subfolder of a seed. Releases before 1.4 refuse to start beside this name, and would otherwise begin empty. */
export const seedFolder = "restore.unfinished";
/** The same subfolder while it is written, and while it is deleted. */
const [newSeed, usedSeed] = ["restore.tmp", "restore.used"];
const descriptionName = "seed.json";
const keptPrefix = "before-restore.";
const storeName = "state.1";

/** The files with a member's data. An operator may keep others in the folder, such as backups. */
const dataNames = /^(?:watermark|wal|state\.\d+|wrong-state\.(?:\d+|json))(?:\.tmp)?$/;
const otherNames = ["identity.json", "last-contact", "replaced.json"];

export interface NewSeed extends Seed {
  /** The backup or folder that it was made from; null for the member's own data. */
  readonly source: string | null;
}

export interface StoredSeed extends NewSeed {
  /** The subfolder with the member's earlier data; null if it had none. */
  readonly keptIn: string | null;
}

export function hasData(dir: string): boolean {
  return fs.readdirSync(dir).some((name) => dataNames.test(name));
}

/** The newest folder into which a restore has moved this member's data. */
export function setAsideIn(dir: string): string | null {
  const name = fs
    .readdirSync(dir)
    .toSorted()
    .findLast((one) => one.startsWith(keptPrefix));
  return name === undefined ? null : join(dir, name);
}

/** Whether a restore may have written this file or subfolder of a data folder. */
export function isOwnFile(name: string): boolean {
  const names = [...otherNames, "lock", seedFolder, newSeed];
  return dataNames.test(name) || names.includes(name) || name.startsWith(keptPrefix);
}

export function seedIn(dir: string): StoredSeed | null {
  return descriptionIn(join(dir, seedFolder));
}

/** It is written last. So without it, the seed is incomplete. */
function descriptionIn(folder: string): StoredSeed | null {
  const path = join(folder, descriptionName);
  if (!fs.existsSync(path)) return null;
  const text = fs.readFileSync(path, "utf8");
  try {
    return JSON.parse(text) as StoredSeed;
  } catch {
    return null;
  }
}

/**
 * Gives the data folder a seed, whose records `fill` writes. Only when they are durable, the member's data moves into
 * `before-restore.TIME/`. The caller holds the folder's lock.
 */
export async function writeSeed(
  dir: string,
  seed: NewSeed,
  fill: (store: RecordStore) => DiskSteps,
): Promise<StoredSeed> {
  await finishSeed(dir);
  const time = new Date().toISOString().replaceAll(/[-:]/g, "");
  const stored = { ...seed, keptIn: hasData(dir) ? keptPrefix + time : (seedIn(dir)?.keptIn ?? null) };
  const unfinished = join(dir, newSeed);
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
  return descriptionIn(join(dir, newSeed)) !== null;
}

/** Puts a seed that was written completely in the place of the member's data. The caller holds the folder's lock. */
export async function finishSeed(dir: string): Promise<void> {
  fs.rmSync(join(dir, usedSeed), { recursive: true, force: true });
  if (!hasSeedToFinish(dir)) return;
  const unfinished = join(dir, newSeed);
  await syncPath(unfinished);
  const { keptIn } = descriptionIn(unfinished)!;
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
    const message = `the restored state in ${folder} cannot be used (${(error as Error).message}): stop the member, and restore again`;
    throw new StorageRefusal(message, { cause: error });
  });
}

/** Throws StorageRefusal if a restore has failed or was interrupted, because the member could create an empty cluster. */
export function mustHaveNoBrokenRestore(dir: string): void {
  if (hasSeedToFinish(dir)) return;
  for (const folder of [join(dir, newSeed), join(dir, seedFolder)])
    if (fs.existsSync(folder) && descriptionIn(folder) === null)
      throw new StorageRefusal(
        `a restore into ${dir} has not finished: restore again, or delete ${folder} to give it up`,
      );
}

/**
 * Once the member belongs to a cluster, and while its stores are closed: a seed that was claimed for this cluster becomes
 * the snapshot, and any other is deleted. A start repeats this after a crash.
 */
export async function settleSeed(dir: string, clusterId: string): Promise<void> {
  const folder = join(dir, seedFolder);
  if ((await withStore(folder, claimedCluster)) === clusterId) {
    const number = (new LevelStores(dir).list().at(-1) ?? 0) + 1;
    fs.renameSync(join(folder, storeName), join(dir, `state.${number}`));
    await syncPath(dir);
  }
  fs.renameSync(folder, join(dir, usedSeed));
  await syncPath(dir);
  fs.rmSync(join(dir, usedSeed), { recursive: true });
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
