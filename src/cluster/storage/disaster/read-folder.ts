/**
 * Reads a data folder without changing it, for the tools: what is in it, and what a member would start with.
 */

import { cp, mkdtempDisposable, readdir } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { labelIn } from "../../../state/machine/batch-label.ts";
import { timeIn } from "../../../state/machine/record-time.ts";
import { takeSteps } from "../../../base/lib/steps.ts";
import { decodeEntry } from "../../../state/machine/command-codec.ts";
import type { Index } from "../../raft/types.ts";
import type { StateRecord } from "../../../state/common/record-format.ts";
import { Machine } from "../../../state/machine/machine.ts";
import { DiskError } from "../disk/disk.ts";
import { NodeDisk } from "../disk/node-disk.ts";
import { type IdentityReading, readIdentity } from "../identity.ts";
import { decideRecovery, type Recovery } from "../recovery.ts";
import { StorageRefusal } from "../refusal.ts";
import { missingAmong } from "../snapshot/level-files.ts";
import { LevelStores } from "../snapshot/level-stores.ts";
import { findSnapshot, type SnapshotSearch } from "../snapshot/read-snapshot.ts";
import { promiseOf } from "../steps.ts";
import { readWatermark, type WatermarkReading } from "../watermark.ts";
import { scanWal, type WalScan } from "../wal/scan.ts";

export interface FolderContents {
  readonly identity: IdentityReading;
  readonly watermark: WatermarkReading;
  readonly scan: WalScan;
  readonly search: SnapshotSearch;
  /** The state that a member would start with. */
  readonly recovery: Recovery;
  /** Sentences about all that is damaged or missing, also if an earlier start has found it. */
  readonly damage: readonly string[];
}

/** Throws StorageRefusal for a folder of another format, and when a file cannot be read. */
export async function readFolder(dir: string): Promise<FolderContents> {
  try {
    return await readContents(dir);
  } catch (error) {
    if (!isOfDisk(error)) throw error;
    throw new StorageRefusal(`the data folder ${dir} cannot be read: ${error.message}`, { cause: error });
  }
}

function isOfDisk(error: unknown): error is Error {
  return error instanceof DiskError || (error instanceof Error && "syscall" in error);
}

async function readContents(dir: string): Promise<FolderContents> {
  const disk = new NodeDisk(dir);
  const identity = readIdentity(disk);
  const watermark = readWatermark(disk);
  const missing = await missingFilesOfSnapshot(dir);
  // Before the log: if the member is running, a log that was read first would end before its snapshot.
  const search = await readCopyOfSnapshot(dir);
  const scan = scanWal(disk, watermark.watermark?.group ?? 0);
  const recovery = decideRecovery({
    scan,
    watermark,
    snapshot: search.snapshot?.summary ?? null,
    isJoining: identity.kind === "read" && identity.identity.clusterId === null,
  });
  const earlier = watermark.watermark?.damage ?? null;
  const aside = disk.list("wal/damaged").length > 0 ? ", and has moved its log to wal/damaged" : "";
  const damage = [
    ...(identity.kind === "read" ? [] : [`identity.json is ${identity.kind}`]),
    ...(earlier === null ? [] : [`an earlier start has found damage${aside}: ${earlier}`]),
    ...recovery.damage,
    ...search.damage,
    ...missing.map((path) => `${path} is missing`),
  ];
  return { identity, watermark, scan, search, recovery, damage };
}

async function missingFilesOfSnapshot(dir: string): Promise<readonly string[]> {
  const number = new LevelStores(dir).list().at(-1);
  if (number === undefined) return ["state.*"];
  return missingAmong(await readdir(join(dir, `state.${number}`))).map((name) => `state.${number}/${name}`);
}

/** LevelDB changes what it opens, so a copy is opened. In a container, only the data volume may be writable. */
async function readCopyOfSnapshot(dir: string): Promise<SnapshotSearch> {
  const failures: string[] = [];
  for (const place of [tmpdir(), dirname(resolve(dir)), dir]) {
    try {
      return await readCopyIn(place, dir);
    } catch (error) {
      if (!isOfDisk(error)) throw error;
      failures.push(error.message);
    }
  }
  throw new StorageRefusal(
    `the state snapshot in ${dir} cannot be copied for reading (${failures[0]}): set TMPDIR to a writable folder with free space`,
  );
}

async function readCopyIn(place: string, dir: string): Promise<SnapshotSearch> {
  await using copy = await mkdtempDisposable(join(place, "rollcall-inspect-"));
  for (const number of new LevelStores(dir).list())
    await cp(join(dir, `state.${number}`), join(copy.path, `state.${number}`), { recursive: true });
  const search = await promiseOf(findSnapshot(new LevelStores(copy.path)));
  const store = search.snapshot?.store;
  if (store !== undefined) await new Promise((closed) => store.close(closed));
  return search;
}

/**
 * The time of the last write in the folder, ms since 1970; null if it has none. The times of its files would not do: a
 * copy changes them, and so does a member that runs without a leader.
 */
export function timeOf({ recovery: { entries }, search }: FolderContents): number | null {
  for (const entry of entries.toReversed()) {
    const atMs = entry.kind === "command" ? timeOfCommands(entry.payload) : 0;
    // Later entries have only cluster time, which never runs faster than real time.
    if (atMs > 0) return atMs + entries.at(-1)!.clusterTime - entry.clusterTime;
  }
  let newestMs = 0;
  try {
    for (const record of search.snapshot?.records ?? []) newestMs = Math.max(newestMs, timeIn(record));
  } catch {
    // `replayedState` reports what cannot be decoded.
  }
  return newestMs > 0 ? newestMs : null;
}

/** 0 if the entry has no time, or cannot be decoded. */
function timeOfCommands(payload: Uint8Array): number {
  try {
    return decodeEntry(payload).envelopes.findLast((envelope) => labelIn(envelope) === null)?.at ?? 0;
  } catch {
    return 0;
  }
}

/** How large a state is, and how far it has come. */
export interface StateSize {
  readonly instances: number;
  readonly revision: number;
}

export interface ReplayedState extends StateSize {
  readonly records: () => readonly StateRecord[];
}

/**
 * The state after the whole log was applied. Entries count whether or not they were committed, since each may
 * have been acknowledged. The commands of the entries at `skipped` are left out. Returns a sentence when the folder does
 * not hold a whole state.
 */
export function replayedState(
  { recovery, search }: FolderContents,
  skipped: readonly Index[] = [],
): ReplayedState | string {
  const { base, entries, usesSnapshot } = recovery;
  const snapshot = usesSnapshot ? search.snapshot : null;
  if (snapshot === null && (base.last.index > 0 || entries[0]?.index !== 1))
    return "there is no state snapshot, and the log does not reach back to its beginning";
  if (recovery.recovering !== null && base.last.index === 0 && entries.length === 0)
    return "it has lost its state, and has not received it again";
  // Only the first entry of a restored cluster has learners.
  const [first] = entries;
  if (first?.index === 1 && first.kind === "membership" && first.membership.learners.length > 0)
    return "it has joined a restored cluster, and never received the state. Any earlier data is in before-restore.*";
  const unapplied = entries.filter(({ index }) => index > (snapshot?.summary.base.last.index ?? 0));
  let what = "what the folder holds";
  try {
    const registry = takeSteps(Machine.loadInSteps(snapshot?.records ?? []), Infinity)!;
    for (const entry of unapplied) {
      what = `log entry ${entry.index}`;
      if (entry.kind !== "command" || skipped.includes(entry.index)) registry.advance(entry.clusterTime);
      else registry.apply(decodeEntry(entry.payload), entry.clusterTime);
    }
    const { instanceCount: instances, revision } = registry;
    return { instances, revision, records: () => changed(snapshot?.records ?? [], registry) };
  } catch (error) {
    return `${what} cannot be applied: ${(error as Error).message}`;
  }
}

function changed(before: Iterable<StateRecord>, registry: Machine): readonly StateRecord[] {
  const records = new Map(before);
  const { puts, deletes } = registry.takeChanges();
  for (const key of deletes) records.delete(key);
  for (const [key, value] of puts) records.set(key, value);
  return [...records];
}
