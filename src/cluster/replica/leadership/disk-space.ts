/**
 * Watches the free space on this member's disk. When it is short, the registry must not grow, so that there is space
 * left for deregistrations, expiries and log compaction, which make it smaller.
 */

import { quorumSize } from "../../raft/quorum.ts";
import type { NodeId } from "../../raft/types.ts";
import type { PersistQueue } from "../driver/persist-queue.ts";
import type { ReplicaOptions } from "../settings.ts";
import type { SnapshotWriter } from "../snapshots/snapshot-writer.ts";

/** A shortage ends at this many times the limit, so that it does not begin and end with every write. */
const relief = 1.1;

export class DiskSpace {
  readonly #options: ReplicaOptions;
  readonly #persistQueue: PersistQueue;
  readonly #snapshotWriter: SnapshotWriter;
  #isBelowLimit = false;
  #isReserveReleased = false;

  constructor(options: ReplicaOptions, persistQueue: PersistQueue, snapshotWriter: SnapshotWriter) {
    this.#options = options;
    this.#persistQueue = persistQueue;
    this.#snapshotWriter = snapshotWriter;
  }

  get isShort(): boolean {
    return this.#isBelowLimit || this.#isFull;
  }

  /** Whether a write found the disk full, and still has to be repeated. */
  get #isFull(): boolean {
    return (
      this.#persistQueue.temporaryFailure?.kind === "full" ||
      this.#snapshotWriter.temporaryFailure?.kind === "full"
    );
  }

  /** Measures the free space. Frees the reserve when the disk is full, and restores it later. */
  check(): void {
    const { volume } = this.#options.ports;
    const { diskSoftBytes, diskReserveBytes } = this.#options.settings;
    volume?.measure((freeBytes) => {
      const wasBelow = this.#isBelowLimit;
      const limit = diskSoftBytes * (wasBelow ? relief : 1);
      this.#isBelowLimit = this.#isFull || (freeBytes !== null && freeBytes < limit);
      if (this.#isBelowLimit !== wasBelow)
        this.#options.observer.diskSpaceChanged(this.#isBelowLimit, freeBytes, diskSoftBytes);
      const hasSpaceForReserve =
        freeBytes !== null && freeBytes >= diskSoftBytes * relief + 2 * diskReserveBytes;
      if (this.#isFull && !this.#isReserveReleased) {
        this.#isReserveReleased = true;
        volume.releaseReserve();
      } else if (!this.#isFull && hasSpaceForReserve) {
        this.#isReserveReleased = false;
        volume.restoreReserve();
      }
    });
  }
}

/**
 * The member whose disk keeps the registry from growing; null when it may grow. Growth stops when disk space is short
 * on this member, on the leader, which writes everything first, or on so many voters that fewer than a quorum could
 * follow. A single full follower is left behind instead, like a member that is down.
 */
export function memberThatStopsGrowth(members: {
  readonly self: NodeId;
  readonly leader: NodeId | null;
  readonly voters: readonly NodeId[];
  /** The members that are short of disk space. */
  readonly short: ReadonlySet<NodeId>;
}): NodeId | null {
  const { self, leader, voters, short } = members;
  if (short.has(self)) return self;
  if (leader !== null && short.has(leader)) return leader;
  const shortVoters = voters.filter((id) => short.has(id));
  const canFollow = voters.length - shortVoters.length;
  return canFollow >= quorumSize(voters.length) ? null : (shortVoters[0] ?? null);
}
