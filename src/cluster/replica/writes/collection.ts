/**
 * While the leader waits for a commit, it collects the next writes instead of appending each batch at once. A round of
 * replication costs much the same for many writes as for few: with 64 clients, this saves a fifth of the processor time
 * (`./scripts/bench same-client --protocol zookeeper`). A write that meets no other is not delayed.
 */

import type { RaftDriver } from "../driver/raft-driver.ts";
import type { ReplicaOptions } from "../settings.ts";

export class Collection {
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  /** When the writes that wait go in any case; null while none wait. */
  #endsAtMs: number | null = null;

  constructor(options: ReplicaOptions, driver: RaftDriver) {
    this.#options = options;
    this.#driver = driver;
  }

  /** Once a turn: whether the writes that wait must wait longer. */
  holdsBack(hasWaiting: boolean): boolean {
    const { core, nowMs } = this.#driver;
    const { ports, settings } = this.#options;
    if (!hasWaiting || !core.awaitsCommit || nowMs >= (this.#endsAtMs ?? Infinity)) {
      this.#endsAtMs = null;
      return false;
    }
    if (this.#endsAtMs !== null) return true;
    this.#endsAtMs = nowMs + settings.collectMsMax;
    // A timer may fire a millisecond early.
    ports.scheduler.after(settings.collectMsMax + 1, () => this.#driver.wake());
    return true;
  }
}
