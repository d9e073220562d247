/**
 * Writes Raft's state to the log, strictly in order, and holds back the messages that depend on it.
 *
 * A message is sent only when everything up to its `afterSeq` is durable. A full disk, or a lack of file
 * descriptors or memory, stops the queue: nothing was written, so nothing is lost, and the writes are tried
 * again until they succeed. Any other failure ends this member's part in the cluster.
 */

import { assert } from "../../../base/lib/assert.ts";
import type { Effect } from "../../raft/io.ts";
import type { Message } from "../../raft/messages.ts";
import type { Measurements } from "../condition/measurements.ts";
import type { StorageDone, StorageFailure } from "../ports.ts";
import type { ReplicaOptions } from "../settings.ts";
import type { RaftDriver } from "./raft-driver.ts";

/** One operation on the log. After a temporary failure it is run again from its start. */
interface PersistJob {
  readonly seq: number;
  readonly entries: number;
  readonly run: (done: StorageDone) => void;
}

interface WaitingMessage {
  readonly afterSeq: number;
  readonly message: Message;
}

export class PersistQueue {
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  readonly #measurements: Measurements;
  #unfinished: PersistJob[] = [];
  #waitingMessages: WaitingMessage[] = [];
  #lastSeq = 0;
  #durableSeq = 0;
  #hasFailed = false;
  #temporaryFailure: StorageFailure | null = null;
  /** Counts these restarts: a job that completes late, from before a restart, is ignored. */
  #restarts = 0;
  #writtenAtMs: number;

  constructor(options: ReplicaOptions, driver: RaftDriver, measurements: Measurements) {
    this.#options = options;
    this.#driver = driver;
    this.#measurements = measurements;
    this.#writtenAtMs = options.ports.clock.monotonicMs();
  }

  /** When the last write became durable, or else when the log was opened. */
  get writtenAtMs(): number {
    return this.#writtenAtMs;
  }

  /** Tries the disk, unless a write has finished since then or is under way. A disk shows its faults only in writes. */
  probeUnlessWrittenSince(sinceMs: number): void {
    if (this.#writtenAtMs < sinceMs && this.#unfinished.length === 0)
      this.add(null, (done) => this.#options.ports.log.probe(done));
  }

  /** The failure that the queue waits to end; null while it writes. */
  get temporaryFailure(): StorageFailure | null {
    return this.#temporaryFailure;
  }

  persist({ seq, hardState, truncateAfter, entries }: Extract<Effect, { kind: "persist" }>): void {
    const write = { hardState, truncateAfter, entries };
    this.add(seq, (done) => this.#options.ports.log.persist(write, done), entries.length);
  }

  /** Queues an operation that must keep its place among the writes. `seq`: null for the newest write's. */
  add(seq: number | null, run: (done: StorageDone) => void, entries = 0): void {
    if (this.#hasFailed) return;
    const job = { seq: seq ?? this.#lastSeq, entries, run };
    this.#lastSeq = Math.max(this.#lastSeq, job.seq);
    this.#unfinished.push(job);
    if (this.#temporaryFailure === null) this.#start(job);
  }

  send(message: Message, afterSeq: number): void {
    if (this.#hasFailed) return;
    if (afterSeq <= this.#durableSeq) this.#options.ports.peers.send(message);
    else this.#waitingMessages.push({ afterSeq, message });
  }

  #start(job: PersistJob): void {
    const restarts = this.#restarts;
    const startedAtMs = this.#options.ports.clock.monotonicMs();
    job.run((failure) => {
      if (this.#hasFailed || restarts !== this.#restarts) return;
      if (failure === null) this.#finished(job, startedAtMs);
      else this.#failed(failure);
    });
  }

  #finished(job: PersistJob, startedAtMs: number): void {
    const { clock } = this.#options.ports;
    const oldest = this.#unfinished.shift();
    assert(job === oldest, "the log finishes writes in their order");
    this.#durableSeq = job.seq;
    this.#writtenAtMs = clock.monotonicMs();
    this.#options.observer.persisted(
      job.entries,
      clock.monotonicMs() - startedAtMs,
      this.#measurements.recentLagMs,
    );
    if (job.entries > 0) this.#measurements.written(startedAtMs);
    this.#sendWaiting();
    this.#driver.enqueue({ kind: "stored", seq: job.seq });
  }

  /** Raft needs no order among messages. */
  #sendWaiting(): void {
    if (this.#waitingMessages.length === 0) return;
    const waitingMessages = this.#waitingMessages;
    this.#waitingMessages = waitingMessages.filter((each) => each.afterSeq > this.#durableSeq);
    for (const { message, afterSeq } of waitingMessages)
      if (afterSeq <= this.#durableSeq) this.#options.ports.peers.send(message);
  }

  #failed(failure: StorageFailure): void {
    if (failure.kind === "failed") {
      this.#hasFailed = true;
      this.#waitingMessages = [];
      this.#unfinished = [];
    } else this.#tryAgainLater(failure);
    this.#driver.storageFailed("log", failure);
  }

  #tryAgainLater(failure: StorageFailure): void {
    this.#temporaryFailure = failure;
    this.#restarts += 1;
    this.#options.ports.scheduler.after(this.#options.settings.diskFullRetryMs, () => {
      if (this.#hasFailed) return;
      this.#temporaryFailure = null;
      for (const job of this.#unfinished) this.#start(job);
    });
  }
}
