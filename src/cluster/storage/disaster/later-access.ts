/** The tokens and anonymous grants that a member had after a backup was made. A restore keeps their revocations. */

import { existsSync } from "node:fs";
import { accessIn, type Access } from "../../../state/machine/restore.ts";
import { isAtLeast } from "../../raft/entry.ts";
import type { EntryId } from "../../raft/types.ts";
import { StorageRefusal } from "../refusal.ts";
import { hasData } from "../seed.ts";
import { readSurvivor, type Survivor } from "./survivors.ts";

export { accessIn, type Access };

export interface TokenChoice {
  /** The backup's tokens are removed, unless they are in here. */
  readonly access: Access;
  /** Up to which log entry this knows of revocations, or null. The member that knows most begins the new cluster. */
  readonly knownAt: EntryId | null;
}

/** Returns the reason if the folder does not know what has happened since the backup. */
export async function readLaterAccess(
  backup: Pick<Survivor, "clusterId" | "last">,
  folder: string,
): Promise<TokenChoice | string> {
  if (!existsSync(folder) || !hasData(folder)) return `${folder} has no data`;
  try {
    const { clusterId, last, damage, records } = await readSurvivor(folder);
    if (clusterId !== backup.clusterId) return `${folder} belongs to another cluster`;
    if (!isAtLeast(last, backup.last)) return `${folder} is older than the backup`;
    const all = damage.length === 0 ? records() : null;
    return all === null ? `${folder} is damaged` : { access: accessIn(all), knownAt: last };
  } catch (error) {
    if (error instanceof StorageRefusal) return error.message;
    throw error;
  }
}
