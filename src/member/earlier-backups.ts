/** Notices a cluster that began empty beside the backups of an earlier one, as after the loss of all data folders. */

import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { earlierBackupsCheck } from "../api/diagnosis/backups.ts";
import type { ReadinessCheck } from "../api/types.ts";
import { revisionLeap } from "../state/machine/machine.ts";
import { parseBackupName } from "./scheduled-backups.ts";

export const earlierBackupsEveryMs = 2_000;

const clustersNamedMax = 5;

interface Member {
  readonly id: string;
  readonly clusterId: string;
  readonly registry: { readonly revision: number };
}

export class EarlierBackups {
  readonly #dir: string;
  readonly #member: Member;
  readonly #joinedMs: number;
  /** The last backup of each earlier cluster, the newest first. Null until the folder was read. */
  #newest: readonly string[] | null = null;

  /** `joinedMs`: when this member joined its cluster, or any later time. */
  constructor(dir: string, member: Member, joinedMs: number) {
    this.#joinedMs = joinedMs;
    this.#dir = dir;
    this.#member = member;
  }

  /** Reads the folder only while there may be something to report. Never rejects. */
  async look(): Promise<void> {
    if (this.#newest?.length === 0 || this.#isRestored) return;
    const names = await readdir(this.#dir).catch(() => null);
    if (names !== null) this.#newest = this.#newestAmong(names);
  }

  checks(): readonly ReadinessCheck[] {
    if (!this.#newest?.length || this.#isRestored) return [];
    return [
      earlierBackupsCheck(
        this.#member.id,
        this.#newest.map((name) => join(this.#dir, name)),
      ),
    ];
  }

  /** The revision has leapt in the restores of all releases. */
  get #isRestored(): boolean {
    return this.#member.registry.revision >= revisionLeap;
  }

  #newestAmong(names: readonly string[]): readonly string[] {
    const { id, clusterId } = this.#member;
    const all = names.flatMap((name) => parseBackupName(name) ?? []).toSorted((a, b) => a.atMs - b.atMs);
    const firstOwn = all.find(({ cluster }) => clusterId.startsWith(cluster));
    const beganMs = Math.min(this.#joinedMs, firstOwn?.atMs ?? Infinity);
    // A cluster without this member, or one that still writes backups, only shares the folder.
    const earlier = [...Map.groupBy(all, ({ cluster }) => cluster).values()]
      .filter((files) => files.some(({ member }) => member === id))
      .filter((files) => files.every(({ atMs }) => atMs < beganMs))
      .map((files) => files.at(-1)!)
      .toSorted((a, b) => b.atMs - a.atMs)
      .map(({ name }) => name);
    return names.includes(`${earlier[0]}.dismissed`) ? [] : earlier.slice(0, clustersNamedMax);
  }
}
