/**
 * Receives the events of a replica, for logs and metrics. The methods return at once and never throw, and the replica
 * does not depend on them.
 */

import type { Level } from "../../api/diagnosis/capacity.ts";
import type { RaftEvent } from "../raft/io.ts";
import type { Index, Member, NodeId } from "../raft/types.ts";
import type { CommandKind, RegistryEvent } from "../../state/machine/commands.ts";
import type { Fitness, StorageFailure } from "./ports.ts";
import type { AuditEntry } from "../../state/administration/view.ts";

export type WriteOutcome = "committed" | "rejected" | "unknown" | "failed";

/** Members hold different states at the same index. */
export interface Disagreement {
  readonly index: Index;
  readonly own: string;
  /** The other hash, and the members that have it. */
  readonly others: string;
  readonly members: readonly NodeId[];
  /** A quorum agrees on the other hash, so this member is wrong. */
  readonly isOddOneOut: boolean;
  /** The logs differ in a committed entry. `own` and `others` then describe the two entries. */
  readonly isOfLog?: true;
}

export interface ReplicaObserver {
  raft(event: RaftEvent): void;
  /** In order. `isReplay`: old events, from replaying the log after a start. */
  registryEvents(events: readonly RegistryEvent[], isReplay: boolean): void;
  /** A listener to the events has thrown. The member and the other listeners go on. */
  listenerFailed(error: unknown): void;
  /** A request that this member took has led to an entry of the audit trail. */
  audited(entry: AuditEntry): void;
  applied(index: Index): void;
  /** A client's write got its response. */
  writeEnded(kind: CommandKind, outcome: WriteOutcome, durationMs: number): void;
  /** Raft's state, with this many log entries, became durable. */
  persisted(entries: number, durationMs: number, recentLagMs: number): void;
  snapshotWritten(records: number, synced: boolean, durationMs: number): void;
  compacted(index: Index): void;
  snapshotOffered(to: NodeId, index: Index): void;
  snapshotInstalled(from: NodeId, index: Index, durationMs: number): void;
  /** A member that is to be added does not respond, or is not one. */
  newcomerNotFound(id: NodeId, reason: string): void;
  storageFailed(part: "log" | "snapshot", failure: StorageFailure): void;
  /** Free disk space became short, or is enough again. `freeBytes`: null when it cannot be measured. */
  diskSpaceChanged(isShort: boolean, freeBytes: number | null, neededBytes: number): void;
  /** The memory of this member, or the room for keys, has reached another level. */
  capacityChanged(what: "memory" | "keys", level: Level): void;
  /** This leader transfers leadership, because another member can lead much better. */
  unfitToLead(reason: string, own: Fitness, to: NodeId): void;
  /** The membership now has the addresses that this member was started with. */
  addressesChanged(self: Member): void;
  /** Members hold different states at the same index. */
  stateDiffers(disagreement: Disagreement): void;
  /** This member cannot continue. Its process must end with a non-zero status. */
  fatal(error: unknown): void;
}

/** For tests. It throws the errors that are reported to it. */
export const silentObserver: ReplicaObserver = {
  raft: () => {},
  registryEvents: () => {},
  listenerFailed: (error) => {
    throw error;
  },
  audited: () => {},
  applied: () => {},
  writeEnded: () => {},
  persisted: () => {},
  snapshotWritten: () => {},
  compacted: () => {},
  snapshotOffered: () => {},
  snapshotInstalled: () => {},
  storageFailed: () => {},
  newcomerNotFound: () => {},
  diskSpaceChanged: () => {},
  capacityChanged: () => {},
  unfitToLead: () => {},
  addressesChanged: () => {},
  stateDiffers: () => {},
  fatal: (error) => {
    throw error;
  },
};
