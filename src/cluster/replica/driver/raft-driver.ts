/**
 * Drives the Raft core: collects inputs, and steps them together in one turn.
 *
 * A turn runs in a later pass of the event loop than its cause. So inputs that arrive together become one group of
 * log entries, one disk write and one message to each peer. Nothing else calls the core's `step`.
 */

import type { Input } from "../../raft/io.ts";
import { RaftCore } from "../../raft/raft-core.ts";
import { stalenessUnknownMs } from "../../raft/staleness.ts";
import type { BootState } from "../../raft/types.ts";
import type { StorageFailure } from "../ports.ts";
import type { ReplicaOptions } from "../settings.ts";

/** An input without its time: the driver reads the clock once a turn. */
export type TimelessInput = Input extends infer Each
  ? Each extends Input
    ? Omit<Each, "nowMs">
    : never
  : never;

export class RaftDriver {
  readonly core: RaftCore;
  readonly #options: ReplicaOptions;
  readonly #turn: () => void;
  /** Unlike that of any earlier process, so that late responses to that one are not taken for ours. */
  readonly #processId: string;
  #idCount = 0;
  #inputs: TimelessInput[] = [];
  #tasks: (() => void)[] = [];
  #isTurnScheduled = false;
  #isStopped = false;
  #nowMs: number;
  #previousTurnMs: number;
  #storageFailure: StorageFailure | null = null;

  /** `turn` runs one turn of the replica. It has to call `beginTurn` and `stepInputs`. */
  constructor(options: ReplicaOptions, boot: BootState, turn: () => void) {
    const { self, ports, settings } = options;
    this.#options = options;
    this.#turn = turn;
    this.#processId = `${self.id}-${Math.floor(ports.random() * Number.MAX_SAFE_INTEGER).toString(36)}`;
    this.#nowMs = ports.clock.monotonicMs();
    this.#previousTurnMs = this.#nowMs;
    const { id, incarnation } = self;
    this.core = new RaftCore({ id, incarnation, config: settings.raft, boot, random: ports.random });
  }

  // ------------------------------------------------------------------ what Raft knows

  get isLeader(): boolean {
    return this.core.leader === this.#options.self.id;
  }

  /** How old this member's state may be at most, milliseconds; `stalenessUnknownMs` while unknown. */
  get staleMs(): number {
    return Math.round(this.core.staleness(this.#options.ports.clock.monotonicMs()));
  }

  /** Since its start, this member has not yet applied everything that a leader knew to be committed. */
  get isReplaying(): boolean {
    return this.staleMs === stalenessUnknownMs;
  }

  /** The monotonic time of this turn, or of the last one. */
  get nowMs(): number {
    return this.#nowMs;
  }

  /**
   * This turn, or the last one, has seen all events before this time. Later ones may still be unread, so a turn that
   * runs late is not blamed on the disk or on a peer.
   */
  get unreadSinceMs(): number {
    return this.#previousTurnMs;
  }

  /** An id that no other process of the cluster uses. */
  uniqueId(): string {
    this.#idCount += 1;
    return `${this.#processId}-${this.#idCount}`;
  }

  // ------------------------------------------------------------------ inputs

  /** Takes an input in the next turn. */
  enqueue(input: TimelessInput): void {
    // `[input]` allocates one slot, `push` onto an empty array seventeen; there is usually one input.
    if (this.#inputs.length === 0) this.#inputs = [input];
    else this.#inputs.push(input);
    this.wake();
  }

  /** Runs a task at the start of the next turn, where it may call `step`. */
  inTurn(task: () => void): void {
    this.#tasks.push(task);
    this.wake();
  }

  /** Asks for a turn without an input, for parts that have work to do in it. */
  wake(): void {
    if (this.#isTurnScheduled || this.#isStopped) return;
    this.#isTurnScheduled = true;
    this.#options.ports.scheduler.soon(this.#turn);
  }

  /** Steps one input at once. Only from within a turn. */
  step(input: TimelessInput): void {
    const nowMs = this.#nowMs;
    // Nearly all inputs are of these kinds, and building an object of a known shape is much cheaper than
    // copying any object.
    if (input.kind === "message") {
      const { message } = input;
      this.core.step({ kind: "message", nowMs, unreadSinceMs: this.#previousTurnMs, message });
    } else if (input.kind === "tick") {
      const { leasesExist } = input;
      this.core.step({ kind: "tick", nowMs, leasesExist });
    } else if (input.kind === "stored") this.core.step({ kind: "stored", nowMs, seq: input.seq });
    else if (input.kind === "applied") this.core.step(input);
    else this.core.step({ ...input, nowMs } as Input);
  }

  /** Returns false after `stop`: then there is no turn. */
  beginTurn(): boolean {
    this.#isTurnScheduled = false;
    if (this.#isStopped) return false;
    this.#previousTurnMs = this.#nowMs;
    this.#nowMs = this.#options.ports.clock.monotonicMs();
    const tasks = this.#tasks;
    this.#tasks = [];
    for (const task of tasks) task();
    return true;
  }

  /** Steps everything that has arrived since the last turn. */
  stepInputs(): void {
    const inputs = this.#inputs;
    this.#inputs = [];
    for (const input of inputs) this.step(input);
  }

  // ------------------------------------------------------------------ the end

  /** Why this member no longer votes, acknowledges or leads; null while it does. */
  get storageFailure(): StorageFailure | null {
    return this.#storageFailure;
  }

  /**
   * A part of the data folder could not be written or read. A full disk ends nothing, because the write is
   * tried again. Any other failure means that the disk can no longer be trusted.
   */
  storageFailed(part: "log" | "snapshot", failure: StorageFailure): void {
    this.#options.observer.storageFailed(part, failure);
    if (failure.kind !== "failed") return;
    this.#storageFailure ??= failure;
    this.enqueue({ kind: "storageFailed" });
  }

  /** An invariant broke. This member ends, because one that guesses would differ from the others. */
  fail(error: unknown): void {
    this.stop();
    this.#options.observer.fatal(error);
  }

  stop(): void {
    this.#isStopped = true;
    this.#inputs = [];
  }
}
