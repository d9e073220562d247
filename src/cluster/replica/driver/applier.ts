/**
 * Applies committed entries to the registry, in order, and remembers the position in the log that the
 * registry then stands for.
 *
 * A command that fails by the rules of the registry has a result like any other. Everything else (bytes that
 * cannot be decoded, a command of a newer version) is thrown and ends this member: if it skipped or guessed,
 * its state would differ from the others'. Listeners are outside the state machine, so their errors end nothing.
 */

import { rollcall } from "../../../base/lib/own-command.ts";
import type { AppliedBatch } from "../../../state/machine/apply.ts";
import { assert } from "../../../base/lib/assert.ts";
import { idOf } from "../../raft/entry.ts";
import type { Entry, LogBase } from "../../raft/types.ts";
import { UnknownCommandError, decodeEntry } from "../../../state/machine/command-codec.ts";
import type { CommandResult, RegistryEvent } from "../../../state/machine/commands.ts";
import type { Machine } from "../../../state/machine/machine.ts";
import type { StateHashes } from "../leadership/state-hashes.ts";
import type { ReplicaOptions } from "../settings.ts";
import type { Proposals } from "../writes/proposals.ts";
import type { SentBatches } from "../writes/sent-batches.ts";
import type { RaftDriver } from "./raft-driver.ts";

/** After an installation, listeners get at most this many events. The registry has the others. */
const eventsAtOnceMax = 1_000;

/**
 * Gets the events of one entry, or none after a change that events do not describe: of a token, or by a snapshot. If it
 * throws or rejects, the error is reported, and it still gets later events.
 */
export type EventListener = (events: readonly RegistryEvent[]) => unknown;

export class Applier {
  /** Callers that wait until an entry is applied here. */
  readonly appliedIndex: AppliedWaiters;
  /** Callers that wait until a revision is reached here. */
  readonly revision: AppliedWaiters;
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  readonly #proposals: Proposals;
  readonly #sentBatches: SentBatches;
  readonly #stateHashes: StateHashes;
  readonly #listeners = new Set<EventListener>();
  #registry: Machine;
  #base: LogBase;
  #appliedAtMs: number;
  #appliedBytes = 0;

  /** `base`: the position that `registry` stands for. */
  constructor(
    options: ReplicaOptions,
    driver: RaftDriver,
    proposals: Proposals,
    sentBatches: SentBatches,
    stateHashes: StateHashes,
    registry: Machine,
    base: LogBase,
  ) {
    this.#options = options;
    this.#driver = driver;
    this.#proposals = proposals;
    this.#sentBatches = sentBatches;
    this.#stateHashes = stateHashes;
    this.#registry = registry;
    this.#base = base;
    this.#appliedAtMs = options.ports.clock.monotonicMs();
    this.appliedIndex = new AppliedWaiters(base.last.index);
    this.revision = new AppliedWaiters(registry.revision);
    stateHashes.loaded(base.last.index, registry);
  }

  get registry(): Machine {
    return this.#registry;
  }

  /** The position up to which entries are applied, as the base of a log. */
  get base(): LogBase {
    return this.#base;
  }

  /** When the last entry or snapshot was applied here, on the monotonic clock. */
  get appliedAtMs(): number {
    return this.#appliedAtMs;
  }

  /** The size of all commands that were applied since the start. */
  get appliedBytes(): number {
    return this.#appliedBytes;
  }

  /** `listener` is called once for each applied entry that changed something. Returns how to stop. */
  onEvents(listener: EventListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Applies a page of entries and reports that to Raft. Only from within a turn. */
  apply(entries: readonly Entry[]): void {
    for (const entry of entries) {
      assert(entry.index === this.#base.last.index + 1, "each entry follows the last applied one");
      const results = this.#applyOne(entry);
      this.#stateHashes.applied(entry, this.#base.clusterTime, this.#registry);
      this.#base = advance(this.#base, entry);
      this.#proposals.applied({ term: entry.term, index: entry.index }, results);
      this.#sentBatches.applied(entry, results);
    }
    this.#appliedAtMs = this.#driver.nowMs;
    const { index } = this.#base.last;
    // A long replay goes page by page, so that peers, clients and the snapshot get their turns in between.
    if (this.#driver.core.hasMoreToApply) this.#driver.enqueue({ kind: "applied", index });
    else this.#driver.step({ kind: "applied", index });
    this.#options.observer.applied(index);
    this.#notifyWaiters();
  }

  /** Continues from an installed snapshot. The outcome of proposals below it is then unknown. */
  replace(registry: Machine, base: LogBase): void {
    assert(base.last.index > this.#base.last.index, "a snapshot raises the applied index");
    const before = this.#registry.revision;
    this.#registry = registry;
    this.#base = base;
    this.#appliedAtMs = this.#options.ports.clock.monotonicMs();
    this.#stateHashes.loaded(base.last.index, registry);
    this.#proposals.jumpedTo(base.last.index);
    this.#sentBatches.jumpedTo(base.last);
    this.#notifyWaiters();
    const hasTooMany = registry.revision - before > eventsAtOnceMax;
    this.#publish(hasTooMany ? [] : (registry.eventsSince(before) ?? []));
  }

  #applyOne(entry: Entry): readonly CommandResult[] {
    if (entry.kind !== "command") {
      this.#registry.advance(entry.clusterTime);
      return [];
    }
    this.#appliedBytes += entry.payload.length;
    const { results, events, audited } = this.#applyCommands(entry);
    if (events.length > 0) this.#publish(events);
    if (audited.some(({ action }) => action === "token.change")) this.#publish([]);
    // Only the member that took the request logs it, so that collected logs have each change once.
    for (const one of audited)
      if (one.member === this.#options.self.id && !this.#driver.isReplaying)
        this.#options.observer.audited(one);
    return results;
  }

  #applyCommands({ index, payload, clusterTime }: Extract<Entry, { kind: "command" }>): AppliedBatch {
    try {
      // Also on the member that proposed the entry, because its own objects may differ from their bytes.
      const batch = decodeEntry(payload);
      const { commandVersion } = this.#options.settings;
      if (batch.version > commandVersion)
        throw new UnknownCommandError(`commands of version ${batch.version}`, commandVersion);
      return this.#registry.apply(batch, clusterTime);
    } catch (cause) {
      if (cause instanceof UnknownCommandError) throw cause;
      const advice = `If it stops every member, leave it out: ${rollcall} recover DATA-FOLDERS --skip-entry ${index}`;
      throw new Error(`log entry ${index} cannot be applied. ${advice}`, { cause });
    }
  }

  #publish(events: readonly RegistryEvent[]): void {
    this.#notify(this.#notifyObserver, events);
    for (const listener of this.#listeners) this.#notify(listener, events);
  }

  /** All members apply the same entry, and apply it again after a restart: an error let through would end them all. */
  #notify(listener: EventListener, events: readonly RegistryEvent[]): void {
    try {
      const returned = listener(events);
      if (returned instanceof Promise) returned.catch(this.#listenerFailed);
    } catch (error) {
      this.#listenerFailed(error);
    }
  }

  readonly #notifyObserver: EventListener = (events) =>
    this.#options.observer.registryEvents(events, this.#driver.isReplaying);

  readonly #listenerFailed = (error: unknown): void => this.#options.observer.listenerFailed(error);

  #notifyWaiters(): void {
    this.appliedIndex.advance(this.#base.last.index);
    this.revision.advance(this.#registry.revision);
  }
}

function advance(base: LogBase, entry: Entry): LogBase {
  const { index, clusterTime } = entry;
  const isMembership = entry.kind === "membership";
  const isGrace = entry.kind === "election" && entry.graceMs > 0;
  return {
    last: idOf(entry),
    clusterTime,
    membership: isMembership ? entry.membership : base.membership,
    membershipIndex: isMembership ? index : base.membershipIndex,
    lastGraceAt: isGrace ? clusterTime : base.lastGraceAt,
  };
}

interface Waiter {
  readonly value: number;
  readonly deadlineMs: number;
  readonly done: (isReached: boolean) => void;
}

/** Waits until a number that only grows has reached a value. */
export class AppliedWaiters {
  #reached: number;
  #waiters: Waiter[] = [];

  constructor(reached: number) {
    this.#reached = reached;
  }

  get size(): number {
    return this.#waiters.length;
  }

  /** Calls `done` once: with true when `value` is reached, or with false at the deadline. */
  wait(value: number, deadlineMs: number, done: (isReached: boolean) => void): void {
    if (value <= this.#reached) done(true);
    else this.#waiters.push({ value, deadlineMs, done });
  }

  advance(reached: number): void {
    if (reached <= this.#reached) return;
    this.#reached = reached;
    if (this.#waiters.length > 0) this.#endWhere((waiter) => waiter.value <= reached, true);
  }

  expire(nowMs: number): void {
    if (this.#waiters.length > 0) this.#endWhere((waiter) => waiter.deadlineMs <= nowMs, false);
  }

  close(): void {
    this.#endWhere(() => true, false);
  }

  #endWhere(isOver: (waiter: Waiter) => boolean, isReached: boolean): void {
    if (!this.#waiters.some(isOver)) return;
    const over = this.#waiters.filter(isOver);
    this.#waiters = this.#waiters.filter((waiter) => !isOver(waiter));
    for (const waiter of over) waiter.done(isReached);
  }
}
