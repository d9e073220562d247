/**
 * Reports the files that something has deleted from the data folder, and writes them anew while the member still has
 * their contents. The loss of the log or of the whole folder counts as a failed disk instead.
 */

import { fileLostCheck } from "../api/diagnosis/member.ts";
import type { ReadinessCheck } from "../api/types.ts";
import type { Logger } from "../base/observability/logger.ts";
import type { Clock } from "../cluster/replica/ports.ts";
import type { FolderPresence } from "../cluster/storage/disk/folder-presence.ts";
import type { OpenedStorage } from "../cluster/storage/open-member.ts";

/** A failed attempt may have filled the disk for a moment. */
const retryMs = 30_000;

/** A repaired loss is reported for this long, because its cause is still there. */
const reportMs = 3_600_000;

export class LostFiles {
  readonly #storage: OpenedStorage;
  readonly #folder: FolderPresence;
  readonly #logger: Logger;
  readonly #clock: Pick<Clock, "monotonicMs">;
  /** The last loss. */
  #loss: { readonly files: readonly string[]; repairedAtMs: number | null; failure: string | null } | null =
    null;
  #retryAtMs = -Infinity;
  #checking: Promise<void> | null = null;
  #repairing: Promise<void> | null = null;
  #isStopped = false;

  constructor(storage: OpenedStorage, logger: Logger, clock: Pick<Clock, "monotonicMs">) {
    this.#storage = storage;
    this.#folder = storage.presence();
    this.#logger = logger;
    this.#clock = clock;
  }

  /** Does not wait for the repair, which takes seconds for a large state. */
  async check(): Promise<void> {
    if (this.#isStopped || this.#repairing !== null) return;
    this.#checking ??= this.#check().finally(() => (this.#checking = null));
    await this.#checking;
  }

  checks(): readonly ReadinessCheck[] {
    if (this.#loss === null) return [];
    const { files, repairedAtMs, failure } = this.#loss;
    if (repairedAtMs !== null && this.#clock.monotonicMs() - repairedAtMs > reportMs) return [];
    return [
      fileLostCheck(this.#storage.identity.memberId, { files, isRepaired: repairedAtMs !== null, failure }),
    ];
  }

  /** The last chance for a repair: after the last write, and before the folder is closed. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#checking;
    await this.#repairing;
    this.#retryAtMs = -Infinity;
    await this.#check();
    await this.#repairing;
    if (!(await this.#folder.isGone())) await this.#storage.flushSnapshot();
  }

  async #check(): Promise<void> {
    const files = await this.#storage.lostFiles();
    // A received snapshot also ends a loss.
    if (files.length === 0) return this.#repaired();
    // Another folder may have taken its place, and must not be written to.
    if (await this.#folder.isGone()) return;
    if (this.#loss?.repairedAtMs !== null) {
      this.#loss = { files, repairedAtMs: null, failure: null };
      this.#logger.error({ files }, "files of the data folder were deleted");
    }
    if (this.#clock.monotonicMs() < this.#retryAtMs) return;
    this.#repairing = this.#storage
      .replaceLostFiles()
      .then(
        () => this.#repaired(),
        (error: Error) => this.#failed(error),
      )
      .finally(() => (this.#repairing = null));
  }

  #repaired(): void {
    if (this.#loss?.repairedAtMs !== null) return;
    this.#loss.repairedAtMs = this.#clock.monotonicMs();
    this.#logger.info({ files: this.#loss.files }, "replaced the deleted files");
  }

  #failed({ message }: Error): void {
    this.#retryAtMs = this.#clock.monotonicMs() + retryMs;
    this.#loss!.failure = message;
    this.#logger.error(
      { reason: message },
      "could not replace the deleted files: do not restart this member",
    );
  }
}
