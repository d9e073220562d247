/**
 * Clients choose a revision, and nothing older can be read or watched any more. It is kept in a key that they do not
 * see. The registry frees memory by its own limits, which may have dropped newer revisions too.
 */

import { keyRoots } from "../../state/keyspace/model.ts";
import type { MachineView } from "../../state/machine/view.ts";
import type { Caller } from "../../serving/contract.ts";
import { allKeysResource } from "../../serving/key-resources.ts";
import type { GrpcCall } from "../../serving/listeners/grpc/method.ts";
import type { Sendable } from "../../serving/listeners/grpc/protobuf.ts";
import { etcdError } from "./errors.ts";
import { headerOf } from "./header.ts";
import type { CompactionRequest, HeaderOnly } from "./messages.ts";

const name = `${keyRoots.members}etcd-compacted`;

export async function compact(call: GrpcCall, request: CompactionRequest): Promise<Sendable<HeaderOnly>> {
  // It hides the history of all keys.
  call.caller.must("write", allKeysResource);
  const caller = call.caller.unrestricted;
  await caller.read({ consistency: "linearizable" });
  const { revision } = request;
  const { view } = caller;
  if (revision > view.revision) throw etcdError("futureRevision");
  if (revision <= firstReadable(caller)) throw etcdError("compacted");
  const { succeeded } = await caller.write({
    kind: "transaction",
    compare: [{ name, target: "modRevision", is: "=", value: view.key(name)?.modRevision ?? 0 }],
    success: [{ kind: "put", name, value: Buffer.from(String(revision)) }],
    failure: [],
  });
  // Otherwise another client has compacted at the same time, perhaps up to a later revision.
  return succeeded ? { header: headerOf(caller) } : compact(call, request);
}

/** The oldest revision that clients can read. */
export function firstReadable({ core }: Caller): number {
  const { view } = core.own;
  return Math.max(chosen(view), view.compactedRevision);
}

/** The oldest revision whose changes clients can watch. */
export function firstWatchable({ core }: Caller): number {
  const { view } = core.own;
  return Math.max(chosen(view), view.compactedRevision + 1);
}

function chosen(registry: MachineView): number {
  const key = registry.key(name);
  return key === null ? 0 : Number(Buffer.from(key.value).toString());
}
