/**
 * Brings a follower up to date when the leader no longer has its next entries: it fetches the leader's snapshot, puts
 * it in the place of its own, and continues from there (paper §7). The leader's side is `snapshot-offers.ts`.
 *
 * The new state is built beside the old one, a part in each turn. Meanwhile the member goes on with the old state: it
 * hears its leader, appends, applies and responds. Then log, registry and Raft core switch in one turn, so that they
 * do so at the same place in the order of writes. Nothing is written to the new snapshot before the log on disk
 * begins after it: a crash in between would leave a log that ends before its snapshot.
 */

import type { LogBase, NodeId, SnapshotMeta } from "../../raft/types.ts";
import type { Machine } from "../../../state/machine/machine.ts";
import type { Applier } from "../driver/applier.ts";
import type { PersistQueue } from "../driver/persist-queue.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { SnapshotSink, StorageFailure } from "../ports.ts";
import type { ReplicaOptions } from "../settings.ts";
import { loadInTurns } from "./load-registry.ts";
import type { SnapshotWriter } from "./snapshot-writer.ts";

interface OfferedSnapshot {
  readonly from: NodeId;
  readonly meta: SnapshotMeta;
  /** When its fetch began. */
  readonly startedMs: number;
}

export class SnapshotInstallation {
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  readonly #applier: Applier;
  readonly #persistQueue: PersistQueue;
  readonly #snapshotWriter: SnapshotWriter;
  #isInProgress = false;

  constructor(
    options: ReplicaOptions,
    driver: RaftDriver,
    applier: Applier,
    persistQueue: PersistQueue,
    snapshotWriter: SnapshotWriter,
  ) {
    this.#options = options;
    this.#driver = driver;
    this.#applier = applier;
    this.#persistQueue = persistQueue;
    this.#snapshotWriter = snapshotWriter;
  }

  get isInProgress(): boolean {
    return this.#isInProgress;
  }

  /** Fetches and installs the snapshot that the leader offers. One at a time. */
  begin(from: NodeId, meta: SnapshotMeta): void {
    if (this.#isInProgress) return this.#refuse(meta);
    this.#isInProgress = true;
    const { state, peers, clock } = this.#options.ports;
    const offer = { from, meta, startedMs: clock.monotonicMs() };
    const sink = state.receiveSnapshot(meta);
    peers.fetchSnapshot(
      from,
      meta,
      (chunk, taken) => sink.write(chunk, taken),
      (failure) => {
        if (failure === null) return this.#snapshotWriter.pause(() => this.#commit(offer, sink));
        sink.abort();
        this.#giveUp(meta);
      },
    );
  }

  /** The snapshot writer is paused. So it is certain now which of the two snapshots is newer. */
  #commit(offer: OfferedSnapshot, sink: SnapshotSink): void {
    if (offer.meta.last.index <= this.#applier.base.last.index) {
      sink.abort();
      return this.#commitFailed(offer.meta, null);
    }
    sink.commit((failure, snapshot) => {
      if (failure !== null || snapshot === null) return this.#commitFailed(offer.meta, failure);
      loadInTurns({
        snapshot,
        earlier: this.#applier.registry,
        stepsPerTurn: this.#options.settings.loadStepsPerTurn,
        inTurn: (task) => this.#driver.inTurn(task),
        done: (registry) => this.#install(offer, snapshot.base, registry),
      });
    });
  }

  /**
   * In one turn. The log may have brought the registry further in the meantime. Then the snapshot is only an
   * older one to write to, and all changes since are still to be written.
   */
  #install({ from, meta, startedMs }: OfferedSnapshot, base: LogBase, registry: Machine): void {
    const { index } = base.last;
    if (index <= this.#applier.base.last.index) return this.#finish(base);
    const keepTail = this.#driver.core.termAt(meta.last.index) === meta.last.term;
    this.#persistQueue.add(null, (done) =>
      this.#options.ports.log.reset(base, keepTail, (failure) => {
        if (failure === null) this.#finish(base);
        done(failure);
      }),
    );
    this.#driver.step({ kind: "snapshotInstalled", meta });
    const { observer, ports } = this.#options;
    observer.snapshotInstalled(from, index, ports.clock.monotonicMs() - startedMs);
    this.#applier.replace(registry, base);
  }

  #finish({ last }: LogBase): void {
    this.#snapshotWriter.resumeAt(last.index);
    this.#isInProgress = false;
  }

  #commitFailed(meta: SnapshotMeta, failure: StorageFailure | null): void {
    if (failure?.kind === "failed") this.#driver.storageFailed("snapshot", failure);
    this.#snapshotWriter.resume();
    this.#giveUp(meta);
  }

  #giveUp(meta: SnapshotMeta): void {
    this.#isInProgress = false;
    this.#refuse(meta);
  }

  /** Raft will accept a later offer. */
  #refuse(meta: SnapshotMeta): void {
    this.#driver.enqueue({ kind: "snapshotFailed", id: meta.id });
  }
}
