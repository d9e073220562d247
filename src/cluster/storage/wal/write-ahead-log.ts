/**
 * Writes the Raft log to disk. Everything that is asked for while one group is being written becomes the next
 * group: one write and one sync for all of it.
 *
 * One group is written at a time, in the order of the calls, so a later write is never durable before an earlier
 * one. README.md shows the format; `scan.ts` reads it back.
 */

import { assert, InvariantViolation, must } from "../../../base/lib/assert.ts";
import { entryBytes } from "../../raft/entry.ts";
import type { Clock, LogStore, LogWrite, Scheduler, StorageDone } from "../../replica/ports.ts";
import type { LogBase } from "../../raft/types.ts";
import { type Disk, DiskError, type DiskFile } from "../disk/disk.ts";
import type { Owner } from "../identity.ts";
import { failureOf, nextTurn, run, type DiskSteps, wait } from "../steps.ts";
import type { WatermarkFile } from "../watermark.ts";
import { type EncodedGroup, encodeGroup, type LogRecord, segmentPath } from "./format.ts";
import { advance, type LogShape } from "./log-shape.ts";

export interface WalLimits {
  /** A segment that has reached this size is followed by a new one. Default 64 MiB. */
  readonly segmentBytesMax: number;
  /** Roughly the most that one group takes; a single write is never divided. Default 16 MiB. */
  readonly groupBytesMax: number;
  /**
   * How long, and for how many entries, the watermark may lag behind the log. Defaults 1,000 ms and 1,024
   * entries.
   */
  readonly watermarkLagMs: number;
  readonly watermarkLagEntries: number;
}

export const defaultWalLimits: WalLimits = {
  segmentBytesMax: 64 * 1024 * 1024,
  groupBytesMax: 16 * 1024 * 1024,
  watermarkLagMs: 1000,
  watermarkLagEntries: 1024,
};

/** A segment as its writer remembers it. */
export interface Segment {
  readonly number: number;
  /** The last index of the log when the segment began. */
  readonly indexBefore: number;
  bytes: number;
}

export interface WalStart {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly limits: WalLimits;
  readonly owner: Owner;
  readonly watermark: WatermarkFile;
  /** Why this member is recovering; null when it is not. */
  readonly damage: string | null;
  /** The log up to the group `group`, which ends with the checksum `chain`. */
  readonly shape: LogShape;
  readonly group: number;
  readonly chain: number;
  /**
   * The segments that exist, in order; the last one is open in `file`. Without a file the next group begins a
   * segment.
   */
  readonly segments: readonly Segment[];
  readonly file: DiskFile | null;
  readonly nextSegment: number;
}

/** One call of the log's user. */
interface Job {
  readonly records: readonly LogRecord[];
  readonly entries: number;
  readonly bytes: number;
  /** The log after this job and all jobs before it. */
  readonly shape: LogShape;
  /**
   * The term, the vote or the end of a recovery: the watermark must record it before other members or clients learn
   * of it.
   */
  readonly changesWatermark: boolean;
  readonly endsRecovery: boolean;
  /** The watermark is written again, only to try the disk. */
  readonly isProbe?: boolean;
  /** The log begins later, so segments may go. */
  readonly dropsSegments: boolean;
  readonly done: StorageDone;
}

const plainJob = { changesWatermark: false, endsRecovery: false, dropsSegments: false, entries: 0, bytes: 0 };

export class WriteAheadLog implements LogStore {
  readonly #start: WalStart;
  readonly #segments: Segment[];
  #file: DiskFile | null;
  #nextSegment: number;
  /** The segments before this one are being removed. */
  #firstNeeded = 0;

  /** The durable part of the log. */
  #shape: LogShape;
  #group: number;
  #chain: number;
  #damage: string | null;
  /** The log once everything in the queue is durable. */
  #queuedShape: LogShape;

  #queue: Job[] = [];
  /** Whether a turn of the log is planned or under way. */
  #isAwake = false;
  /** When the present turn began; null when idle. */
  #busySinceMs: number | null = null;
  /** Set for good: nobody knows what the disk holds. The next start reads it again. */
  #failure: DiskError | null = null;

  /** The watermark that is being written beside the groups, and the turn of the log that waits for it. */
  #trailing: { readonly sinceMs: number; onEnd?: () => void } | null = null;
  #watermarkIsDue = false;
  #entriesAboveWatermark = 0;
  #cancelWatermarkTimer: (() => void) | null = null;
  #closing: StorageDone | null = null;

  constructor(start: WalStart) {
    this.#start = start;
    this.#segments = start.segments.map((segment) => ({ ...segment }));
    this.#file = start.file;
    this.#nextSegment = start.nextSegment;
    this.#shape = start.shape;
    this.#queuedShape = start.shape;
    this.#group = start.group;
    this.#chain = start.chain;
    this.#damage = start.damage;
  }

  persist(write: LogWrite, done: StorageDone): void {
    const records: LogRecord[] = [];
    if (write.hardState !== null) records.push({ kind: "hardState", hardState: write.hardState });
    if (write.truncateAfter !== null) records.push({ kind: "truncation", after: write.truncateAfter });
    for (const entry of write.entries) records.push({ kind: "entry", entry });
    const bytes = write.entries.reduce((sum, entry) => sum + entryBytes(entry), 0);
    const changesWatermark = write.hardState !== null;
    this.#enqueue(records, { ...plainJob, changesWatermark, entries: write.entries.length, bytes, done });
  }

  compact(base: LogBase, done: StorageDone): void {
    this.#enqueue([{ kind: "boundary", base }], { ...plainJob, dropsSegments: true, done });
  }

  reset(base: LogBase, keepTail: boolean, done: StorageDone): void {
    this.#enqueue([{ kind: "reset", base, keepTail }], { ...plainJob, dropsSegments: true, done });
  }

  markRecovered(done: StorageDone): void {
    this.#enqueue([], { ...plainJob, changesWatermark: true, endsRecovery: true, done });
  }

  probe(done: StorageDone): void {
    this.#enqueue([], { ...plainJob, isProbe: true, done });
  }

  oldestPendingMs(nowMs: number): number {
    const sinceMs = Math.min(this.#busySinceMs ?? Infinity, this.#trailing?.sinceMs ?? Infinity);
    return sinceMs === Infinity ? 0 : nowMs - sinceMs;
  }

  /**
   * Finishes what was asked for, brings the watermark up to date and closes the files. Nothing may be asked
   * for afterwards.
   */
  close(done: StorageDone): void {
    assert(this.#closing === null, "a log is closed once");
    this.#closing = done;
    this.#wake();
  }

  #enqueue(records: readonly LogRecord[], job: Omit<Job, "records" | "shape">): void {
    assert(this.#closing === null, "nothing is written to a closed log");
    if (this.#failure === null) {
      for (const record of records) {
        const next = advance(this.#queuedShape, record);
        if (typeof next === "string") throw new InvariantViolation(`a write must continue the log: ${next}`);
        this.#queuedShape = next;
      }
    }
    this.#queue.push({ ...job, records, shape: this.#queuedShape });
    this.#wake();
  }

  #wake(): void {
    if (this.#isAwake || !(this.#hasWork || this.#closing !== null)) return;
    this.#isAwake = true;
    run(this.#work(), (error) => {
      if (error !== null) throw error;
    });
  }

  get #hasWork(): boolean {
    if (this.#queue.length > 0) return true;
    if (this.#failure !== null) return false;
    return this.#mayStartWatermark || (this.#closing !== null && this.#entriesAboveWatermark > 0);
  }

  get #mayStartWatermark(): boolean {
    return this.#watermarkIsDue && this.#trailing === null && this.#failure === null;
  }

  *#work(): DiskSteps {
    const { clock, scheduler } = this.#start;
    while (this.#hasWork) {
      // In a later turn of the event loop, so that everything this turn asks for becomes one group.
      yield* nextTurn(scheduler);
      const jobs = this.#takeJobs();
      this.#busySinceMs = clock.monotonicMs();
      const failure = this.#failure ?? (yield* this.#store(jobs));
      this.#busySinceMs = null;
      if (failure !== null) {
        // The jobs in the queue continue the failed ones, so they cannot be written either.
        jobs.push(...this.#queue.splice(0));
        this.#queuedShape = this.#shape;
      }
      for (const job of jobs) job.done(failure);
    }
    const closed = this.#closing;
    if (closed !== null) return run(this.#closeFiles(), (error) => closed(failureOf(error)));
    this.#isAwake = false;
  }

  #takeJobs(): Job[] {
    let bytes = 0;
    const end = this.#queue.findIndex((job) => {
      const isTooMuch = bytes >= this.#start.limits.groupBytesMax;
      bytes += job.bytes;
      return isTooMuch;
    });
    return this.#queue.splice(0, end < 0 ? this.#queue.length : end);
  }

  /**
   * Makes the jobs durable: first the group, then the watermark. Then segments that are no longer needed are
   * removed. Returns why that failed. After `full` and `shortage` the log ends where it did before. After
   * `failed` nothing more is written: the next start reads what the disk holds.
   */
  *#store(jobs: readonly Job[]): DiskSteps<DiskError | null> {
    const { segmentBytesMax, watermarkLagEntries } = this.#start.limits;
    const hasRecords = jobs.some((job) => job.records.length > 0);
    const beginsSegment = hasRecords && (this.#segments.at(-1)?.bytes ?? Infinity) >= segmentBytesMax;
    try {
      if (hasRecords) {
        const group = this.#encode(jobs, beginsSegment ? this.#nextSegment : null);
        const lack = yield* beginsSegment ? this.#beginSegment(group) : this.#append(group);
        if (lack !== null) return new DiskError(lack.kind, `writing the log failed: ${lack.message}`, lack);
        this.#groupIsDurable(jobs, group);
      }
      // With the first group of a segment, so that the loss of the whole segment shows.
      const mustWrite = beginsSegment || this.#closing !== null || jobs.some((job) => job.changesWatermark);
      if (this.#trailing === null && this.#entriesAboveWatermark >= watermarkLagEntries)
        this.#watermarkIsDue = true;
      const writesNow = mustWrite || jobs.some((job) => job.isProbe);
      if (writesNow) yield* this.#awaitTrailingWatermark();
      if (this.#failure !== null) return this.#failure;
      if (writesNow) yield* this.#writeWatermark(jobs, mustWrite);
      else if (this.#mayStartWatermark) this.#startTrailingWatermark();
      if (jobs.some((job) => job.dropsSegments)) yield* this.#dropSegments();
      return null;
    } catch (error) {
      return this.#fail(error);
    }
  }

  #fail(error: unknown): DiskError {
    if (!(error instanceof DiskError)) throw error;
    this.#stopWatermarkTimer();
    return (this.#failure ??= new DiskError("failed", `writing the log failed: ${error.message}`, error));
  }

  /** Returns the error when the system lacked something, and nothing was written. */
  *#append({ bytes }: EncodedGroup): DiskSteps<DiskError | null> {
    const file = must(this.#file, "a log that goes on has an open file");
    const segment = must(this.#segments.at(-1), "a log that goes on has a segment");
    try {
      yield* wait((done) => file.write(segment.bytes, bytes, done));
    } catch (error) {
      const lack = temporaryLack(error);
      yield* wait((done) => file.truncate(segment.bytes, done));
      return lack;
    }
    yield* wait((done) => file.sync(done));
    segment.bytes += bytes.length;
    return null;
  }

  /**
   * A segment is created with its first group, in the same write, so that a crash leaves a complete beginning
   * of it, or none. Returns the error when the system lacked something, and nothing was written.
   */
  *#beginSegment({ bytes }: EncodedGroup): DiskSteps<DiskError | null> {
    const { disk } = this.#start;
    const number = this.#nextSegment;
    let file: DiskFile;
    try {
      file = yield* wait<DiskFile>((done) => disk.open(segmentPath(number), done));
    } catch (error) {
      // A file that could not be opened was not created either.
      return temporaryLack(error);
    }
    try {
      yield* wait((done) => file.write(0, bytes, done));
    } catch (error) {
      const lack = temporaryLack(error);
      yield* wait((done) => file.close(done));
      yield* removeSegment(disk, number);
      return lack;
    }
    yield* wait((done) => file.sync(done));
    yield* wait((done) => disk.syncFolder("wal", done));
    // Everything in the old file is durable already, so how its closing ends does not matter.
    this.#file?.close(() => {});
    this.#file = file;
    this.#nextSegment = number + 1;
    this.#segments.push({ number, indexBefore: this.#shape.end.index, bytes: bytes.length });
    return null;
  }

  #encode(jobs: readonly Job[], segment: number | null): EncodedGroup {
    const { owner, watermark } = this.#start;
    const { end, hardState, base } = this.#shape;
    return encodeGroup({
      chain: this.#chain,
      segment:
        segment === null ? null : { owner, number: segment, groupBefore: this.#group, end, hardState, base },
      header: { number: this.#group + 1, watermarkGeneration: watermark.generation },
      records: jobs.flatMap((job) => job.records),
    });
  }

  #groupIsDurable(jobs: readonly Job[], { chain }: EncodedGroup): void {
    this.#shape = must(jobs.at(-1), "a group has jobs").shape;
    this.#group += 1;
    this.#chain = chain;
    this.#entriesAboveWatermark += jobs.reduce((sum, job) => sum + Math.max(1, job.entries), 0);
    const { limits, scheduler } = this.#start;
    this.#cancelWatermarkTimer ??= scheduler.after(limits.watermarkLagMs, () => {
      this.#watermarkIsDue = true;
      this.#wake();
    });
  }

  /** No group waits for it. On a slow disk it is due after every group, and would double the time of a write. */
  #startTrailingWatermark(): void {
    this.#trailing = { sinceMs: this.#start.clock.monotonicMs() };
    run(this.#writeWatermark([], false), (error) => {
      if (error !== null) this.#fail(error);
      const onEnd = this.#trailing?.onEnd;
      this.#trailing = null;
      onEnd?.();
      this.#wake();
    });
  }

  *#awaitTrailingWatermark(): DiskSteps {
    const trailing = this.#trailing;
    if (trailing !== null) yield* wait((done) => (trailing.onEnd = () => done(null)));
  }

  *#writeWatermark(jobs: readonly Job[], mustSucceed: boolean): DiskSteps {
    const { owner, watermark } = this.#start;
    const damage = jobs.some((job) => job.endsRecovery) ? null : this.#damage;
    const { hardState, end } = this.#shape;
    const covered = this.#entriesAboveWatermark;
    this.#stopWatermarkTimer();
    try {
      yield* watermark.write({ owner, hardState, group: this.#group, chain: this.#chain, end, damage });
      this.#damage = damage;
      this.#entriesAboveWatermark -= covered;
    } catch (error) {
      // A watermark that may lag, and only met a temporary lack, is written with a later group.
      if (mustSucceed) throw error;
      temporaryLack(error);
    }
  }

  #stopWatermarkTimer(): void {
    this.#watermarkIsDue = false;
    this.#cancelWatermarkTimer?.();
    this.#cancelWatermarkTimer = null;
  }

  /** The files that the next start needs. */
  get segmentPaths(): readonly string[] {
    return this.#segments
      .filter(({ number }) => number >= this.#firstNeeded)
      .map(({ number }) => segmentPath(number));
  }

  /** Oldest first and each removal durable before the next, so that a crash never leaves a gap. */
  *#dropSegments(): DiskSteps {
    for (;;) {
      const [oldest, next] = this.#segments;
      // If the log ended at or before its new beginning when `next` began, `oldest` has no entry that is
      // needed.
      if (oldest === undefined || next === undefined || next.indexBefore > this.#shape.base.last.index)
        return;
      this.#firstNeeded = next.number;
      yield* removeSegment(this.#start.disk, oldest.number);
      this.#segments.shift();
    }
  }

  *#closeFiles(): DiskSteps {
    yield* this.#awaitTrailingWatermark();
    this.#stopWatermarkTimer();
    const file = this.#file;
    if (file !== null) yield* wait((done) => file.close(done));
    yield* this.#start.watermark.close();
  }
}

/** The error, if the system lacked something for a moment. Every other one is thrown again. */
function temporaryLack(error: unknown): DiskError {
  if (error instanceof DiskError && error.kind !== "failed") return error;
  throw error;
}

function* removeSegment(disk: Disk, number: number): DiskSteps {
  yield* wait((done) => disk.remove(segmentPath(number), done));
  yield* wait((done) => disk.syncFolder("wal", done));
}
