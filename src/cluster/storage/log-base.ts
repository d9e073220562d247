/** Where a log begins after compaction (thesis §5), in the form in which log and snapshot store it. */

import type { FieldReader } from "../../base/lib/message-pack.ts";
import { noMembership } from "../raft/membership.ts";
import { readSnapshotMeta, snapshotMetaToArray } from "../raft/wire.ts";
import type { LogBase } from "../raft/types.ts";

/** The base of a log that was never compacted. */
export const emptyBase: LogBase = {
  last: { term: 0, index: 0 },
  clusterTime: 0,
  membership: noMembership,
  membershipIndex: 0,
  lastGraceAt: -1,
};

export function baseToArray(base: LogBase): unknown[] {
  return snapshotMetaToArray({ ...base, id: "base" });
}

export function readBase(fields: FieldReader): LogBase {
  const { id: _, ...base } = readSnapshotMeta(fields);
  return base;
}
