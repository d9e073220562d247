/**
 * For a cluster that has lost its majority for good: what the remaining members hold, read without changing
 * it, and which of them knows most.
 */

import { statSync } from "node:fs";
import { join } from "node:path";
import type { EntryId, Index } from "../../raft/types.ts";
import type { StateRecord } from "../../../state/common/record-format.ts";
import { lockFolder } from "../disk/folder-lock.ts";
import { findOwner, type Owner } from "../identity.ts";
import { StorageRefusal } from "../refusal.ts";
import { watermarkPath } from "../watermark.ts";
import { hasWrongState, keptInWords, keptStateIn, wrongStateInWords } from "../wrong-state.ts";
import { timeAndAge } from "./age.ts";
import { type FolderContents, readFolder, replayedState, type StateSize, timeOf } from "./read-folder.ts";

export interface Survivor {
  readonly dir: string;
  readonly memberId: string;
  readonly clusterId: string;
  /** The last entry that it holds. */
  readonly last: EntryId;
  /** The time of its last write, ms since 1970. Only a folder without any write is dated by its files. */
  readonly writtenAtMs: number;
  /** Up to where its state snapshot has applied the log; 0 when it has none. */
  readonly appliedIndex: number;
  /** At its last entry; null when it does not hold a whole state. */
  readonly state: StateSize | null;
  /** Whether its member has found that its state differs from the majority's. */
  readonly isWrong: boolean;
  /** Sentences about damaged or missing data in it. */
  readonly damage: readonly string[];
  /**
   * The records of its state; null when it has none. Made anew with each call, since the states of all
   * survivors may not fit in memory.
   */
  readonly records: () => readonly StateRecord[] | null;
}

/**
 * `skipped`: log entries whose commands are left out. Throws StorageRefusal when the folder does not belong to a member,
 * or is in use.
 */
export async function readSurvivor(dir: string, skipped: readonly Index[] = []): Promise<Survivor> {
  if (statSync(dir, { throwIfNoEntry: false })?.isDirectory() !== true)
    throw new StorageRefusal(`there is no folder ${dir}`);
  const release = await lockIfPossible(dir);
  try {
    const folder = await readFolder(dir);
    const { memberId, clusterId } = ownerOf(dir, folder);
    const { search, recovery } = folder;
    const { term, index } = recovery.entries.at(-1) ?? recovery.base.last;
    const state = replayedState(folder, skipped);
    const isWrong = hasWrongState(dir);
    return {
      dir,
      memberId,
      clusterId,
      last: { term, index },
      writtenAtMs:
        timeOf(folder) ??
        statSync(join(dir, watermarkPath), { throwIfNoEntry: false })?.mtimeMs ??
        Date.now(),
      appliedIndex: recovery.usesSnapshot ? (search.snapshot?.summary.base.last.index ?? 0) : 0,
      state: typeof state === "string" ? null : { instances: state.instances, revision: state.revision },
      isWrong,
      damage: [
        ...(isWrong ? [`${wrongStateInWords}, so it is used only if it is named alone`] : []),
        ...folder.damage,
        ...(typeof state === "string" ? [state] : []),
      ],
      records: () => {
        const again = replayedState(folder, skipped);
        return typeof again === "string" ? null : again.records();
      },
    };
  } finally {
    await release();
  }
}

/**
 * The survivor whose last entry has the highest term, and in it the highest index: by Raft's rules the others
 * could have elected it. Null when none holds a state. Throws StorageRefusal when they are not of one
 * cluster. A wrong state counts only if it is the only survivor.
 */
export function mostKnowing<One extends Omit<Survivor, "records">>(survivors: readonly One[]): One | null {
  const clusters = new Set(survivors.map(({ clusterId }) => clusterId));
  if (clusters.size > 1) {
    const list = survivors
      .map(({ dir, clusterId, writtenAtMs }) => `${dir} of ${clusterId}, from ${timeAndAge(writtenAtMs)}`)
      .join("; ");
    throw new StorageRefusal(
      `the sources are not of one cluster: ${list}. Name only those of the cluster that you want`,
    );
  }
  const ordered = survivors
    .filter(({ state, isWrong }) => state !== null && (!isWrong || survivors.length === 1))
    .toSorted((a, b) => b.last.term - a.last.term || b.last.index - a.last.index);
  return ordered[0] ?? null;
}

/**
 * Keeps a member from starting meanwhile. On a disk that cannot be written, such as a rescued one, no member
 * can start anyway.
 */
async function lockIfPossible(dir: string): Promise<() => Promise<void>> {
  try {
    const lock = await lockFolder(dir);
    return () => lock.release();
  } catch (error) {
    if (error instanceof StorageRefusal) throw error;
    return () => Promise.resolve();
  }
}

/** By any file in the folder that names its owner. */
function ownerOf(dir: string, { identity, watermark, scan, search }: FolderContents): Owner {
  const others = [
    { file: "the log", owner: scan.owner },
    { file: "the watermark", owner: watermark.watermark?.owner ?? null },
    { file: "the state snapshot", owner: search.snapshot?.summary.owner ?? null },
  ];
  const named =
    identity.kind === "read" ? identity.identity : others.find(({ owner }) => owner !== null)?.owner;
  const { memberId } = named ?? {};
  if (memberId === undefined)
    throw new StorageRefusal(`${dir} holds no member of a cluster: no file in it names its owner`);
  const owner = findOwner({ memberId, identity, others, isEmpty: false, newIncarnation: "" }).identity;
  const { clusterId, incarnation } = owner;
  if (clusterId !== null) return { clusterId, memberId, incarnation };
  const kept = keptStateIn(dir);
  const why = kept === null ? `${memberId} has not joined one yet` : keptInWords(kept);
  throw new StorageRefusal(`${dir} holds no member of a cluster: ${why}`);
}
