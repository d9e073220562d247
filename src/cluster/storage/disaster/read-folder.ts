/**
 * Reads a data folder without changing it, for the tools: what is in it, and what a member would start with.
 */

import { cp, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { decodeEntry } from "../../../state/machine/command-codec.ts";
import type { Index } from "../../raft/types.ts";
import type { StateRecord } from "../../../state/common/record-format.ts";
import { Machine } from "../../../state/machine/machine.ts";
import { NodeDisk } from "../disk/node-disk.ts";
import { type IdentityReading, readIdentity } from "../identity.ts";
import { decideRecovery, type Recovery } from "../recovery.ts";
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
}

/** Throws StorageRefusal for a folder of another format, and DiskError when a file cannot be read. */
export async function readFolder(dir: string): Promise<FolderContents> {
  const disk = new NodeDisk(dir);
  const identity = readIdentity(disk);
  const watermark = readWatermark(disk);
  // Before the log: if the member is running, a log that was read first would end before its snapshot.
  const search = await readCopyOfSnapshot(dir);
  const scan = scanWal(disk, watermark.watermark?.group ?? 0);
  const recovery = decideRecovery({
    scan,
    watermark,
    snapshot: search.snapshot?.summary ?? null,
    isJoining: identity.kind === "read" && identity.identity.clusterId === null,
  });
  return { identity, watermark, scan, search, recovery };
}

/** LevelDB changes what it opens, so a copy is opened. */
async function readCopyOfSnapshot(dir: string): Promise<SnapshotSearch> {
  const copy = await mkdtemp(join(tmpdir(), "rollcall-inspect-"));
  try {
    for (const number of new LevelStores(dir).list())
      await cp(join(dir, `state.${number}`), join(copy, `state.${number}`), { recursive: true });
    const search = await promiseOf(findSnapshot(new LevelStores(copy)));
    const store = search.snapshot?.store;
    if (store !== undefined) await new Promise((resolve) => store.close(resolve));
    return search;
  } finally {
    await rm(copy, { recursive: true, force: true });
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
  const unapplied = entries.filter(({ index }) => index > (snapshot?.summary.base.last.index ?? 0));
  let what = "what the folder holds";
  try {
    const registry = Machine.load(snapshot?.records ?? []);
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
