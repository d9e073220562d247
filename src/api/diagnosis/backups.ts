/** Whether a member's scheduled backups work. */

import type { ReadinessCheck } from "../types.ts";
import { timeInWords } from "../../base/lib/in-words.ts";

export interface BackupFacts {
  readonly intervalMs: number;
  /** The age of the newest backup. Without one, the time since the member began to serve. */
  readonly ageMs: number;
  /** Why the last attempt failed; null if it did not. */
  readonly failure: string | null;
}

/** One missed backup is tolerated, because a backup takes time. The member is still ready. */
export function backupChecks(
  id: string,
  { intervalMs, ageMs, failure }: BackupFacts,
): readonly ReadinessCheck[] {
  if (failure === null && ageMs <= 2 * intervalMs) return [];
  const detail =
    failure === null
      ? `no backup of ${id} was written for ${timeInWords(ageMs)}`
      : `the last backup of ${id} failed: ${failure}`;
  return [{ name: "backup", ok: true, detail, code: "backup_overdue", member: id }];
}

/** For a cluster that began empty, although its folder for backups has those of an earlier one. */
export function earlierBackupsCheck(id: string, [newest, ...older]: readonly string[]): ReadinessCheck {
  // After two empty starts, the newest backup is empty too.
  const more = older.length === 0 ? "" : `. The clusters before that one have left ${older.join(", ")}`;
  const detail = `this cluster began empty, but ${id} has backups of an earlier one. The newest is ${newest}${more}`;
  return { name: "earlier_backups", ok: true, detail, code: "earlier_backups", member: id };
}
