/**
 * Watches the memory of all voters, and the room for keys. Every member holds the whole state, so the registry must
 * stop growing before the smallest voter runs out of memory.
 *
 * A report says how much memory its member used with a state of which size. So each member can tell from its own state
 * how full the others are now, and a fast writer cannot fill a member between two reports.
 */

import type { ReadinessCheck } from "../../../api/types.ts";
import {
  keyspaceChecks,
  keyspaceLevel,
  levelOf,
  memoryCheck,
  type KeyspaceUse,
  type Level,
  type MemoryOfMember,
} from "../../../api/diagnosis/capacity.ts";
import type { NodeId } from "../../raft/types.ts";
import type { Applier } from "../driver/applier.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { MemoryReport } from "../ports.ts";
import type { ReplicaOptions } from "../settings.ts";
import type { SnapshotInstallation } from "../snapshots/snapshot-installation.ts";

/**
 * How long a report counts, milliseconds. A voter that restarts must find a state that it can load, and a voter that
 * stays away must not stop growth for ever.
 */
const reportValidMs = 300_000;

/** The memory is measured whenever the state has changed its size, and otherwise this often. Milliseconds. */
const measureEveryMs = 1_000;

/** From this share of the limit on, even the little that a restarting process adds is refused. */
const exhaustedFrom = 1.1;

export interface MemoryShortage extends MemoryOfMember {
  readonly isExhausted: boolean;
}

interface Known {
  readonly report: MemoryReport;
  readonly atMs: number;
  level: Level;
}

export class Capacity {
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  readonly #applier: Applier;
  readonly #installation: SnapshotInstallation;
  readonly #members = new Map<NodeId, Known>();
  readonly #reportedLevels: Record<"memory" | "keys", Level> = { memory: "ok", keys: "ok" };

  constructor(
    options: ReplicaOptions,
    driver: RaftDriver,
    applier: Applier,
    installation: SnapshotInstallation,
  ) {
    this.#options = options;
    this.#driver = driver;
    this.#applier = applier;
    this.#installation = installation;
  }

  /** Once a tick. */
  measure(): void {
    const { self, ports } = this.#options;
    const nowMs = ports.clock.monotonicMs();
    const { heapBytes: stateBytes } = this.#applier.registry;
    const last = this.#members.get(self.id);
    if (last?.report.stateBytes === stateBytes && nowMs - last.atMs < measureEveryMs) return;
    // A replay and an installation need memory for a moment. The limit leaves room for that.
    if (ports.memory !== undefined && !this.#driver.isReplaying && !this.#installation.isInProgress)
      this.received(self.id, { ...ports.memory.measure(stateBytes), stateBytes });
    for (const [id, { atMs }] of this.#members) if (nowMs - atMs > reportValidMs) this.#members.delete(id);
    this.#reportLevel("memory", this.own?.level ?? "ok");
    this.#reportLevel("keys", keyspaceLevel(this.keyspace));
  }

  received(from: NodeId, report: MemoryReport): void {
    const level = this.#members.get(from)?.level ?? "ok";
    this.#members.set(from, { report, level, atMs: this.#options.ports.clock.monotonicMs() });
  }

  /** For the other members. Undefined while it is unknown. */
  get report(): MemoryReport | undefined {
    return this.#members.get(this.#options.self.id)?.report;
  }

  /** The memory of this member; null while it is unknown. */
  get own(): MemoryOfMember | null {
    const { id } = this.#options.self;
    const known = this.#members.get(id);
    return known === undefined ? null : this.#estimate(id, known);
  }

  /** The fullest voter that keeps the registry from growing; null when it may grow. A learner is left behind instead. */
  get shortage(): MemoryShortage | null {
    let worst: MemoryOfMember | null = null;
    for (const [id, known] of this.#members) {
      const memory = this.#estimate(id, known);
      if (memory.level !== "full" || !this.#driver.core.membership.voters.includes(id)) continue;
      if (worst === null || shareOf(memory) > shareOf(worst)) worst = memory;
    }
    return worst && { ...worst, isExhausted: shareOf(worst) >= exhaustedFrom };
  }

  get keyspace(): KeyspaceUse {
    return this.#applier.registry.keyspaceUse;
  }

  /** Only those that have something to report. */
  checks(): readonly ReadinessCheck[] {
    const { shortage, own } = this;
    const checks = shortage === null ? [] : [memoryCheck(shortage)];
    if (own !== null && own.level !== "ok" && own.member !== shortage?.member)
      checks.push(memoryCheck({ ...own, level: "low" }));
    return [...checks, ...keyspaceChecks(this.keyspace)];
  }

  #estimate(member: NodeId, known: Known): MemoryOfMember {
    const { kind, limitBytes, stateBytes } = known.report;
    const usedBytes = known.report.usedBytes + this.#applier.registry.heapBytes - stateBytes;
    known.level = levelOf(usedBytes / limitBytes, known.level);
    return { member, level: known.level, kind, usedBytes, limitBytes };
  }

  #reportLevel(what: "memory" | "keys", level: Level): void {
    if (level === this.#reportedLevels[what]) return;
    this.#reportedLevels[what] = level;
    this.#options.observer.capacityChanged(what, level);
  }
}

function shareOf({ usedBytes, limitBytes }: MemoryOfMember): number {
  return usedBytes / limitBytes;
}
