/** Leases: keys with a lease are deleted when it ends. TTLs are in seconds. */

import { randomInt } from "node:crypto";
import { keyspaceLimits } from "../../state/keyspace/limits.ts";
import { keyRoots } from "../../state/keyspace/model.ts";
import type { Caller } from "../../serving/contract.ts";
import { allKeysResource } from "../../serving/access/key-resources.ts";
import { mayUseLease } from "../../serving/access/lease-owners.ts";
import { timeouts } from "../../serving/limits.ts";
import { renewalError } from "../../serving/member.ts";
import { drained, isBlocked } from "../../base/net/slow-reader.ts";
import { LongResponse, type GrpcCall, type Stream } from "../../serving/listeners/grpc/method.ts";
import { etcdError, toEtcdError } from "./errors.ts";
import { headerOf } from "./header.ts";
import type {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseLeasesResponse,
  LeaseRevokeRequest,
  HeaderOnly,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
} from "./messages.ts";
import { bytesOf, leaseIdOf, leaseNameOf } from "./names.ts";
import type { Sendable } from "../../serving/listeners/grpc/protobuf.ts";
import { compareText } from "../../base/lib/names.ts";
import { filterInSteps, sortInSteps } from "../../base/lib/steps.ts";
import { inTurns } from "../../serving/overload/long-work.ts";
import { isStandIn, standInId } from "../../state/keyspace/ended-sessions.ts";

/** Shorter leases become this long. As in etcd. */
const ttlMin = 2;

export async function grant(
  call: GrpcCall,
  request: LeaseGrantRequest,
): Promise<Sendable<LeaseGrantResponse>> {
  const ttl = Math.max(request.ttl, ttlMin);
  if (ttl * 1_000 > keyspaceLimits.leaseTtlMsMax) throw etcdError("ttlTooLarge");
  const id = request.id === 0n ? randomId() : request.id;
  // A mutex names its key after its lease. It would take the restored key for its own, and lose it without notice.
  const standIn = standInId(nameOf(id));
  if (isStandIn(call.caller.view.lease(standIn)))
    await call.caller.attempt({ kind: "revokeLease", id: standIn });
  const { revision } = await call.caller.write({
    kind: "grantLease",
    id: nameOf(id),
    ttlMs: ttl * 1_000,
    atEnd: "delete",
    data: new Uint8Array(),
  });
  return { header: headerOf(call.caller, revision), id, ttl };
}

/** Positive, because some clients take a negative one for an error. */
function randomId(): bigint {
  return (BigInt(randomInt(2 ** 31)) << 32n) | BigInt(randomInt(1, 2 ** 32));
}

function nameOf(id: bigint): string {
  const name = leaseNameOf(id);
  if (name === "") throw etcdError("leaseNotFound");
  return name;
}

export async function revoke(call: GrpcCall, { id }: LeaseRevokeRequest): Promise<Sendable<HeaderOnly>> {
  const { revision } = await call.caller.write({ kind: "revokeLease", id: nameOf(id) });
  return { header: headerOf(call.caller, revision) };
}

export async function timeToLive(
  call: GrpcCall,
  { id, keys }: LeaseTimeToLiveRequest,
): Promise<Sendable<LeaseTimeToLiveResponse>> {
  await call.caller.read({ consistency: "linearizable" });
  const { caller } = call;
  const lease = id === 0n ? null : caller.view.lease(nameOf(id));
  const response = { header: headerOf(caller), id };
  if (lease === null) return { ...response, ttl: -1 };
  return {
    ...response,
    ttl: Math.max(0, Math.floor((lease.dueAt - caller.member.clusterNow()) / 1_000)),
    grantedTtl: lease.ttlMs / 1_000,
    keys: keys ? lease.keys().map(bytesOf) : [],
  };
}

export async function leases(call: GrpcCall): Promise<LongResponse<LeaseLeasesResponse>> {
  await call.caller.read({ consistency: "linearizable" });
  const { caller } = call;
  const [header, all] = [headerOf(caller), caller.view.leases(keyRoots.etcd)];
  const known = await inTurns(
    filterInSteps(all, ({ owner }) => isListedFor(caller, owner)),
    caller,
  );
  const sorted = await inTurns(
    sortInSteps(known, (left, right) => compareText(left.id, right.id)),
    caller,
  );
  const listed = sorted.values().map(({ id }) => ({ id: leaseIdOf(id) }));
  return new LongResponse<LeaseLeasesResponse>({ header, ...(known.length > 0 && { leases: listed }) });
}

function isListedFor(caller: Caller, owner: string | null): boolean {
  return caller.rights.sees(allKeysResource) || (owner !== null && mayUseLease(caller, owner));
}

type KeepAlives = Stream<LeaseKeepAliveRequest, LeaseKeepAliveResponse>;

/**
 * Leases do not wait for each other, so that many renewals are committed together.
 *
 * The Go client repeats a renewal twice a second until it has a response, so a slow member would get ever more work.
 * Therefore the repeats that arrive during a renewal share the next one. The running one may be older than they are.
 */
export async function keepAlive(call: GrpcCall, stream: KeepAlives): Promise<void> {
  const running = new Map<bigint, { waiting: number; done?: Promise<void> }>();
  const renewForAll = async (id: bigint, requests: { waiting: number }): Promise<void> => {
    try {
      while (requests.waiting > 0) {
        const count = requests.waiting;
        requests.waiting = 0;
        const response = await renew(call, id);
        for (let sent = 0; sent < count; sent += 1) stream.send(response);
        call.stayOpen().renewed();
      }
    } catch (error) {
      stream.end(toEtcdError(error, call.headers));
    }
    running.delete(id);
  };
  for await (const { id } of stream.requests) {
    const requests = running.get(id) ?? { waiting: 0 };
    requests.waiting += 1;
    running.set(id, requests);
    requests.done ??= renewForAll(id, requests);
    if (isBlocked(stream)) await drained(stream);
  }
  for (const { done } of running.values()) await done;
}

async function renew({ caller }: GrpcCall, id: bigint): Promise<Sendable<LeaseKeepAliveResponse>> {
  // A client may conclude that the lease was there at this revision, so it must not be a later one.
  const header = headerOf(caller);
  if (id === 0n) return { header, id, ttl: 0 };
  // A timeout ends the stream, with the keep-alives of all its leases. A late response helps for as long as the TTL.
  const ttlMs = caller.view.lease(nameOf(id))?.ttlMs ?? 0;
  const timeoutMs = Math.min(Math.max(ttlMs, timeouts.writeMsDefault), timeouts.writeMsMax);
  const renewed = await caller.renewLease(nameOf(id), timeoutMs);
  if (!renewed.ok && renewed.code !== "not_found") throw renewalError(renewed);
  // A TTL of 0 means that the lease has ended.
  const ttl = renewed.ok ? Math.ceil(renewed.ttlMs / 1_000) : 0;
  return { header, id, ttl };
}
