/**
 * Writes that wait until they can be sent to the leader, in two queues: priority and ordinary. Bounded in
 * count and bytes.
 *
 * Only some ordinary writes are under way at a time. The others wait here, where priority writes pass them.
 * Under way they could not be passed, because the log keeps its order.
 */

import type { RollcallError } from "../../../base/lib/errors.ts";
import type { InBag } from "../../../base/lib/bag.ts";
import { assert } from "../../../base/lib/assert.ts";
import type { CommandResult, Envelope } from "../../../state/machine/commands.ts";
import { commandCount, hasPriority } from "../../../state/machine/command-facts.ts";

/** An error's `outcome` says whether the write may still take effect. */
export type WriteResponse =
  | { readonly kind: "result"; readonly result: CommandResult }
  | { readonly kind: "error"; readonly error: RollcallError };

export interface PendingWrite extends InBag {
  readonly envelope: Envelope;
  /** In a log entry. */
  readonly bytes: number;
  /** On the monotonic clock, as is `startedMs`. */
  readonly deadlineMs: number;
  readonly startedMs: number;
  /**
   * Whether a client waits for it. It gets its response when this member has applied the change, so that the client
   * reads its own writes here.
   */
  readonly isClientWrite: boolean;
  readonly isAbandoned?: (() => boolean) | undefined;
  /** An earlier attempt may have taken effect, so no response may say that it was not applied. */
  mayBeApplied: boolean;
  /** Called exactly once. */
  readonly respond: (response: WriteResponse) => void;
}

export interface WriteQueueLimits {
  readonly pendingWritesMax: number;
  readonly pendingBytesMax: number;
  readonly entryCommandsMax: number;
  readonly entryBytesMax: number;
  readonly ordinaryInFlightMax: number;
}

/** In a log entry. */
interface SpaceLeft {
  commands: number;
  bytes: number;
  readonly entryCommandsMax: number;
}

/** The share of the queue that ordinary writes may fill. The rest is for priority writes. */
const ordinaryShare = 0.9;

/** A client may send a write and close its connection at once, as a process that exits does. It has not given up. */
const givenUpAfterMs = 100;

export class WriteQueue {
  readonly #limits: WriteQueueLimits;
  #priority: PendingWrite[] = [];
  #ordinary: PendingWrite[] = [];
  #openWrites = 0;
  #openOrdinary = 0;
  #openBytes = 0;

  constructor(limits: WriteQueueLimits) {
    this.#limits = limits;
  }

  /** Writes that were added and not released yet: waiting here, or already sent. */
  get openWrites(): number {
    return this.#openWrites;
  }

  /** Writes that wait here. */
  get length(): number {
    return this.#priority.length + this.#ordinary.length;
  }

  /** When the ordinary write that goes next was submitted; null when none waits. */
  get oldestOrdinaryMs(): number | null {
    return this.#ordinary[0]?.startedMs ?? null;
  }

  /** Adds a write unless too many are open. Returns whether it was added. */
  add(write: PendingWrite): boolean {
    const { command } = write.envelope;
    const share = hasPriority(command) ? 1 : ordinaryShare;
    const { pendingWritesMax, pendingBytesMax } = this.#limits;
    if (this.#openWrites >= pendingWritesMax * share || this.#openBytes >= pendingBytesMax * share)
      return false;
    this.#openWrites += 1;
    this.#openBytes += write.bytes;
    if (hasPriority(command)) this.#priority.push(write);
    else {
      this.#openOrdinary += 1;
      this.#ordinary.push(write);
    }
    return true;
  }

  /** To be called once for each added write, when it has its response. */
  release({ envelope, bytes }: PendingWrite): void {
    assert(this.#openWrites > 0, "a write is released once");
    this.#openWrites -= 1;
    this.#openBytes -= bytes;
    if (!hasPriority(envelope.command)) this.#openOrdinary -= 1;
  }

  /** Puts writes that were sent without effect back to their places. Batches return in any order. */
  putBack(writes: readonly PendingWrite[]): void {
    const { priority, ordinary } = byPriority(writes);
    this.#priority = [...priority, ...this.#priority].sort(byAge);
    this.#ordinary = [...ordinary, ...this.#ordinary].sort(byAge);
  }

  /** The next writes that fit into one log entry, oldest first; empty when none may go now. */
  takeBatch(): PendingWrite[] {
    const batch: PendingWrite[] = [];
    const left = this.#emptyEntry();
    this.#priority = fill(batch, left, this.#priority, Infinity);
    const ordinaryInFlight = this.#openOrdinary - this.#ordinary.length;
    this.#ordinary = fill(batch, left, this.#ordinary, this.#limits.ordinaryInFlightMax - ordinaryInFlight);
    return batch.sort(byAge);
  }

  /** The same with plain renewals only. */
  takeRenewals(): PendingWrite[] {
    const batch: PendingWrite[] = [];
    fill(batch, this.#emptyEntry(), this.#priority.filter(isPlainRenewal), Infinity);
    this.#priority = this.#priority.filter((write) => !batch.includes(write));
    return batch;
  }

  #emptyEntry(): SpaceLeft {
    const { entryCommandsMax, entryBytesMax } = this.#limits;
    return { commands: entryCommandsMax, bytes: entryBytesMax, entryCommandsMax };
  }

  /** Writes whose time is over, or whose client has given up. */
  takeExpired(nowMs: number): readonly PendingWrite[] {
    const isExpired = (write: PendingWrite): boolean => write.deadlineMs <= nowMs || isGivenUp(write, nowMs);
    // This is asked in every turn, and usually nothing has expired.
    if (!this.#priority.some(isExpired) && !this.#ordinary.some(isExpired)) return [];
    const expired = [...this.#priority, ...this.#ordinary].filter(isExpired);
    this.#priority = this.#priority.filter((write) => !isExpired(write));
    this.#ordinary = this.#ordinary.filter((write) => !isExpired(write));
    return expired;
  }

  takeAll(): readonly PendingWrite[] {
    const writes = [...this.#priority, ...this.#ordinary];
    this.#priority = [];
    this.#ordinary = [];
    return writes;
  }
}

/** Such a write only extends leases, so it can be repeated, and can pass other writes. */
export function isPlainRenewal({ envelope: { command } }: PendingWrite): boolean {
  return command.kind === "renew" || (command.kind === "renewOne" && command.status === null);
}

/** Its client may have written at another member since. But a sign of life still counts, and so does the end of a session. */
function isGivenUp(write: PendingWrite, nowMs: number): boolean {
  if (nowMs - write.startedMs < givenUpAfterMs || write.isAbandoned?.() !== true) return false;
  return !isPlainRenewal(write) && !["renewLease", "revokeLease"].includes(write.envelope.command.kind);
}

function byAge(one: PendingWrite, other: PendingWrite): number {
  return one.startedMs - other.startedMs;
}

/** Each part in the order of the whole. */
export function byPriority(writes: readonly PendingWrite[]): {
  readonly priority: readonly PendingWrite[];
  readonly ordinary: readonly PendingWrite[];
} {
  return {
    priority: writes.filter(({ envelope }) => hasPriority(envelope.command)),
    ordinary: writes.filter(({ envelope }) => !hasPriority(envelope.command)),
  };
}

/** Moves up to `writesMax` writes into the batch while they fit; one fits always. Returns the rest. */
function fill(
  batch: PendingWrite[],
  left: SpaceLeft,
  waiting: PendingWrite[],
  writesMax: number,
): PendingWrite[] {
  let taken = 0;
  for (const write of waiting) {
    if (taken >= writesMax) break;
    const count = commandCount(write.envelope.command, left.entryCommandsMax);
    if (batch.length > 0 && (count > left.commands || write.bytes > left.bytes)) break;
    batch.push(write);
    left.commands -= count;
    left.bytes -= write.bytes;
    taken += 1;
  }
  return waiting.slice(taken);
}
