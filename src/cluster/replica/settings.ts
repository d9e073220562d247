/** The options of a replica: its identity, its ports, and its settings with their defaults. */

import { thresholdOf, type Thresholds } from "../../api/diagnosis/condition.ts";
import { defaultRaftConfig, type RaftConfig } from "../raft/config.ts";
import type { Member } from "../raft/types.ts";
import type { BootstrapClient } from "./bootstrap/bootstrap-port.ts";
import type { LagMeter } from "./condition/lag.ts";
import type { ReplicaObserver } from "./observer.ts";
import type {
  Clock,
  DiskVolume,
  LogStore,
  MemoryGauge,
  PeerNetwork,
  Scheduler,
  StateStore,
} from "./ports.ts";
import { commandVersion } from "../../state/common/versions.ts";

export interface ReplicaPorts {
  readonly log: LogStore;
  readonly state: StateStore;
  readonly peers: PeerNetwork;
  /** Asks a process that is to join who it is. */
  readonly newcomers: Pick<BootstrapClient, "identity">;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** Of the event loop that runs the replica. */
  readonly lag: LagMeter;
  /** Absent where free disk space cannot be measured. */
  readonly volume?: DiskVolume;
  /** Absent where memory cannot be measured. */
  readonly memory?: MemoryGauge;
  /** In [0, 1). Seeded in tests. */
  readonly random: () => number;
}

/** Every part of a replica gets all of these. */
export interface ReplicaOptions {
  readonly clusterId: string;
  /** This member, with the addresses that it was started with. */
  readonly self: Member;
  /** The version of the program, for operators. */
  readonly version: string;
  readonly ports: ReplicaPorts;
  readonly settings: ReplicaSettings;
  readonly observer: ReplicaObserver;
}

/** Times in milliseconds, sizes in bytes. */
export interface ReplicaSettings {
  readonly raft: RaftConfig;
  /** The newest version of the commands that this member knows. Only tests of upgrades set it. */
  readonly commandVersion: number;

  // Renewals
  /** The longest time that renewals are collected into one batch while the one before is in flight. */
  readonly renewalWindowMs: number;
  readonly renewalsPerCommandMax: number;
  /** Beyond this many pending renewals, new ones are refused. */
  readonly openRenewalsMax: number;

  // Writes
  /** Commands in one log entry. */
  readonly entryCommandsMax: number;
  /** Bytes of the commands in one log entry. A single larger command still makes an entry. */
  readonly entryBytesMax: number;
  /** Beyond this many pending writes, new ones are refused. */
  readonly pendingWritesMax: number;
  /** The same in bytes. */
  readonly pendingBytesMax: number;
  /**
   * The most writes of one member that are in flight, without renewals and deregistrations, which have no limit.
   * Raise it for larger batches, which cost less. Lower it for faster renewals under overload.
   */
  readonly ordinaryInFlightMax: number;
  /** With this many batches on their way to the leader, only a few more follow each second. */
  readonly forwardsInflightMax: number;
  /** How long a refused write or read waits before it is tried again. */
  readonly retryDelayMs: number;

  // Reads
  /** Beyond this many waiting reads, new ones are refused. */
  readonly waitingReadsMax: number;
  /** How long after a start local reads wait for up-to-date data, before they get old data. */
  readonly startReadWaitMs: number;

  // Snapshot and log compaction
  /**
   * How often the snapshot is written. Longer: fewer writes, because records of leases change often, and a longer
   * replay after a crash.
   */
  readonly flushIntervalMs: number;
  /** This many changed records are written without waiting for the interval. */
  readonly flushRecordsMax: number;
  /** During the replay after a start, nothing is written before this many records have changed. */
  readonly replayRecordsMax: number;
  /** How many steps of loading a state are done in one turn. A record takes about two steps. */
  readonly loadStepsPerTurn: number;
  /** How often the snapshot is synced, so that the log before it can be compacted. */
  readonly snapshotSyncIntervalMs: number;
  /** Entries that stay in the log for slow followers after compaction. */
  readonly retainEntries: number;
  /** The most that stays there, in estimated bytes. The log is in memory as well as on disk. */
  readonly retainBytes: number;
  /** A snapshot that a follower was offered and does not read is withdrawn after this time. */
  readonly snapshotIdleMs: number;

  // Membership
  /** How long a graceful stop waits until another member leads. */
  readonly transferWaitMs: number;
  /** How long a member with new addresses waits until they are committed. */
  readonly announceTimeoutMs: number;
  /** The pause before it proposes them again. */
  readonly announceRetryMs: number;

  // Disk and health
  /** How long after a full disk the waiting writes are tried again. */
  readonly diskFullRetryMs: number;
  /** How long a member that is to be added may take to say who it is. */
  readonly newcomerWaitMs: number;
  /** A disk that takes this long for a write hangs: the member neither leads nor tries to. */
  readonly diskStallMs: number;
  /** A leader whose disk is this slow transfers leadership to a member with a much faster disk. */
  readonly diskSlowMs: number;
  /** A leader that is this late with its own work transfers leadership to a member that is much less late. */
  readonly leaderLagMs: number;
  /** With less free disk space than this the registry may not grow. */
  readonly diskSoftBytes: number;
  /** Disk space that is set aside, and given back when the disk is full. */
  readonly diskReserveBytes: number;
  /** How often members report their health to each other. */
  readonly reportIntervalMs: number;
  /**
   * Members try a new connection to each other once in this many reports. Each costs a TLS handshake. With its timeouts and
   * its repetition, a fault has to show within 30 s.
   */
  readonly probeEveryReports: number;
  /** Members hash their states after every this many entries, and at least every two seconds. */
  readonly hashEveryEntries: number;
}

export const defaultReplicaSettings: ReplicaSettings = {
  raft: defaultRaftConfig,
  commandVersion,
  renewalWindowMs: 5,
  renewalsPerCommandMax: 10_000,
  openRenewalsMax: 200_000,
  flushIntervalMs: 5_000,
  flushRecordsMax: 20_000,
  replayRecordsMax: 1_000_000,
  loadStepsPerTurn: 2_000,
  snapshotSyncIntervalMs: 10_000,
  retainEntries: 10_000,
  retainBytes: 64 * 1024 * 1024,
  entryCommandsMax: 1_000,
  entryBytesMax: 1024 * 1024,
  pendingWritesMax: 20_000,
  pendingBytesMax: 64 * 1024 * 1024,
  ordinaryInFlightMax: 192,
  forwardsInflightMax: 8,
  waitingReadsMax: 10_000,
  retryDelayMs: 20,
  startReadWaitMs: 5_000,
  transferWaitMs: 2_000,
  announceTimeoutMs: 5_000,
  announceRetryMs: 1_000,
  snapshotIdleMs: 30_000,
  diskFullRetryMs: 1_000,
  newcomerWaitMs: 2_000,
  diskStallMs: thresholdOf("hanging_disk"),
  diskSlowMs: thresholdOf("slow_disk"),
  leaderLagMs: thresholdOf("slow_to_lead"),
  diskSoftBytes: 128 * 1024 * 1024,
  diskReserveBytes: 64 * 1024 * 1024,
  reportIntervalMs: 1_000,
  probeEveryReports: 22,
  hashEveryEntries: 512,
};

/** The thresholds of the condition table that are settings. */
export function thresholdsOf({ diskStallMs, diskSlowMs, leaderLagMs }: ReplicaSettings): Thresholds {
  return { hanging_disk: diskStallMs, slow_disk: diskSlowMs, slow_to_lead: leaderLagMs };
}
