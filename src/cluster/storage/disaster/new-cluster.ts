/**
 * Prepares a data folder for a new cluster that begins with existing records: from a backup, or from what is left after
 * the loss of a majority. The cluster id is new, so that members of the old cluster are refused. The revision leaps
 * ahead, so that no client takes an older state for a newer one.
 */

import { randomUUID } from "node:crypto";
import * as fs from "node:fs/promises";
import { existsSync, readdirSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import type { Member, Membership } from "../../raft/types.ts";
import { recordOrigin } from "../../../state/machine/origin.ts";
import type { StateRecord } from "../../../state/common/record-format.ts";
import { Machine } from "../../../state/machine/machine.ts";
import { continueAfterRestore, validTokens, type Restoration } from "../../../state/machine/restore.ts";
import { makeDurablePath, syncPath } from "../disk/durable-path.ts";
import { lockFolder } from "../disk/folder-lock.ts";
import { emptyBase } from "../log-base.ts";
import { openMemberStorage } from "../open-member.ts";
import { StorageRefusal } from "../refusal.ts";
import { isOwnFile, seedFolder, writeSeed, type NewSeed } from "../seed.ts";
import type { RecordStore } from "../snapshot/record-store.ts";
import { encodeSummary, summaryKey } from "../snapshot/summary.ts";
import { type DiskSteps, wait } from "../steps.ts";

/** How much is written at once. */
const batchBytes = 4 * 1024 * 1024;

interface StateToRestore {
  readonly dir: string;
  readonly records: readonly StateRecord[];
  readonly restoration: Restoration;
  readonly seed: NewSeed;
  /** Called after each batch with the number of records written so far. */
  readonly onWritten?: ((count: number) => void) | undefined;
}

export interface NewCluster extends StateToRestore {
  readonly member: Omit<Member, "incarnation">;
}

export interface RestoredState {
  readonly revisionBefore: number;
  readonly revision: number;
  readonly instances: number;
  /** The names of the stored tokens that have not expired. */
  readonly tokens: readonly string[];
  /** The folder with the member's earlier data, if it had any. */
  readonly keptIn?: string;
}

export interface CreatedCluster extends RestoredState {
  readonly clusterId: string;
}

/** Leaves the state as a seed for the member's next start. Throws StorageRefusal while a member uses the folder. */
export async function restoreSeed(state: StateToRestore): Promise<RestoredState> {
  const { dir, records, restoration, seed } = state;
  mustBeDataFolder(dir);
  const registry = loaded(records);
  const revisionBefore = registry.revision;
  recordOrigin(registry, seed.clusterId, restoration.nowMs);
  continueAfterRestore(registry, restoration);
  await makeDurablePath(dir);
  const lock = await lockFolder(dir);
  try {
    const { keptIn } = await writeSeed(dir, seed, (store) => writeRecords(store, registry, state));
    return {
      revisionBefore,
      revision: registry.revision,
      instances: registry.instanceCount,
      tokens: validTokens(registry, restoration.nowMs),
      ...(keptIn !== null && { keptIn: join(dir, keptIn) }),
    };
  } finally {
    await lock.release();
  }
}

/** After a restore into the folder above, the member would start with its old data. */
function mustBeDataFolder(dir: string): void {
  if (!existsSync(dir) || readdirSync(dir).some(isOwnFile)) return;
  const below = readdirSync(dir).find((name) => existsSync(join(dir, name, "identity.json")));
  if (below !== undefined)
    throw new StorageRefusal(
      `${dir} is not a data folder, but ${join(dir, below)} is one: name that, or move it out of ${dir}`,
    );
}

function loaded(records: readonly StateRecord[]): Machine {
  try {
    return Machine.load(records);
  } catch (error) {
    const message = `the state cannot be loaded (${(error as Error).message}): use the release that wrote it, or a newer one`;
    throw new StorageRefusal(message, { cause: error });
  }
}

/** Also does what the founder would do at its start, for a cluster of this one member. */
export async function restoreAlone({ member, ...state }: NewCluster): Promise<CreatedCluster> {
  const restored = await restoreSeed(state);
  const clusterId = randomUUID();
  const storage = await openMemberStorage({ dir: state.dir, memberId: member.id });
  try {
    await storage.create(clusterId, membershipOf({ ...member, incarnation: storage.identity.incarnation }));
  } finally {
    await storage.close();
  }
  return { clusterId, ...restored };
}

/**
 * Like `restoreAlone`, for a new folder. After a crash, the folder is complete, or missing, or refused by a member. Throws
 * StorageRefusal when it is not empty.
 */
export async function createCluster({ dir, ...cluster }: NewCluster): Promise<CreatedCluster> {
  mustBeEmpty(dir);
  const isInPlace = isVolume(dir);
  const unfinished = isInPlace ? join(dir, seedFolder) : `${resolve(dir)}.unfinished`;
  await fs.rm(unfinished, { recursive: true, force: true });
  const created = await restoreAlone({ ...cluster, dir: unfinished });
  await (isInPlace ? moveFiles(unfinished, dir) : replaceFolder(unfinished, dir));
  return created;
}

function mustBeEmpty(dir: string): void {
  if (!existsSync(dir) || readdirSync(dir).every((name) => name === "lost+found" || name === seedFolder))
    return;
  throw new StorageRefusal(
    `${dir} is not empty, and a restore never overwrites data: name a folder that does not exist yet`,
  );
}

/** The root of a volume cannot be replaced by another folder. */
function isVolume(dir: string): boolean {
  if (!existsSync(dir)) return false;
  return existsSync(join(dir, "lost+found")) || statSync(dir).dev !== statSync(dirname(resolve(dir))).dev;
}

async function replaceFolder(from: string, dir: string): Promise<void> {
  await fs.rm(dir, { recursive: true, force: true });
  await fs.rename(from, dir);
  await syncPath(dirname(dir));
}

async function moveFiles(from: string, dir: string): Promise<void> {
  for (const name of readdirSync(from)) await fs.rename(join(from, name), join(dir, name));
  await syncPath(dir);
  await fs.rmdir(from);
  await syncPath(dir);
}

function membershipOf(member: Member): Membership {
  return { voters: [member.id], outgoing: [], learners: [], members: [member] };
}

/** First the records, then what the restore has changed. The founder fills in the owner and the membership. */
function* writeRecords(
  store: RecordStore,
  registry: Machine,
  { records, onWritten }: StateToRestore,
): DiskSteps {
  for (let next = 0; next < records.length;) {
    const from = next;
    for (let bytes = 0; next < records.length && bytes < batchBytes; next += 1)
      bytes += records[next]![1].length;
    yield* wait((done) => store.write({ puts: records.slice(from, next), deletes: [] }, false, done));
    onWritten?.(next);
  }
  const { puts, deletes, totals } = registry.takeChanges();
  const owner = { clusterId: "", memberId: "", incarnation: "" };
  // Cluster time continues from the state's.
  const base = { ...emptyBase, clusterTime: registry.clusterTime };
  const summary = encodeSummary({ owner, base, totals, isReceived: false });
  yield* wait((done) => store.write({ puts: [...puts, [summaryKey, summary]], deletes }, true, done));
}
