/**
 * Writes a backup into `--backup-dir` at every interval, reads it back, and deletes the oldest. The names of the files
 * are the only record of the schedule, so a restart neither skips nor repeats a backup.
 */

import { mkdir, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import type { ReadinessCheck } from "../api/types.ts";
import { backupChecks } from "../api/diagnosis/backups.ts";
import { isCutOff } from "../api/diagnosis/cluster.ts";
import type { Logger } from "../base/observability/logger.ts";
import type { Metrics } from "../serving/metrics/metrics.ts";
import type { RegistryMember } from "../cluster/replica/registry-member.ts";
import { saveBackup } from "../cluster/storage/disaster/backup-file.ts";

interface Schedule {
  readonly dir: string;
  readonly intervalMs: number;
  readonly keep: number;
}

type Source = Pick<RegistryMember, "id" | "clusterId" | "staleMs" | "backup">;

/** How often `tick` is to be called, milliseconds. */
export const backupTickMs = 500;

/** The longest pause after a failure, milliseconds. */
const retryMs = 60_000;

export interface BackupName {
  readonly name: string;
  readonly member: string;
  /** The start of the cluster's id. */
  readonly cluster: string;
  readonly atMs: number;
}

/** Null for a file that is no scheduled backup. */
export function parseBackupName(name: string): BackupName | null {
  const [, member = "", cluster = "", time = ""] = /^(.+)-([^-]+)-(\d{8}T\d{6}Z)\.backup$/.exec(name) ?? [];
  const atMs = Date.parse(time.replace(/(\d{4})(\d\d)(\d\dT\d\d)(\d\d)/, "$1-$2-$3:$4:"));
  return Number.isNaN(atMs) ? null : { name, member, cluster, atMs };
}

export class ScheduledBackups {
  readonly #schedule: Schedule;
  readonly #member: Source;
  readonly #logger: Logger;
  readonly #metrics: Metrics;
  /**
   * How the names of its files begin. With the cluster, so that an empty new cluster never replaces the backups from
   * which the old one could be restored.
   */
  readonly #prefix: string;
  readonly #startedMs: number;
  /** Times are milliseconds since 1970. */
  #newestMs: number | null = null;
  #failure: { readonly atMs: number; readonly message: string } | null = null;
  #running: Promise<void> | null = null;
  readonly #stop = new AbortController();

  constructor(schedule: Schedule, member: Source, logger: Logger, metrics: Metrics, nowMs = Date.now()) {
    this.#schedule = schedule;
    this.#member = member;
    this.#logger = logger;
    this.#metrics = metrics;
    this.#prefix = `${member.id}-${member.clusterId.slice(0, 8)}-`;
    this.#startedMs = nowMs;
  }

  /** Writes a backup if one is due. Never rejects. */
  async tick(nowMs = Date.now()): Promise<void> {
    if (this.#running !== null || this.#stop.signal.aborted || !this.#isDue(nowMs)) return;
    this.#running = this.#backUp(nowMs).catch((error: Error) => this.#failed(error, nowMs));
    await this.#running;
    this.#running = null;
  }

  checks(nowMs = Date.now()): readonly ReadinessCheck[] {
    return backupChecks(this.#member.id, {
      intervalMs: this.#schedule.intervalMs,
      ageMs: nowMs - (this.#newestMs ?? this.#startedMs),
      failure: this.#failure?.message ?? null,
    });
  }

  /** Abandons a backup that is under way. */
  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#running;
  }

  #isDue(nowMs: number): boolean {
    const { intervalMs } = this.#schedule;
    // The clock may have been set back.
    if (this.#failure !== null) return Math.abs(nowMs - this.#failure.atMs) >= Math.min(intervalMs, retryMs);
    return this.#newestMs === null || Math.abs(nowMs - this.#newestMs) >= intervalMs;
  }

  async #backUp(nowMs: number): Promise<void> {
    const { dir, keep } = this.#schedule;
    // A stale copy must not look like a new backup.
    const isStale = isCutOff(this.#member.staleMs());
    if (isStale && this.#newestMs !== null) return;
    await mkdir(dir, { recursive: true, mode: 0o700 });
    const own = (await readdir(dir)).filter((name) => this.#timeOf(name) !== null).toSorted();
    const complete = own.filter((name) => name.endsWith(".backup"));
    if (this.#newestMs === null) this.#setNewest(this.#timeOf(complete.at(-1) ?? ""));
    if (isStale || !this.#isDue(nowMs)) return;

    const file = join(
      dir,
      `${this.#prefix}${new Date(nowMs).toISOString().replaceAll(/[-:]|\.\d+/g, "")}.backup`,
    );
    const startedMs = performance.now();
    await saveBackup(this.#parts(), file, { signal: this.#stop.signal });
    this.#setNewest(nowMs);
    this.#failure = null;
    this.#logger.info({ file, tookMs: Math.round(performance.now() - startedMs) }, "wrote backup");
    const kept = new Set(complete.slice(Math.max(0, complete.length - keep + 1)));
    for (const name of own)
      if (!kept.has(name) && join(dir, name) !== file) await rm(join(dir, name), { force: true });
  }

  /** Null for a file that is not one of its backups, complete or left by a crash. */
  #timeOf(name: string): number | null {
    const parsed = parseBackupName(name.replace(/\.unfinished$/, ""));
    return parsed !== null && `${parsed.member}-${parsed.cluster}-` === this.#prefix ? parsed.atMs : null;
  }

  /** Opens the snapshot only once the file exists, so that a failure leaves nothing open. */
  async *#parts(): AsyncGenerator<Uint8Array> {
    for await (const part of await this.#member.backup()) {
      this.#stop.signal.throwIfAborted();
      yield part;
    }
  }

  #setNewest(atMs: number | null): void {
    this.#newestMs = atMs;
    if (atMs !== null) this.#metrics.backupWritten(atMs);
  }

  #failed({ message }: Error, atMs: number): void {
    if (this.#stop.signal.aborted) return;
    this.#failure = { atMs, message };
    this.#logger.warn({ dir: this.#schedule.dir, reason: message }, "backup failed");
  }
}
