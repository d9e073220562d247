/**
 * Writes the registry's changes to the durable snapshot in the background: one atomic batch at a time, with the
 * position in the log that the snapshot then stands for.
 *
 * The log already makes changes durable, so most batches need not survive a power loss. Now and then one is synced,
 * and the log may then be compacted up to it.
 */

import type { Index } from "../../raft/types.ts";
import type { StateChanges } from "../../../state/common/records.ts";
import type { Applier } from "../driver/applier.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { StateBatch, StorageFailure } from "../ports.ts";
import type { ReplicaOptions } from "../settings.ts";

/**
 * How many records are encoded in one turn: more than a turn of a replay changes, and a small part of a long replay.
 */
const encodedPerTurn = 10_000;

type SyncWaiter = (failure: StorageFailure | null) => void;

export class SnapshotWriter {
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  readonly #applier: Applier;
  #writtenIndex: Index;
  #syncedIndex: Index;
  #lastWriteMs: number;
  #lastSyncMs: number;
  /** `appliedBytes` when the last batch was begun, and the last synced one. */
  #writtenBytes = 0;
  #syncedBytes = 0;
  #isWriting = false;
  #isPaused = false;
  /** When this member was last seen to replay its log. */
  #replayedAtMs = -Infinity;
  /** Nothing has been written yet since the log was replayed. */
  #isReplayUnwritten = true;
  /** Why this snapshot is not written any more; null while it is. */
  #failure: StorageFailure | null = null;
  /**
   * The changes that were not written because of `failure`. It becomes part of the next batch, except where newer
   * changes replace it.
   */
  #left: { readonly changes: StateChanges; readonly failure: StorageFailure } | null = null;
  /** Callers of `sync` whose changes are not in a synced snapshot yet. */
  #syncWaiters: SyncWaiter[] = [];
  #pauseWaiter: (() => void) | null = null;

  constructor(options: ReplicaOptions, driver: RaftDriver, applier: Applier) {
    this.#options = options;
    this.#driver = driver;
    this.#applier = applier;
    this.#writtenIndex = applier.base.last.index;
    this.#syncedIndex = this.#writtenIndex;
    this.#lastWriteMs = options.ports.clock.monotonicMs();
    this.#lastSyncMs = this.#lastWriteMs;
  }

  get syncedIndex(): Index {
    return this.#syncedIndex;
  }

  /** Whether the changes of the replay are still only in memory. */
  get isReplayUnwritten(): boolean {
    return this.#isReplayUnwritten;
  }

  /** Why the last batch was not written, and is tried again; null if it was. */
  get temporaryFailure(): StorageFailure | null {
    return this.#left?.failure ?? null;
  }

  /** Writes when it is time to. Once a turn. */
  tick(nowMs: number): void {
    if (this.#isPaused && this.#driver.storageFailure !== null) this.#endWaiters(this.#driver.storageFailure);
    if (this.#mayWait(nowMs)) return;
    const { diskFullRetryMs, flushIntervalMs, snapshotSyncIntervalMs } = this.#options.settings;
    const isRetry = this.#left !== null;
    const isDue =
      nowMs - this.#lastWriteMs >= (isRetry ? diskFullRetryMs : flushIntervalMs) ||
      (!isRetry && (this.#hasManyChanges || this.#hasLargeChanges || this.#isLogLarge));
    // After a long replay the first batch is synced at once, so that the log it came from can be compacted.
    const isAfterLongReplay = this.#isReplayUnwritten && this.#hasManyChanges;
    const isSyncDue =
      isAfterLongReplay || this.#isLogLarge || nowMs - this.#lastSyncMs >= snapshotSyncIntervalMs;
    const isBehind = isRetry || this.#applier.base.last.index > this.#writtenIndex;
    if (isDue && (isBehind || (isSyncDue && this.#writtenIndex > this.#syncedIndex))) this.#write(isSyncDue);
  }

  /** Writes and syncs everything applied so far. */
  sync(synced: SyncWaiter): void {
    const failure = this.#failure ?? (this.#isPaused ? this.#driver.storageFailure : null);
    if (failure !== null) return synced(failure);
    this.#syncWaiters.push(synced);
    this.#write(true);
  }

  /** Stops writing. `paused` is called when no batch is being written any more. */
  pause(paused: () => void): void {
    this.#isPaused = true;
    if (this.#isWriting) this.#pauseWaiter = paused;
    else paused();
  }

  /** Continues with a snapshot that has replaced the old one, and has everything up to `index`. */
  resumeAt(index: Index): void {
    this.#left = null;
    this.#writtenIndex = index;
    this.#syncedIndex = index;
    this.resume();
  }

  resume(): void {
    this.#isPaused = false;
    if (this.#syncWaiters.length > 0) this.#write(true);
  }

  get #hasManyChanges(): boolean {
    return this.#applier.registry.changedCount >= this.#options.settings.flushRecordsMax;
  }

  /** A batch is in memory several times while it is written: encoded, in LevelDB's batch, and in its table. */
  get #hasLargeChanges(): boolean {
    return this.#applier.appliedBytes - this.#writtenBytes >= this.#options.settings.retainBytes / 16;
  }

  /** The log is in memory until it is compacted, and large values fill it long before the interval is over. */
  get #isLogLarge(): boolean {
    return this.#applier.appliedBytes - this.#syncedBytes >= this.#options.settings.retainBytes / 2;
  }

  /**
   * The log has all of a replay, so becoming ready comes first. The batch after it is the largest of all: it
   * waits one more interval, so that clients who waited for the member are served first.
   */
  #mayWait(nowMs: number): boolean {
    const { replayRecordsMax, flushIntervalMs } = this.#options.settings;
    if (this.#driver.isReplaying) this.#replayedAtMs = nowMs;
    return (
      this.#applier.registry.changedCount < replayRecordsMax && nowMs - this.#replayedAtMs < flushIntervalMs
    );
  }

  #write(sync: boolean): void {
    if (this.#isWriting || this.#isPaused || this.#failure !== null) return;
    const waiters = sync ? this.#syncWaiters : [];
    if (sync) this.#syncWaiters = [];
    this.#isWriting = true;
    this.#lastWriteMs = this.#options.ports.clock.monotonicMs();
    this.#writtenBytes = this.#applier.appliedBytes;
    if (sync) {
      this.#lastSyncMs = this.#lastWriteMs;
      this.#syncedBytes = this.#applier.appliedBytes;
    }
    const isAfterReplay = !this.#driver.isReplaying;
    this.#encode(() => {
      const { registry, base } = this.#applier;
      const changes = joined(this.#left?.changes ?? null, registry.takeChanges());
      this.#store({ ...changes, base, sync }, isAfterReplay, waiters);
    });
  }

  /** In parts, so that others get their turns in between. */
  #encode(encoded: () => void): void {
    if (this.#applier.registry.settle(encodedPerTurn) === 0) encoded();
    else this.#options.ports.scheduler.soon(() => this.#encode(encoded));
  }

  #store(batch: StateBatch, isAfterReplay: boolean, waiters: readonly SyncWaiter[]): void {
    this.#options.ports.state.write(batch, (failure) => {
      this.#isWriting = false;
      if (isAfterReplay) this.#isReplayUnwritten = false;
      if (failure === null) this.#written(batch, waiters);
      else this.#writeFailed(failure, batch, waiters);
      const paused = this.#pauseWaiter;
      this.#pauseWaiter = null;
      if (paused !== null) paused();
      else if (this.#syncWaiters.length > 0) this.#write(true);
    });
  }

  #written({ puts, deletes, base, sync }: StateBatch, waiters: readonly SyncWaiter[]): void {
    const { ports, observer, settings } = this.#options;
    const { index } = base.last;
    this.#writtenIndex = index;
    this.#left = null;
    const durationMs = ports.clock.monotonicMs() - this.#lastWriteMs;
    observer.snapshotWritten(puts.length + deletes.length, sync, durationMs);
    if (sync) {
      this.#syncedIndex = index;
      const { retainEntries, retainBytes } = settings;
      this.#driver.enqueue({ kind: "compact", index, retainEntries, retainBytes });
    }
    for (const waiter of waiters) waiter(null);
  }

  /**
   * After a temporary failure it is tried again. After other failures, a restart rebuilds the changes from
   * the log.
   */
  #writeFailed(failure: StorageFailure, changes: StateChanges, waiters: readonly SyncWaiter[]): void {
    if (failure.kind === "failed") this.#failure = failure;
    else this.#left = { changes, failure };
    for (const waiter of waiters) waiter(failure);
    this.#endWaiters(failure);
    this.#driver.storageFailed("snapshot", failure);
  }

  #endWaiters(failure: StorageFailure): void {
    const waiters = this.#syncWaiters;
    this.#syncWaiters = [];
    for (const waiter of waiters) waiter(failure);
  }
}

/** Joins both. If both change a record, the later change counts. */
function joined(earlier: StateChanges | null, later: StateChanges): StateChanges {
  if (earlier === null) return later;
  const puts = new Map(earlier.puts);
  const deletes = new Set(earlier.deletes);
  for (const [key, value] of later.puts) {
    puts.set(key, value);
    deletes.delete(key);
  }
  for (const key of later.deletes) {
    puts.delete(key);
    deletes.add(key);
  }
  return { puts: [...puts], deletes: [...deletes], totals: later.totals };
}
