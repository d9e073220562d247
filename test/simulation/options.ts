/**
 * Everything that a seed decides about its run.
 *
 * Each run leaves out most kinds of faults and takes the others to extremes. Faults that are always there
 * would hide each other (swarm testing).
 */

import { defaultRaftConfig } from "../../src/cluster/raft/config.ts";
import { defaultReplicaSettings, type ReplicaSettings } from "../../src/cluster/replica/settings.ts";
import type { WalLimits } from "../../src/cluster/storage/wal/write-ahead-log.ts";
import { Random } from "./random.ts";
import type { DiskTiming } from "./world/disk.ts";
import type { PartitionShape } from "./world/links.ts";
import type { NetworkOptions } from "./world/network.ts";

/** How often each kind of fault happens, relative to the others. 0 for never in this run. */
export interface FaultWeights {
  readonly partition: number;
  readonly splitLeader: number;
  readonly heal: number;
  readonly resetConnections: number;
  readonly badNetwork: number;
  readonly crash: number;
  readonly stop: number;
  readonly powerLoss: number;
  readonly crashAll: number;
  readonly pause: number;
  readonly clockJump: number;
  readonly slowDisk: number;
  readonly hangDisk: number;
  readonly fullDisk: number;
  readonly failDisk: number;
  readonly rotLog: number;
  readonly rotSnapshot: number;
  readonly wipe: number;
  readonly transfer: number;
  readonly membership: number;
  readonly compact: number;
  readonly readdress: number;
}

export type FaultKind = keyof FaultWeights;

/** Faults at chosen moments. */
export interface TargetedFaultOptions {
  /** The chance that a leader is isolated just when it changes the membership. */
  readonly splitAtChange: number;
  /**
   * The chance that a member installs a received snapshot slowly, while it gets a new leader that still has
   * all entries that it needs.
   */
  readonly slowInstall: number;
  /** The chance that a member's event loop is delayed while it builds the state of a received snapshot. */
  readonly slowBuild: number;
  /**
   * The chance that a member is down while another one is replaced, and comes back when the new member leads.
   */
  readonly awayAtReplacement: number;
  /** Whether a candidate is left behind in a later term when the faults end. */
  readonly strandsCandidate: boolean;
  /** The scenarios of this run (`nemesis/scenarios/`). */
  readonly scenarios: readonly ScenarioName[];
}

export const scenarioNames = [
  "lateAcknowledgement",
  "lateSnapshot",
  "slowEventLoop",
  "hungDisk",
  "returningMember",
  "brokenLink",
  "overwrittenEntries",
] as const;
export type ScenarioName = (typeof scenarioNames)[number];

/**
 * In runs with a late snapshot a leader keeps only this many entries for members that are behind. Otherwise
 * nobody would need a snapshot.
 */
export const retainedMax = 3;

export interface SimulationOptions {
  readonly seed: number;
  readonly members: number;
  /** Faults end after this many events. */
  readonly eventsMax: number;
  readonly settings: ReplicaSettings;
  readonly wal: WalLimits;
  readonly network: NetworkOptions;
  readonly disk: DiskTiming;
  readonly tearsWrites: boolean;
  /** Each member's clock runs at a rate in [1 - drift, 1 + drift]. */
  readonly clockDrift: number;
  readonly clients: number;
  readonly watchers: number;
  /** The mean pause of a client between two calls. */
  readonly thinkMs: number;
  readonly callTimeoutMs: number;
  readonly services: number;
  readonly keysPerService: number;
  readonly keyedShare: number;
  /** Whether instances have tags and metadata. */
  readonly hasLabels: boolean;
  /**
   * Members begin with the previous release. Each is upgraded at one of its first starts, of which this is the
   * last. 1 for the newest release from the beginning.
   */
  readonly upgradedWithinStarts: number;
  /** The mean time between two faults. */
  readonly faultEveryMs: number;
  readonly faults: FaultWeights;
  readonly targeted: TargetedFaultOptions;
  /** The partition that remains for a while when the faults end. Null for none. */
  readonly settlesUnder: PartitionShape | null;
}

/** A shortest election timeout in milliseconds. Most times of a run are multiples of it. */
export function electionMs({ raft }: Pick<ReplicaSettings, "raft">): number {
  return raft.electionTicks * raft.tickMs;
}

/**
 * A cluster with one member has few events per entry and reads its whole log at each start, so such runs take
 * five times as long. They also find the least.
 */
const soleMemberShare = 0.25;

export interface OptionLimits {
  /** At most this many events, whatever the seed decides. */
  readonly eventsMax?: number;
  readonly members?: number;
  /** The same options, but without faults. */
  readonly noFaults?: boolean;
}

/** Each part has a random source of its own, so that a new option in one part does not change the others. */
export function optionsFor(seed: number, limits: OptionLimits = {}): SimulationOptions {
  const random = new Random(seed);
  const hasFaults = limits.noFaults !== true;
  const drawn = drawCluster(random.fork());
  const members = limits.members ?? drawn.members;
  const drawnTargeted = drawTargetedFaults(random.fork());
  const targeted = hasFaults ? drawnTargeted : noTargetedFaults;
  const settings = settingsFor(targeted.scenarios, drawSettings(random.fork()));
  const timeoutMs = electionMs(settings);
  const events = Math.round(drawn.events * (members === 1 ? soleMemberShare : 1));
  return {
    seed,
    members,
    eventsMax: Math.min(events, limits.eventsMax ?? events),
    settings,
    wal: drawWalLimits(random.fork()),
    network: drawNetwork(random.fork(), timeoutMs),
    disk: drawDisk(random.fork(), timeoutMs),
    tearsWrites: drawn.tearsWrites,
    clockDrift: drawn.clockDrift,
    ...drawClients(random.fork(), timeoutMs),
    faultEveryMs: timeoutMs * drawn.faultEveryTimeouts,
    faults: hasFaults ? faultsFor(targeted.scenarios, drawFaults(random.fork())) : noFaults,
    targeted,
    settlesUnder: hasFaults ? drawLastPartition(random.fork()) : null,
    upgradedWithinStarts: random.fork().pick([1, 1, 2, 4]),
  };
}

function drawCluster(random: Random) {
  return {
    members: random.weighted([
      [1, 1],
      [1, 2],
      [8, 3],
      [2, 4],
      [8, 5],
      [1, 7],
    ] as const),
    events: 20_000 * random.between(0.75, 2),
    tearsWrites: random.chance(0.7),
    clockDrift: random.pick([0, 0, 0.0005, 0.05, 0.2]),
    faultEveryTimeouts: random.pick([1, 2, 5, 10]),
  };
}

function drawClients(random: Random, timeoutMs: number) {
  return {
    clients: random.integer(2, 6),
    watchers: random.integer(0, 2),
    thinkMs: timeoutMs * random.pick([0.05, 0.2, 0.5]),
    callTimeoutMs: timeoutMs * random.pick([1, 3, 10]),
    services: random.integer(1, 3),
    keysPerService: random.integer(1, 4),
    keyedShare: random.pick([0, 0.3, 0.7, 1]),
    hasLabels: random.chance(0.5),
  };
}

function drawSettings(random: Random): ReplicaSettings {
  const tickMs = random.pick([5, 10, 20]);
  const heartbeatTicks = random.pick([1, 1, 2]);
  const electionTicks = heartbeatTicks * random.pick([3, 4, 6, 10]) + 1;
  const appendBytesMax = random.pick([1, 200, 2000, 1024 * 1024]);
  const timeoutMs = electionTicks * tickMs;
  return {
    ...defaultReplicaSettings,
    raft: {
      ...defaultRaftConfig,
      tickMs,
      heartbeatTicks,
      electionTicks,
      appendBytesMax,
      inflightMessagesMax: random.pick([1, 2, 4, 16]),
      inflightBytesMax: Math.max(appendBytesMax, random.pick([1000, 4 * 1024 * 1024])),
      uncommittedBytesMax: random.pick([1000, 10_000, 64 * 1024 * 1024]),
      applyEntriesMax: random.pick([1, 3, 1024]),
      applyBytesMax: appendBytesMax,
      pendingReadsMax: random.pick([1, 3, 10_000]),
      promotionLagMax: random.pick([0, 5, 64]),
      electionGraceMs: random.pick([0, 500, 2000]),
      electionGraceIntervalMs: random.pick([3000, 60_000]),
    },
    renewalWindowMs: random.pick([1, 5, 20]),
    renewalsPerCommandMax: random.pick([1, 3, 10_000]),
    flushIntervalMs: random.pick([1, 3]) * tickMs,
    snapshotSyncIntervalMs: timeoutMs * random.pick([0.5, 2, 10, 100]),
    retainEntries: random.pick([0, 3, 30, 10_000]),
    entryCommandsMax: random.pick([1, 3, 1000]),
    pendingWritesMax: random.pick([5, 20_000]),
    forwardsInflightMax: random.pick([1, 8]),
    ordinaryInFlightMax: random.pick([1, 5, 128]),
    retryDelayMs: tickMs,
    startReadWaitMs: timeoutMs * 3,
    transferWaitMs: timeoutMs * 2,
    announceTimeoutMs: timeoutMs * 3,
    announceRetryMs: timeoutMs,
    snapshotIdleMs: timeoutMs * 5,
    diskFullRetryMs: timeoutMs,
    diskStallMs: timeoutMs * 3,
    loadStepsPerTurn: random.pick([1, 5, 2_000]),
  };
}

/** Some scenarios only work with certain settings. */
function settingsFor(scenarios: readonly ScenarioName[], drawn: ReplicaSettings): ReplicaSettings {
  const settings = { ...drawn };
  if (scenarios.includes("lateSnapshot")) settings.retainEntries = Math.min(drawn.retainEntries, retainedMax);
  // Members must measure their own fitness as often as everything else happens in these runs.
  if (scenarios.includes("slowEventLoop") || scenarios.includes("hungDisk"))
    settings.reportIntervalMs = electionMs(drawn);
  if (scenarios.includes("slowEventLoop")) settings.leaderLagMs = drawn.raft.tickMs / 4;
  return settings;
}

function drawWalLimits(random: Random): WalLimits {
  return {
    segmentBytesMax: random.pick([300, 2000, 20_000, 64 * 1024 * 1024]),
    groupBytesMax: random.pick([1, 500, 16 * 1024 * 1024]),
    watermarkLagMs: random.pick([20, 200, 1000]),
    watermarkLagEntries: random.pick([1, 10, 1024]),
  };
}

function drawNetwork(random: Random, timeoutMs: number): NetworkOptions {
  const latencyMs = timeoutMs * random.pick([0.005, 0.01, 0.05]);
  return {
    latencyMs,
    jitterMs: latencyMs * random.pick([0.1, 1, 3]),
    lossChance: random.pick([0, 0, 0, 0.01, 0.1]),
    duplicateChance: random.pick([0, 0, 0.02, 0.2]),
    reorders: random.chance(0.6),
    encodes: random.chance(0.1),
    stragglerChance: random.pick([0, 0, 0, 0, 0.003, 0.03]),
    stragglerMs: 4 * timeoutMs,
  };
}

function drawDisk(random: Random, timeoutMs: number): DiskTiming {
  const syncMs = timeoutMs * random.pick([0.001, 0.01, 0.05]);
  return { writeMs: syncMs * 0.1, syncMs };
}

const noTargetedFaults: TargetedFaultOptions = {
  splitAtChange: 0,
  slowInstall: 0,
  slowBuild: 0,
  awayAtReplacement: 0,
  strandsCandidate: false,
  scenarios: [],
};

/** Each is left out of at least half of the runs. */
function drawTargetedFaults(random: Random): TargetedFaultOptions {
  return {
    splitAtChange: random.pick([0, 0, 0.4]),
    slowInstall: random.pick([0, 1]),
    slowBuild: random.pick([0, 1]),
    awayAtReplacement: random.pick([0, 1]),
    strandsCandidate: random.chance(0.25),
    scenarios: scenarioNames.filter(() => random.chance(0.25)),
  };
}

function drawLastPartition(random: Random): PartitionShape | null {
  return random.chance(0.5) ? random.pick(["ring", "bridge", "oneWay", "deaf"] as const) : null;
}

const noFaults: FaultWeights = {
  partition: 0,
  splitLeader: 0,
  heal: 0,
  resetConnections: 0,
  badNetwork: 0,
  crash: 0,
  stop: 0,
  powerLoss: 0,
  crashAll: 0,
  pause: 0,
  clockJump: 0,
  slowDisk: 0,
  hangDisk: 0,
  fullDisk: 0,
  failDisk: 0,
  rotLog: 0,
  rotSnapshot: 0,
  wipe: 0,
  transfer: 0,
  membership: 0,
  compact: 0,
  readdress: 0,
};

/**
 * Each kind is left out of about half of the runs. There are two exceptions: isolating the leader makes logs
 * differ the most, and without healing a partition would last for the whole run.
 */
function drawFaults(random: Random): FaultWeights {
  const kinds = Object.keys(noFaults) as FaultKind[];
  const drawn = Object.fromEntries(
    kinds.map((kind) => [kind, random.chance(0.5) ? random.pick([1, 2, 5]) : 0]),
  ) as Record<FaultKind, number>;
  return { ...drawn, splitLeader: random.pick([0, 5, 15]), heal: 4 };
}

/** A member with a slow disk cannot take over from a leader whose disk hangs. */
function faultsFor(scenarios: readonly ScenarioName[], drawn: FaultWeights): FaultWeights {
  return scenarios.includes("hungDisk") ? { ...drawn, slowDisk: 0, hangDisk: 0, fullDisk: 0 } : drawn;
}
