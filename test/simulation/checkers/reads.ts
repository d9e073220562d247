/**
 * Reads are fresh enough.
 *
 * - A linearizable read sees everything that was committed before it began, at any member, even at one that
 *   was paused and still believes that it leads.
 * - A read with `minRevision` sees that revision.
 * - A read with `maxStaleMs` sees everything that was committed that long ago.
 */

import { stalenessUnknownMs } from "../../../src/cluster/raft/staleness.ts";
import type { Index } from "../../../src/cluster/raft/types.ts";
import type { ReadOptions } from "../../../src/cluster/replica/registry-member.ts";
import type { Violate } from "../violation.ts";
import type { SimMember } from "../world/member.ts";
import type { CommittedLog } from "./committed-log.ts";
import type { ReadIndexBroadcasts } from "./read-index.ts";

export interface PendingRead {
  readonly index: Index;
  readonly askedAtMs: number;
  readonly options: ReadOptions;
}

export class FreshReads {
  readonly #violate: Violate;
  readonly #committed: CommittedLog;
  readonly #broadcasts: ReadIndexBroadcasts;
  /** Milliseconds of the slowest clock in one millisecond of virtual time. */
  readonly #slowestRate: number;
  /** The highest age of a heartbeat when it arrives. A member cannot know this age. */
  readonly #delayMaxMs: () => number;

  constructor(options: {
    readonly violate: Violate;
    readonly committed: CommittedLog;
    readonly broadcasts: ReadIndexBroadcasts;
    readonly slowestRate: number;
    readonly delayMaxMs: () => number;
  }) {
    this.#violate = options.violate;
    this.#committed = options.committed;
    this.#broadcasts = options.broadcasts;
    this.#slowestRate = options.slowestRate;
    this.#delayMaxMs = options.delayMaxMs;
  }

  asked(options: ReadOptions, nowMs: number): PendingRead {
    return { index: this.#committed.lastIndex, askedAtMs: nowMs, options };
  }

  /** The member allows the read now. */
  allowed(member: SimMember, floor: PendingRead, nowMs: number): void {
    const { replica, appliedIndex } = member;
    if (replica === null) return;
    const { consistency, minRevision, maxStaleMs } = floor.options;
    if (consistency === "linearizable" && appliedIndex < floor.index)
      this.#violate(
        "linearizable read",
        `${member.id} had applied ${appliedIndex}, but ${floor.index} was committed before the read began`,
      );
    if (consistency === "linearizable") this.#broadcasts.check(member, floor.askedAtMs, nowMs);
    if (minRevision !== null && replica.registry.revision < minRevision)
      this.#violate(
        "minRevision",
        `${member.id} allowed the read at revision ${replica.registry.revision}, but minRevision was ${minRevision}`,
      );
    const staleMs = replica.staleMs();
    if (maxStaleMs !== null && staleMs > maxStaleMs)
      this.#violate(
        "maxStaleMs",
        `${member.id} allowed the read although it was ${staleMs} ms stale, but maxStaleMs was ${maxStaleMs}`,
      );
    if (staleMs === stalenessUnknownMs) return;
    const sinceMs = nowMs - staleMs / this.#slowestRate - this.#delayMaxMs() - 1;
    const index = this.#committed.indexAt(sinceMs);
    if (appliedIndex < index)
      this.#violate(
        "staleness",
        `${member.id} had applied ${appliedIndex} and claimed to be ${staleMs} ms stale, but ${index} was committed earlier than that`,
      );
  }
}
