/** Registers, updates and removes instances, for gRPC and HTTP alike. An update outlives the registration under it. */

import { randomUUID } from "node:crypto";
import { nacosKeyName } from "../../keyspace/configuration-keys.ts";
import { keyRoots } from "../../keyspace/model.ts";
import { RollcallError, type ErrorCode } from "../../lib/errors.ts";
import { isCopy } from "../../lib/link-marks.ts";
import type { Deregister, Register } from "../../registry/commands.ts";
import { registryLimits } from "../../registry/limits.ts";
import {
  connectionSession,
  type Declaration,
  type HealthRules,
  type Instance,
  type InstanceKey,
} from "../../registry/model.ts";
import { isInForce } from "../../state/versions.ts";
import { hostAndPort } from "../../lib/host-and-port.ts";
import type { RegistryView } from "../../registry/view.ts";
import { submit } from "../../serving/submit.ts";
import type { ChecksToRun } from "../consul/checks/definitions.ts";
import type { Writer } from "./change-keys.ts";
import { instanceUpdate, noUpdate, updateOf, withUpdate, type Update } from "./instance-update.ts";
import { declarationOf, heartbeatTimes, isPersistent, metadataOf, type GivenInstance } from "./instances.ts";
import { putRecord, recordIn } from "./records.ts";

/** How long an update waits for an instance that has left, as in Nacos. */
const parkedMs = 60_000;

/** Whether a gRPC connection provides the instance. */
export function isOfConnection({ session }: Instance): boolean {
  return session?.startsWith(connectionSession) === true;
}

type Registration = Pick<Register, "declared" | "session" | "health">;

/**
 * `make` gets the instance that the registration replaces, and a function that lays its update over a declaration. If
 * it returns null, nothing is registered.
 */
export function register(
  writer: Writer,
  key: InstanceKey,
  make: (present: Instance | null, updated: (declared: Declaration) => Declaration) => Registration | null,
): Promise<Instance | null> {
  const { registry } = writer.member;
  return untilUncontested(writer, async () => {
    const found = registry.instance(key);
    // Nothing is taken over from the copy that a link keeps.
    const present = found === null || isCopy(found.declared.metadata) ? null : found;
    const update =
      present === null
        ? recordIn(instanceUpdate, registry.key(parkedKeyName(key)))
        : updateOf(present.declared);
    const registration = make(present, (declared) =>
      update === null ? declared : withUpdate(declared, update),
    );
    if (registration === null) return null;
    const condition = { ifAbsent: found === null, ifRevision: found?.revision ?? null };
    return (await submit(writer, { kind: "register", ...key, ...registration, ...condition })).instance;
  });
}

/** Without heartbeats, the instance becomes unhealthy first, and is removed later. */
export async function registerWithHeartbeats(
  writer: Writer,
  key: InstanceKey,
  given: GivenInstance,
): Promise<void> {
  await register(writer, key, (_, updated) => {
    const declared = updated(declarationOf(given, registryLimits.ttlMsDefault));
    const { ttlMs, keepDownMs } = heartbeatLease(declared);
    return { declared: { ...declared, ttlMs }, session: null, health: { keepDownMs, checks: "" } };
  });
}

function heartbeatLease(declared: Declaration): { readonly ttlMs: number; readonly keepDownMs: number } {
  const { ttlMsMin, ttlMsMax } = registryLimits;
  const { instanceHeartBeatTimeOut, ipDeleteTimeout } = heartbeatTimes(metadataOf(declared));
  const ttlMs = Math.min(Math.max(instanceHeartBeatTimeOut, ttlMsMin), ttlMsMax);
  return { ttlMs, keepDownMs: Math.min(Math.max(ipDeleteTimeout - ttlMs, 0), ttlMsMax) };
}

/** A persistent instance has no heartbeats. Its lease is renewed each time that its port accepts a connection. */
export async function registerPersistent(
  writer: Writer,
  key: InstanceKey,
  given: GivenInstance,
): Promise<void> {
  // One check may fail, and a new leader needs time to begin.
  const declared = declarationOf(given, 10_000);
  const targets = [{ kind: "tcp", host: declared.host, port: declared.port }] as const;
  const checks = JSON.stringify({ intervalMs: 2_000, timeoutMs: 1_000, targets } satisfies ChecksToRun);
  const health: HealthRules = { keepDownMs: registryLimits.ttlMsMax, checks };
  await register(writer, key, (_, updated) => ({ declared: updated(declared), session: null, health }));
}

/** Also finds an instance of another protocol, which has another id than its address. */
export function instanceAt(registry: RegistryView, key: InstanceKey): Instance | null {
  const isThere = ({ declared }: Instance): boolean => hostAndPort(declared) === key.id;
  return registry.instance(key) ?? registry.instances(key.namespace, key.service).find(isThere) ?? null;
}

/** Keeps the owner, the lease and the rest of the registration. Resolves with false if there is no such instance. */
export function update(
  writer: Writer,
  key: InstanceKey,
  change: (earlier: Update) => Update,
  { endsDrain = false } = {},
): Promise<boolean> {
  const { member, options } = writer;
  return untilUncontested(writer, async () => {
    if (member.registry.instance(key) === null) await awaitLatest(writer);
    const instance = instanceAt(member.registry, key);
    if (instance === null) return false;
    const before = instance.declared;
    const after = withUpdate(before, change(updateOf(before) ?? noUpdate));
    const { version, weight, status } = after;
    // In a patch, the last value of a key counts.
    const metadata = [...before.metadata.map(([name]) => [name, null] as const), ...after.metadata];
    const { ttlMs } = heartbeatLease(after);
    const hasNewTimeout =
      !isOfConnection(instance) && !isPersistent(instance) && ttlMs !== heartbeatLease(before).ttlMs;
    const changes = {
      version,
      weight,
      status,
      metadata,
      ...(hasNewTimeout && { ttlMs }),
      ...(endsDrain && instance.drain !== null && { drained: false }),
    };
    const condition = { incarnation: null, ifRevision: instance.revision };
    await submit(
      { member, options },
      { kind: "patch", ...key, id: instance.id, changes, ...condition, reason: "Nacos update" },
    );
    return true;
  });
}

/** Resolves when this member has applied every write that was acknowledged before the call. */
export function awaitLatest({ member, options }: Writer): Promise<void> {
  return member.read({
    consistency: "linearizable",
    waitMs: options.timeoutMs,
    minRevision: null,
    maxStaleMs: null,
  });
}

/** Succeeds too if the instance is gone, or has another incarnation. */
export async function deregister(
  writer: Writer,
  key: InstanceKey,
  which: Pick<Deregister, "incarnation" | "isDisconnect">,
): Promise<void> {
  const { incarnation } = which;
  const instance = writer.member.registry.instance(key);
  const isMeant = instance !== null && (incarnation === null || incarnation === instance.incarnation);
  const kept = isMeant ? updateOf(instance.declared) : null;
  // A full keyspace must not keep a dead instance listed.
  if (kept !== null) await parkUpdate(writer, key, kept).catch(() => {});
  const result = await writer.member.submit(
    {
      kind: "deregister",
      ...key,
      incarnation,
      ...(isInForce("lastingDrains", writer.member.registry) && which),
    },
    writer.options,
  );
  if (!result.ok && result.code !== "not_registered" && result.code !== "superseded")
    throw new RollcallError(result.code, result.detail);
}

/** As in Nacos, only its own connection can remove an instance that a gRPC connection provides. */
export async function deregisterUnlessConnected(writer: Writer, key: InstanceKey): Promise<void> {
  const isConnected = (): boolean => {
    const instance = writer.member.registry.instance(key);
    return instance !== null && isOfConnection(instance);
  };
  if (isConnected()) await awaitLatest(writer);
  if (!isConnected()) await deregister(writer, key, { incarnation: null });
}

/** Applies to the instance if it registers within a minute. */
export async function parkUpdate(writer: Writer, key: InstanceKey, parked: Update): Promise<void> {
  const id = `${keyRoots.nacos}update/${randomUUID()}`;
  await submit(writer, { kind: "grantLease", id, ttlMs: parkedMs, atEnd: "delete", data: new Uint8Array() });
  const success = [putRecord(parkedKeyName(key), parked, id)];
  await submit(writer, { kind: "transaction", compare: [], success, failure: [] });
}

function parkedKeyName({ namespace, service, id }: InstanceKey): string {
  return nacosKeyName(".updates", namespace, service, id);
}

const contested: readonly ErrorCode[] = ["precondition_failed", "not_registered"];

/** Repeats a conditional write that has met another change. This member has applied that change by then. */
async function untilUncontested<Result>({ options }: Writer, write: () => Promise<Result>): Promise<Result> {
  const endsAtMs = performance.now() + options.timeoutMs;
  for (;;) {
    try {
      return await write();
    } catch (error) {
      const isContested = error instanceof RollcallError && contested.includes(error.code);
      if (!isContested || performance.now() > endsAtMs) throw error;
    }
  }
}
