/**
 * When the state was last restored. A provider may have changed its registration after the state was saved, and its
 * heartbeats would keep the outdated one alive. So its first heartbeat since then asks it to register again.
 */

import { keyRoots, type Key, type Put } from "../keyspace/model.ts";
import type { Registration } from "../registry/data/registration.ts";

export const lastRestoreKey = `${keyRoots.members}restored-at`;

export interface LastRestore {
  readonly clusterTime: number;
  /** Above all restored incarnations, and below all later ones. */
  readonly revision: number;
}

export function putLastRestore(clusterTime: number): Put {
  return { kind: "put", name: lastRestoreKey, value: Buffer.from(String(clusterTime)), lease: "" };
}

/** Without a restore, nothing is older than the result. */
export function readLastRestore(key: Key | null): LastRestore {
  if (key === null) return { clusterTime: 0, revision: 0 };
  return { clusterTime: Number(Buffer.from(key.value).toString()), revision: key.modRevision };
}

/** Whether the lease, or this TTL check, was last renewed before the restore. Registering renews both. */
export function isUnheardSince(
  { clusterTime, revision }: LastRestore,
  { instance, dueAt, checkDeadlines }: Registration,
  check?: string,
): boolean {
  if (instance.incarnation > revision) return false;
  if (check === undefined) return instance.hasLease && dueAt - instance.declared.ttlMs <= clusterTime;
  const position = instance.checks.findIndex(({ definition }) => definition.id === check);
  const { definition, result } = instance.checks[position] ?? {};
  if (definition?.kind !== "ttl" || result === undefined) return false;
  const heardAt = result.status === "critical" ? result.since : checkDeadlines[position]! - definition.ttlMs;
  return heardAt <= clusterTime;
}
