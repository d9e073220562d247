/** Submits `Machine.upgradeWrites` once, when this member has caught up after its start. */

import type { Command } from "../../../state/machine/commands.ts";
import { stalenessUnknownMs } from "../../raft/staleness.ts";
import type { Applier } from "../driver/applier.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { Writes } from "../writes/writes.ts";

const writeOptions = { timeoutMs: 5_000, idempotencyKey: null, by: null };

export class UpgradeWrites {
  readonly #driver: RaftDriver;
  readonly #applier: Applier;
  readonly #writes: Writes;
  /** Null until this member has caught up. */
  #left: Command[] | null = null;
  #isWriting = false;

  constructor(driver: RaftDriver, applier: Applier, writes: Writes) {
    this.#driver = driver;
    this.#applier = applier;
    this.#writes = writes;
  }

  tick(): void {
    if (this.#isWriting || this.#driver.staleMs >= stalenessUnknownMs) return;
    const left = (this.#left ??= [...this.#applier.registry.upgradeWrites()]);
    if (left.length === 0) return;
    this.#isWriting = true;
    this.#writes.submit(left[0]!, writeOptions, ({ kind }) => {
      this.#isWriting = false;
      if (kind === "result") left.shift();
    });
  }
}
