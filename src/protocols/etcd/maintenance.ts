/** The maintenance calls of etcd. Where Rollcall has a command of its own, the refusal names it. */

import { crc32 } from "node:zlib";
import { rollcall } from "../../base/lib/own-command.ts";
import { forEachInSteps } from "../../base/lib/steps.ts";
import { inTurns } from "../../serving/overload/long-work.ts";
import { timeouts } from "../../serving/limits.ts";
import { GrpcError } from "../../serving/listeners/grpc/errors.ts";
import type { GrpcCall } from "../../serving/listeners/grpc/method.ts";
import type { Sendable } from "../../serving/listeners/grpc/protobuf.ts";
import { firstReadable } from "./compaction.ts";
import { etcdError } from "./errors.ts";
import { headerOf, numberOf } from "./header.ts";
import {
  alarmActions,
  alarmTypes,
  type AlarmRequest,
  type AlarmResponse,
  type HashKvRequest,
  type HashKvResponse,
  type HeaderOnly,
  type MoveLeaderRequest,
} from "./messages.ts";
import { allKeys } from "./names.ts";
import { mustSeeRange } from "./rights.ts";

/** Clients ask for alarms to learn whether this member is healthy, and ask another one after an error. */
export async function alarm(call: GrpcCall, { action }: AlarmRequest): Promise<Sendable<AlarmResponse>> {
  if (action === alarmActions.activate) throw instead("doctor");
  const { header = null } = await done(call);
  const { bytes, bytesMax, valueBytesMax } = call.caller.view.keyspaceUse;
  // It ends by itself when keys are deleted, so there is nothing to deactivate.
  const isFull = action === alarmActions.get && bytes + valueBytesMax > bytesMax;
  const memberId = numberOf(call.caller.member.id);
  return { header, alarms: isFull ? [{ memberId, alarm: alarmTypes.noSpace }] : [] };
}

/** Handles calls for work that Rollcall does by itself, or does not need. */
export async function done(call: GrpcCall): Promise<Sendable<HeaderOnly>> {
  await call.caller.read({ consistency: "linearizable" });
  return { header: headerOf(call.caller) };
}

export async function moveLeader(
  call: GrpcCall,
  { targetId }: MoveLeaderRequest,
): Promise<Sendable<HeaderOnly>> {
  const { caller } = call;
  const { members } = await caller.member.cluster();
  const target = members.find(({ id }) => numberOf(id) === BigInt.asUintN(64, targetId));
  if (target === undefined) throw etcdError("badTransferee");
  await caller.cluster.transferLeadership(target.id, timeouts.writeMsDefault);
  return { header: headerOf(caller) };
}

/** The same on every member for the same revision. */
export async function hashKv(call: GrpcCall, { revision }: HashKvRequest): Promise<Sendable<HashKvResponse>> {
  mustSeeRange(call.caller, allKeys);
  await call.caller.read({ consistency: "linearizable" });
  const { view } = call.caller;
  if (revision > view.revision) throw etcdError("futureRevision");
  const at = revision > 0 ? revision : view.revision;
  const compactRevision = firstReadable(call.caller);
  const found = at < compactRevision ? null : view.keys(allKeys, { at });
  if (found === null) throw etcdError("compacted");
  let hash = 0;
  const hashing = forEachInSteps(found.keys, ({ name, createRevision, modRevision, version, value }) => {
    hash = crc32(value, crc32(`${name}\0${createRevision} ${modRevision} ${version}\0`, hash));
  });
  await inTurns(hashing, call.caller);
  return { header: headerOf(call.caller), hash, compactRevision, hashRevision: at };
}

function instead(command: string): GrpcError {
  return new GrpcError(
    "unimplemented",
    `etcdserver: Rollcall has its own command for this: ${rollcall} ${command}`,
  );
}

/** The methods that are refused, and the command of Rollcall that does it. */
export const ownCommands: Readonly<Record<string, string>> = {
  "Maintenance/Snapshot": "backup",
  "Cluster/MemberAdd": "members add",
  "Cluster/MemberRemove": "members remove",
  "Cluster/MemberUpdate": "members replace",
  "Cluster/MemberPromote": "members promote",
  "Auth/AuthEnable": "tokens add",
  "Auth/AuthDisable": "tokens remove",
  "Auth/UserAdd": "tokens add",
  "Auth/UserGet": "tokens list",
  "Auth/UserDelete": "tokens remove",
  "Auth/UserChangePassword": "tokens rotate",
  "Auth/UserGrantRole": "tokens add",
  "Auth/UserRevokeRole": "tokens add",
  "Auth/RoleAdd": "tokens add",
  "Auth/RoleGet": "tokens list",
  "Auth/RoleDelete": "tokens remove",
  "Auth/RoleGrantPermission": "tokens add",
  "Auth/RoleRevokePermission": "tokens add",
};

export function refuse(command: string): () => never {
  return () => {
    throw instead(command);
  };
}
