/** Notices a cluster that began empty beside the backups of an earlier one, as after the loss of all data folders. */

import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { earlierBackupsCheck } from "../api/diagnosis/backups.ts";
import type { ReadinessCheck } from "../api/types.ts";
import { revisionLeap } from "../state/machine/machine.ts";
import { parseBackupName } from "./scheduled-backups.ts";

export const earlierBackupsEveryMs = 2_000;

interface Member {
  readonly id: string;
  readonly clusterId: string;
  readonly registry: { readonly revision: number };
}

export class EarlierBackups {
  readonly #dir: string;
  readonly #member: Member;
  readonly #startedMs = Date.now();
  /** Undefined until the folder was read. */
  #newest: string | null | undefined;

  constructor(dir: string, member: Member) {
    this.#dir = dir;
    this.#member = member;
  }

  /** Reads the folder only while there may be something to report. Never rejects. */
  async look(): Promise<void> {
    if (this.#newest === null || this.#isRestored) return;
    const names = await readdir(this.#dir).catch(() => null);
    if (names !== null) this.#newest = this.#newestAmong(names);
  }

  checks(): readonly ReadinessCheck[] {
    if (this.#newest == null || this.#isRestored) return [];
    return [earlierBackupsCheck(this.#member.id, join(this.#dir, this.#newest))];
  }

  /** The revision has leapt in the restores of all releases. */
  get #isRestored(): boolean {
    return this.#member.registry.revision >= revisionLeap;
  }

  #newestAmong(names: readonly string[]): string | null {
    const { id, clusterId } = this.#member;
    const all = names.flatMap((name) => parseBackupName(name) ?? []).toSorted((a, b) => a.atMs - b.atMs);
    const firstOwn = all.find(({ cluster }) => clusterId.startsWith(cluster));
    const beganMs = Math.min(this.#startedMs, firstOwn?.atMs ?? Infinity);
    // A cluster without this member, or one that still writes backups, only shares the folder.
    const earlier = [...Map.groupBy(all, ({ cluster }) => cluster).values()]
      .filter((files) => files.some(({ member }) => member === id))
      .filter((files) => files.every(({ atMs }) => atMs < beganMs))
      .flat();
    const newest = earlier.toSorted((a, b) => a.atMs - b.atMs).at(-1)?.name ?? null;
    return names.includes(`${newest}.dismissed`) ? null : newest;
  }
}
