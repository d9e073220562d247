/**
 * Clients choose a revision, and nothing older can be read or watched any more. It is kept in a key that they do not
 * see. The registry frees memory by its own limits, which may have dropped newer revisions too.
 */

import type { Caller } from "../../serving/contract.ts";
import { allKeysResource } from "../../serving/access/key-resources.ts";
import type { GrpcCall } from "../../serving/listeners/grpc/method.ts";
import type { Sendable } from "../../serving/listeners/grpc/protobuf.ts";
import { changeRecord, readRecord } from "../common/records.ts";
import { etcdError } from "./errors.ts";
import { headerOf } from "./header.ts";
import type { CompactionRequest, HeaderOnly } from "./messages.ts";

const record = "etcd-compacted";

export async function compact(
  { caller }: GrpcCall,
  { revision }: CompactionRequest,
): Promise<Sendable<HeaderOnly>> {
  // It hides the history of all keys.
  caller.must("write", allKeysResource);
  await caller.read({ consistency: "linearizable" });
  await changeRecord(caller, record, () => {
    if (revision > caller.view.revision) throw etcdError("futureRevision");
    if (revision <= firstReadable(caller)) throw etcdError("compacted");
    return Buffer.from(String(revision));
  });
  return { header: headerOf(caller) };
}

/** The oldest revision that clients can read. */
export function firstReadable(caller: Caller): number {
  return Math.max(chosen(caller), caller.view.compactedRevision);
}

/** The oldest revision whose changes clients can watch. */
export function firstWatchable(caller: Caller): number {
  return Math.max(chosen(caller), caller.view.compactedRevision + 1);
}

/**
 * The `compact_revision` for a watch of idle keys. Clients such as APISIX read their keys again, and then keep
 * watching from this revision. Once the registry drops changes, it drops its oldest revision at the next write. The
 * middle of its history lasts much longer.
 */
export function revisionToResume(caller: Caller): number {
  const { compactedRevision, revision } = caller.view;
  if (chosen(caller) >= compactedRevision) return firstWatchable(caller);
  return Math.floor((compactedRevision + revision) / 2) + 1;
}

function chosen(caller: Caller): number {
  const key = readRecord(caller, record);
  return key === null ? 0 : Number(Buffer.from(key.value).toString());
}
