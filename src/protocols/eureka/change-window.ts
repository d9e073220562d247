/** Decides which changes belong in this member's delta. Each request for the delta calls both methods, which note its time. */

import type { MachineView } from "../../state/machine/view.ts";

/** How long Eureka's server keeps changes, milliseconds. */
const keptMs = 180_000;

/** The age of the oldest change that a member sends after it was down or behind. It limits the size of the delta. */
const lateMsMax = 15 * 60_000;

export class ChangeWindow {
  /** The revisions at which clients asked, at most one a second. Only the first may be older than `keptMs`. */
  readonly #served = [{ revision: 0, atMs: -Infinity }];
  /** The last compaction that has cut into the window, and when a request first found it. */
  #compaction = { revision: 0, foundAtMs: 0 };

  /**
   * Whether the member has lost changes that belong in the delta: after very many changes, or after a restore from a
   * backup. It stays true for three minutes from the first request that finds the loss, so that every client learns of it.
   * The age of the changes cannot end that time, because no change may follow a restore.
   */
  isIncomplete(registry: MachineView): boolean {
    const { compactedRevision } = registry;
    const hasWholeWindow = compactedRevision === 0 || registry.revisionBefore(keptMs) > compactedRevision;
    if (hasWholeWindow) return false;
    if (this.#compaction.revision !== compactedRevision)
      this.#compaction = { revision: compactedRevision, foundAtMs: performance.now() };
    return performance.now() - this.#compaction.foundAtMs < keptMs;
  }

  /**
   * The revision after which the delta begins. The three minutes of a change count from when this member first served
   * it. Otherwise the clients of a member that was down or cut off would never see the changes of that time.
   */
  start(registry: MachineView): number {
    this.#noteServed(registry.revision);
    const servedLongEnough = this.#served[0]!.revision;
    const start = Math.min(servedLongEnough, registry.revisionBefore(keptMs));
    return Math.max(start, registry.revisionBefore(lateMsMax));
  }

  #noteServed(revision: number): void {
    const served = this.#served;
    const nowMs = performance.now();
    if (nowMs - served.at(-1)!.atMs >= 1_000) served.push({ revision, atMs: nowMs });
    while (served.length > 1 && nowMs - served[1]!.atMs >= keptMs) served.shift();
  }
}
