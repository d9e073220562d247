/** The services `Lock` and `Election`, for clients that leave these to the server, such as jetcd. */

import type { Key } from "../../state/keyspace/model.ts";
import { isBlocked } from "../../base/net/slow-reader.ts";
import type { GrpcCall, Stream } from "../../serving/listeners/grpc/method.ts";
import type { Sendable } from "../../serving/listeners/grpc/protobuf.ts";
import { etcdError } from "./errors.ts";
import { headerOf } from "./header.ts";
import { deleteRange } from "./writes.ts";
import type {
  CampaignRequest,
  CampaignResponse,
  HeaderOnly,
  LeaderKey,
  LeaderRequest,
  LeaderResponse,
  LockRequest,
  LockResponse,
  ProclaimRequest,
  ResignRequest,
  UnlockRequest,
} from "./messages.ts";
import { keyValueOf, leaseNameOf, nameOf } from "./names.ts";
import { becomeFirst, firstIn, leave, rangeBelow } from "./queue.ts";
import { QueueIndex } from "./queue-index.ts";
import { mustSeeRange } from "./rights.ts";

export async function lock(call: GrpcCall, { name, lease }: LockRequest): Promise<Sendable<LockResponse>> {
  const { key } = await becomeFirst(call, name, new Uint8Array(), lease);
  return { header: headerOf(call.caller), key };
}

export async function unlock(call: GrpcCall, { key }: UnlockRequest): Promise<Sendable<HeaderOnly>> {
  const { header = null } = await deleteRange(call, { key, rangeEnd: new Uint8Array(), prevKv: false });
  return { header };
}

export async function campaign(
  call: GrpcCall,
  { name, lease, value }: CampaignRequest,
): Promise<Sendable<CampaignResponse>> {
  const place = await becomeFirst(call, name, value, lease);
  const leader = { name, key: place.key, rev: place.revision, lease: place.lease };
  // The session may have campaigned before, with another value.
  const present = call.caller.view.key(nameOf(place.key));
  const isSame = present !== null && Buffer.compare(present.value, value) === 0;
  return { header: isSame ? headerOf(call.caller) : await announce(call, leader, value), leader };
}

export async function proclaim(
  call: GrpcCall,
  { leader, value }: ProclaimRequest,
): Promise<Sendable<HeaderOnly>> {
  return { header: await announce(call, known(leader), value) };
}

async function announce(
  call: GrpcCall,
  { key, rev, lease }: LeaderKey,
  value: Uint8Array,
): Promise<HeaderOnly["header"]> {
  const name = nameOf(key);
  const { succeeded, revision } = await call.caller.write({
    kind: "transaction",
    compare: [{ name, target: "createRevision", is: "=", value: rev }],
    success: [{ kind: "put", name, value, lease: leaseNameOf(lease) }],
    failure: [],
  });
  if (!succeeded) throw etcdError("notLeader");
  return headerOf(call.caller, revision);
}

function known(leader: LeaderKey | null): LeaderKey {
  if (leader === null) throw etcdError("leaderMissing");
  return leader;
}

export async function resign(call: GrpcCall, { leader }: ResignRequest): Promise<Sendable<HeaderOnly>> {
  const { key, rev } = known(leader);
  await leave(call, { key, revision: rev });
  return { header: headerOf(call.caller) };
}

export async function leaderOf(call: GrpcCall, { name }: LeaderRequest): Promise<Sendable<LeaderResponse>> {
  await call.caller.read({ consistency: "linearizable" });
  const first = firstIn(call, rangeBelow(name));
  if (first === undefined) throw etcdError("noElectedLeader");
  return { header: headerOf(call.caller), kv: keyValueOf(first) };
}

/** Sends the present leader, and each new one. A client that reads too slowly misses some. */
export async function observe(call: GrpcCall, stream: Stream<LeaderRequest, LeaderResponse>): Promise<void> {
  const { caller } = call;
  const { output } = stream;
  for await (const { name } of stream.requests) {
    await call.caller.read({ consistency: "linearizable" });
    const range = rangeBelow(name);
    let sent: Key | undefined;
    const ended = Promise.withResolvers<void>();
    const sendLeader = (): void => {
      try {
        const first = firstIn(call, range);
        if (first === undefined || isBlocked(stream) || first.modRevision === sent?.modRevision) return;
        sent = first;
        stream.send({ header: headerOf(caller, first.modRevision), kv: keyValueOf(first) });
      } catch (error) {
        ended.reject(error);
      }
    };
    mustSeeRange(caller, range);
    call.stayOpen().onEnd(() => ended.resolve());
    const unfollow = caller.core.shared(QueueIndex).follow(range, "leader", sendLeader);
    sendLeader();
    output.on("drain", sendLeader);
    await ended.promise.finally(unfollow);
    return;
  }
}
