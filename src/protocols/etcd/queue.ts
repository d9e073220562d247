/**
 * The queue by which etcd's clients share locks and elections: each puts a key with its lease below a common name,
 * and the oldest key is first. Locks and elections that the server carries out have the same keys, so both kinds of
 * clients can be mixed.
 */

import type { Key, KeyRange } from "../../state/keyspace/model.ts";
import type { GrpcCall } from "../../serving/listeners/grpc/method.ts";
import { whenThereIsRoom } from "../../serving/overload/waiting.ts";
import { etcdError } from "./errors.ts";
import { grant } from "./leases.ts";
import { byAge, QueueIndex } from "./queue-index.ts";
import { mustSeeRange } from "./rights.ts";
import { latin1, leaseNameOf, nameOf } from "./names.ts";

/** The TTL for a client that has no lease, seconds. As in etcd. */
const ttlDefault = 60;

/** A key in the queue. `revision`: the one that created it. */
export interface Place {
  readonly key: Uint8Array;
  readonly revision: number;
  readonly lease: bigint;
}

export function rangeBelow(name: Uint8Array): KeyRange {
  // "0" is the character after "/".
  return { name: `${nameOf(name)}/`, end: `${nameOf(name)}0` };
}

export function firstIn({ caller }: GrpcCall, range: KeyRange): Key | undefined {
  // Among some of the keys, another one could be the first.
  mustSeeRange(caller, range);
  let first = caller.core.shared(QueueIndex).first(range);
  if (first !== undefined) return first;
  for (const key of caller.view.keys(range)?.keys ?? [])
    if (first === undefined || byAge(key, first) < 0) first = key;
  return first;
}

/**
 * Joins the queue, or finds the place that the lease already has, and resolves when that is the first. A client that
 * gives up loses its place.
 */
export async function becomeFirst(
  call: GrpcCall,
  name: Uint8Array,
  value: Uint8Array,
  givenLease: bigint,
): Promise<Place> {
  mustSeeRange(call.caller, rangeBelow(name));
  const lease = givenLease === 0n ? (await grant(call, { ttl: ttlDefault, id: 0n })).id! : givenLease;
  const key = Buffer.from(`${latin1(name)}/${BigInt.asUintN(64, lease).toString(16)}`, "latin1");
  const stored = nameOf(key);
  const { succeeded, results, revision } = await call.caller.write({
    kind: "transaction",
    compare: [{ name: stored, target: "createRevision", is: "=", value: 0 }],
    success: [{ kind: "put", name: stored, value, lease: leaseNameOf(lease) }],
    failure: [{ kind: "read", name: stored }],
  });
  const [before] = results;
  const taken = succeeded || before?.kind !== "read" ? revision : before.keys[0]!.createRevision;
  const place = { key, revision: taken, lease };
  try {
    await untilFirst(call, rangeBelow(name), place);
  } catch (error) {
    // The client may have gone, or lost its token.
    await leave({ caller: call.caller.core.own }, place);
    throw error;
  }
  return place;
}

/** Leaves the queue. Returns whether the client still had its place. */
export async function leave(
  call: Pick<GrpcCall, "caller">,
  { key, revision }: Omit<Place, "lease">,
): Promise<boolean> {
  const name = nameOf(key);
  const { succeeded } = await call.caller.write({
    kind: "transaction",
    compare: [{ name, target: "createRevision", is: "=", value: revision }],
    success: [{ kind: "delete", name }],
    failure: [],
  });
  return succeeded;
}

async function untilFirst(call: GrpcCall, range: KeyRange, { key, revision }: Place): Promise<void> {
  /** Throws if the place has ended with its lease. A key that was created again has another place. */
  const isFirst = (): boolean => {
    if (call.caller.view.key(nameOf(key))?.createRevision !== revision) throw etcdError("sessionExpired");
    return firstIn(call, range)?.createRevision === revision;
  };
  if (isFirst()) return;
  const subscription = await whenThereIsRoom(call.caller, call.stayOpen);
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const look = (): void => {
    try {
      if (isFirst()) resolve();
    } catch (error) {
      reject(error);
    }
  };
  const unfollow = call.caller.core.shared(QueueIndex).follow(range, revision, look);
  look();
  subscription.onEnd((over) => reject(over.cause === "closed" ? etcdError("timedOut") : over.error));
  await promise.finally(unfollow);
}
