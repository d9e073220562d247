/** Deletes the keys of a folder that were announced to the user, as `rollcall keys delete --prefix` does. */

import { deletionBatches, type KeyStoreName } from "../../api/key-stores.ts";
import type { Json, ListedKey } from "../../api/types.ts";
import { queryString } from "../../client/cluster/paths.ts";
import { ask } from "../api.ts";
import { hasCode } from "./refusal.ts";

export interface Folder {
  readonly store: KeyStoreName;
  readonly prefix: string;
  /** Stops the work between two requests. */
  readonly left: AbortSignal;
}

export async function keysIn({ store, prefix, left }: Folder): Promise<readonly ListedKey[]> {
  const keys: ListedKey[] = [];
  let cursor: string | undefined;
  do {
    const query = queryString({ prefix, cursor, limit: 1_000, consistency: "linearizable" });
    const page = await ask<Json<"keyPage">>(`/v1/keys/${store}${query}`);
    keys.push(...page.keys);
    cursor = page.next;
  } while (cursor !== undefined && !left.aborted);
  return keys;
}

/** The keys of `now` that are new, or have changed. */
export function changedSince(
  now: readonly ListedKey[],
  announced: readonly ListedKey[],
): readonly ListedKey[] {
  const revisions = new Map(announced.map(({ key, revision }) => [key, revision]));
  return now.filter(({ key, revision }) => revisions.get(key) !== revision);
}

/**
 * Deletes those of `announced` that have not changed, and resolves with the keys that the folder has afterwards. A key that is
 * gone counts as deleted, so this can be repeated after a lost response.
 */
export async function deleteAnnounced(
  folder: Folder,
  announced: readonly ListedKey[],
  onProgress: (remaining: number) => void,
): Promise<readonly ListedKey[]> {
  for (let wanted = announced; ;) {
    const refused = await deleteUntilRefused(folder, wanted, onProgress);
    const now = await keysIn(folder);
    const remaining = deletable(folder.store, now, announced);
    if (remaining.length === 0 || folder.left.aborted) return now;
    // The list does not explain the refusal. An ACL may hide the children of a node.
    if (refused !== null && remaining.length >= wanted.length) throw refused;
    wanted = remaining;
  }
}

/** Resolves with the error if a key has changed. */
async function deleteUntilRefused(
  { store, left }: Folder,
  wanted: readonly ListedKey[],
  onProgress: (remaining: number) => void,
): Promise<Error | null> {
  let remaining = wanted.length;
  for (const batch of deletionBatches(store, wanted)) {
    if (left.aborted) break;
    const keys = batch.map(({ key, revision }) => ({ key, ifRevision: revision }));
    try {
      await ask(`/v1/keys/${store}/delete`, { method: "POST", body: { keys } });
    } catch (error) {
      if (hasCode(error, "precondition_failed") || hasCode(error, "conflict")) return error as Error;
      throw error;
    }
    onProgress((remaining -= batch.length));
  }
  return null;
}

/** A ZooKeeper node that stays keeps its ancestors. */
function deletable(
  store: KeyStoreName,
  now: readonly ListedKey[],
  announced: readonly ListedKey[],
): readonly ListedKey[] {
  const staying = new Set<string>();
  for (const { key } of changedSince(now, announced)) {
    staying.add(key);
    if (store === "zookeeper") for (const { index } of key.matchAll(/\//g)) staying.add(key.slice(0, index));
  }
  return now.filter(({ key }) => !staying.has(key));
}
