/**
 * Decides what a member starts with, and whether it has lost something, from everything that was read. This is a pure
 * function: reading is done before, and repairing after.
 *
 * A crash can leave one thing behind: an incomplete last group, later than the watermark. It was never acknowledged.
 * Everything else that is missing was durable once, so it may have been acknowledged. Then the member is recovering:
 * it does not vote until the cluster has given back what it lost.
 */

import type { Entry, HardState, Index, LogBase } from "../raft/types.ts";
import type { WatermarkReading } from "./watermark.ts";
import { emptyBase } from "./log-base.ts";
import { type LogShape, nameOf, termAt } from "./wal/log-shape.ts";
import type { WalScan } from "./wal/scan.ts";

/** The facts about the state snapshot that matter here. */
export interface FoundSnapshot {
  readonly base: LogBase;
  /**
   * Received from another member and not written since. It may be ahead of the log, if a crash came before
   * the log's reset.
   */
  readonly isReceived: boolean;
}

export interface Findings {
  readonly scan: WalScan;
  readonly watermark: WatermarkReading;
  readonly snapshot: FoundSnapshot | null;
  /** A crash came while this member joined its cluster: there may be a log and no watermark. */
  readonly isJoining: boolean;
}

export interface Recovery {
  readonly hardState: HardState;
  readonly base: LogBase;
  /** From the base on, without a gap. */
  readonly entries: readonly Entry[];
  /** Whether the snapshot fits this log. Otherwise it is discarded. */
  readonly usesSnapshot: boolean;
  /** Sentences about damaged or missing data. */
  readonly damage: readonly string[];
  /** Why the member is recovering, since this start or an earlier one; null when it is not. */
  readonly recovering: string | null;
  /**
   * `keep`: the log on disk is right, apart from an incomplete last group. `reset`: it has to begin after the
   * snapshot. `rewrite`: it is replaced.
   */
  readonly log: "keep" | "reset" | "rewrite";
}

export function decideRecovery(findings: Findings): Recovery {
  const logDamage = damageOfLog(findings);
  const watermarkDamage = damageOfWatermark(findings);
  const fit = fitSnapshot(findings);
  const damage = [...logDamage, ...watermarkDamage, ...(fit.damage === null ? [] : [fit.damage])];
  const earlier = findings.watermark.watermark?.damage ?? null;
  const mustRewrite = logDamage.length > 0 || fit.damage !== null;
  return {
    hardState: newestHardState(findings, fit.base, fit.entries),
    base: fit.base,
    entries: fit.entries,
    usesSnapshot: fit.usesSnapshot,
    damage,
    recovering: damage.length > 0 ? damage.join("; ") : earlier,
    log: mustRewrite ? "rewrite" : fit.isAhead ? "reset" : "keep",
  };
}

function damageOfLog({ scan, watermark: { watermark } }: Findings): readonly string[] {
  const damage = [...scan.damage];
  if (scan.shape === null && damage.length === 0) damage.push("the log is missing");
  if (watermark === null) return damage;
  if (scan.shape !== null && watermark.group > scan.lastGroup) {
    damage.push(
      `the log ends at ${nameOf(scan.shape.end)} with group ${scan.lastGroup}, but was durable up to ${nameOf(watermark.end)} with group ${watermark.group}`,
    );
  } else if (scan.chainAtGroup !== null && scan.chainAtGroup !== watermark.chain) {
    damage.push(`group ${watermark.group} of the log differs from the one that was durable`);
  }
  return damage;
}

function damageOfWatermark({
  scan,
  watermark: { watermark, exists },
  isJoining,
}: Findings): readonly string[] {
  if (watermark === null)
    return isJoining ? [] : [exists ? "the watermark cannot be read" : "the watermark is missing"];
  if (watermark.generation >= scan.watermarkGeneration) return [];
  return [
    `the newest readable watermark is number ${watermark.generation}, but number ${scan.watermarkGeneration} was durable`,
  ];
}

interface Fit {
  readonly base: LogBase;
  readonly entries: readonly Entry[];
  readonly usesSnapshot: boolean;
  /** The log ends before the snapshot, because the snapshot was received. */
  readonly isAhead: boolean;
  readonly damage: string | null;
}

/**
 * Fits log and snapshot together: the snapshot must stand for a position of the log, and the log must
 * continue from there.
 */
function fitSnapshot(findings: Findings): Fit {
  const { snapshot, scan } = findings;
  const { shape } = scan;
  if (shape === null) return onlySnapshot(snapshot, null);
  const from = scan.entries[0]?.index ?? shape.end.index + 1;
  const isWhole = from <= shape.base.last.index + 1;
  if (isWhole) return fitWhole(findings, shape);

  const gap = `entries ${shape.base.last.index + 1} to ${from - 1} of the log are missing`;
  if (snapshot === null || !isBridged(snapshot, shape, from)) return onlySnapshot(snapshot, gap);
  return {
    base: snapshot.base,
    entries: after(scan.entries, snapshot.base),
    usesSnapshot: true,
    isAhead: false,
    damage: gap,
  };
}

/**
 * Whether the entries from `from` on continue the snapshot. The log must be known to have the snapshot's last
 * entry: the readable part of a damaged log may end in entries that were never committed, and the snapshot
 * may contain the ones that replaced them.
 */
function isBridged({ base: { last } }: FoundSnapshot, shape: LogShape, from: Index): boolean {
  return last.index >= from - 1 && termAt(shape, last.index) === last.term;
}

function fitWhole({ snapshot, scan }: Findings, shape: LogShape): Fit {
  const { base } = shape;
  const entries = after(scan.entries, base);
  if (snapshot === null || snapshot.base.last.index < base.last.index) {
    // The log has all entries, so the state can be rebuilt from the beginning.
    if (base.last.index === 0) return { base, entries, usesSnapshot: false, isAhead: false, damage: null };
    const where = snapshot === null ? "missing" : `at ${nameOf(snapshot.base.last)}`;
    const why = `the state snapshot is ${where}, but the log begins after ${nameOf(base.last)}`;
    return onlySnapshot(null, why);
  }
  const { last } = snapshot.base;
  if (last.index > shape.end.index) {
    if (snapshot.isReceived)
      return { base: snapshot.base, entries: [], usesSnapshot: true, isAhead: true, damage: null };
    return onlySnapshot(
      snapshot,
      `the log ends at ${nameOf(shape.end)}, before the state snapshot at ${nameOf(last)}`,
    );
  }
  const term = termAt(shape, last.index);
  if (term !== null && term !== last.term) {
    // A received snapshot replaces a log that differs from it.
    if (snapshot.isReceived)
      return { base: snapshot.base, entries: [], usesSnapshot: true, isAhead: true, damage: null };
    return onlySnapshot(
      snapshot,
      `the state snapshot is at ${nameOf(last)}, but the log has term ${term} there`,
    );
  }
  return { base, entries, usesSnapshot: true, isAhead: false, damage: null };
}

/** For a log that cannot be used. */
function onlySnapshot(snapshot: FoundSnapshot | null, damage: string | null): Fit {
  return {
    base: snapshot?.base ?? emptyBase,
    entries: [],
    usesSnapshot: snapshot !== null,
    isAhead: false,
    damage,
  };
}

function after(entries: readonly Entry[], base: LogBase): readonly Entry[] {
  const first = entries[0]?.index ?? 0;
  return entries.slice(Math.max(0, base.last.index + 1 - first));
}

/**
 * The later one of log and watermark. Its term is at least that of the last entry, or the log could not
 * continue.
 */
function newestHardState({ scan, watermark }: Findings, base: LogBase, entries: readonly Entry[]): HardState {
  const candidates = [scan.shape?.hardState, watermark.watermark?.hardState].filter(
    (state) => state !== undefined,
  );
  const term = entries.at(-1)?.term ?? base.last.term;
  return candidates.reduce((newest, state) => (isLater(state, newest) ? state : newest), {
    term,
    vote: null,
  });
}

/** Whether `a` is newer than `b`: it has a later term, or a vote where `b` has none. */
export function isLater(a: HardState, b: HardState): boolean {
  return a.term > b.term || (a.term === b.term && a.vote !== null && b.vote === null);
}
