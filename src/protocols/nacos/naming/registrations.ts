/** Registers, updates and removes instances, for gRPC and HTTP alike. An update outlives the registration under it. */

import { randomUUID } from "node:crypto";
import { nacosKeyName } from "../../../state/keyspace/configuration-keys.ts";
import { keyRoots } from "../../../state/keyspace/model.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { isCopy } from "../../../base/lib/link-marks.ts";
import type { Deregister, Register } from "../../../state/registry/commands.ts";
import { keyText } from "../../../state/registry/data/registration.ts";
import { registryLimits } from "../../../state/registry/limits.ts";
import {
  connectionSession,
  type Declaration,
  type Instance,
  type InstanceKey,
} from "../../../state/registry/model.ts";
import { hostAndPort } from "../../../base/lib/host-and-port.ts";
import type { MachineView } from "../../../state/machine/view.ts";
import type { RegistryView } from "../../../state/registry/view.ts";
import { probeDefaults, serviceCheckId } from "../../../state/registry/checks.ts";
import type { Caller } from "../../../serving/contract.ts";
import { instanceUpdate, noUpdate, updateOf, withUpdate, type Update } from "./instance-update.ts";
import {
  declarationOf,
  defaultCluster,
  heartbeatTimes,
  isPersistent,
  metadataOf,
  withStoredWeight,
  type GivenInstance,
} from "./instances.ts";
import { putRecord, recordIn } from "../records.ts";
import { clusterSettingsOf } from "./services.ts";
import { withProtocol } from "../../../state/registry/labels.ts";

/** How long an update waits for an instance that has left, as in Nacos. */
const retainedMs = 60_000;

/** Whether a gRPC connection provides the instance. */
export function isOfConnection({ session }: Instance): boolean {
  return session?.startsWith(connectionSession) === true;
}

type Registration = Pick<Register, "declared" | "session" | "health" | "monitoring">;

/**
 * `make` gets the instance that the registration replaces, and a function that lays its update over a declaration. If
 * it returns null, nothing is registered.
 */
export function register(
  caller: Caller,
  key: InstanceKey,
  make: (present: Instance | null, updated: (declared: Declaration) => Declaration) => Registration | null,
): Promise<void> {
  const { view } = caller;
  return caller.update(keyText(key), async () => {
    const found = view.instance(key);
    // Nothing is taken over from the copy that a link keeps.
    const present = found === null || isCopy(found.declared.metadata) ? null : found;
    const update =
      present === null
        ? recordIn(instanceUpdate, view.key(retainedKeyName(key)))
        : updateOf(present.declared);
    const registration = make(present, (declared) =>
      update === null ? declared : withUpdate(declared, update),
    );
    if (registration === null) return;
    const condition = { ifAbsent: found === null, ifRevision: found?.revision ?? null };
    await caller.register({ ...key, ...registration, ...condition });
  });
}

/** `withStoredWeight` for a registration. The weight of an update replaces the given one, so no list is read for it. */
export function asRegistered(
  registry: MachineView,
  present: Instance | null,
  given: GivenInstance,
): GivenInstance {
  const isUpdated = present !== null && updateOf(present.declared)?.weight !== undefined;
  return isUpdated ? given : withStoredWeight(registry, present, given);
}

/** Without heartbeats, the instance becomes unhealthy first, and is removed later. */
export async function registerWithHeartbeats(
  caller: Caller,
  key: InstanceKey,
  given: GivenInstance,
): Promise<void> {
  await register(caller, key, (present, updated) => {
    const meant = asRegistered(caller.view, present, given);
    const declared = updated(declarationOf(meant, registryLimits.ttlMsDefault));
    const { ttlMs, keepDownMs } = heartbeatLease(declared);
    return {
      declared: withProtocol("nacos", { ...declared, ttlMs }),
      session: null,
      health: { keepDownMs, checks: "" },
    };
  });
}

function heartbeatLease(declared: Declaration): { readonly ttlMs: number; readonly keepDownMs: number } {
  const { ttlMsMin, ttlMsMax } = registryLimits;
  const { instanceHeartBeatTimeOut, ipDeleteTimeout } = heartbeatTimes(metadataOf(declared));
  const ttlMs = Math.min(Math.max(instanceHeartBeatTimeOut, ttlMsMin), ttlMsMax);
  return { ttlMs, keepDownMs: Math.min(Math.max(ipDeleteTimeout - ttlMs, 0), ttlMsMax) };
}

/** As in Nacos, three timeouts or three successes change the status, and a refused connection counts at once. */
const portCheck = {
  kind: "tcp",
  ...probeDefaults,
  id: "tcp",
  intervalMs: 2_000,
  timeoutMs: 1_000,
  successesBeforePassing: 3,
  failuresBeforeWarning: 3,
  failuresBeforeCritical: 3,
  failsAtRefusal: true,
} as const;

/** For the checker `NONE`. */
const manualCheck = { kind: "external", id: "manual", name: "", notes: "", deregisterAfterMs: null } as const;

/** A persistent instance stays until it is deregistered. The checker of its cluster decides whether it is healthy. */
export async function registerPersistent(
  caller: Caller,
  key: InstanceKey,
  given: GivenInstance,
): Promise<void> {
  // The checker may have been changed at another member.
  await caller.read({ consistency: "linearizable" });
  await register(caller, key, (present, updated) => {
    const meant = asRegistered(caller.view, present, { ...given, healthy: true });
    const declared = updated(declarationOf(meant, registryLimits.ttlMsDefault));
    return persistent(caller, key, withProtocol("nacos", declared), given.healthy ?? true);
  });
}

/** Gives a persistent instance the present check of its cluster. Leaves other instances as they are. */
export function renewCheck(caller: Caller, key: InstanceKey, isHealthy?: boolean): Promise<void> {
  return register(caller, key, (present) => {
    if (present === null || present.hasLease || present.id !== hostAndPort(present.declared)) return null;
    const [check, ...others] = present.checks.filter(({ definition }) => definition.id !== serviceCheckId);
    const isOfNacos = check?.definition.id === portCheck.id || check?.definition.id === manualCheck.id;
    if (!isOfNacos || others.length > 0) return null;
    return persistent(caller, key, present.declared, isHealthy ?? check.result.status !== "critical");
  });
}

/** With a probe, `isHealthy` is only the result until the first one. */
function persistent(
  caller: Caller,
  key: InstanceKey,
  declared: Declaration,
  isHealthy: boolean,
): Registration {
  const { checker, checkPort, usesInstancePort } = clusterSettingsOf(
    caller.view,
    key,
    declared.zone ?? defaultCluster,
  );
  const definition =
    checker === "NONE" ? manualCheck : { ...portCheck, port: usesInstancePort ? null : checkPort };
  const initial = { status: isHealthy ? "passing" : "critical", output: "" } as const;
  return {
    declared,
    session: null,
    monitoring: { checks: [{ definition, initial }], hasLease: false, node: null },
  };
}

/** Also finds an instance of another protocol, which has another id than its address. */
export function instanceAt(registry: RegistryView, key: InstanceKey): Instance | null {
  const isThere = ({ declared }: Instance): boolean => hostAndPort(declared) === key.id;
  const all = registry.instances(key.namespace, key.service);
  return all.find(({ id }) => id === key.id) ?? all.find(isThere) ?? null;
}

/** Keeps the owner, the lease and the rest of the registration. Resolves with false if there is no such instance. */
export function update(
  caller: Caller,
  key: InstanceKey,
  change: (earlier: Update, present: Instance) => Update,
  { endsDrain = false } = {},
): Promise<boolean> {
  return caller.update(keyText(key), async () => {
    if (caller.view.instance(key) === null) await caller.read({ consistency: "linearizable" });
    const instance = caller.view.instance(key) ?? instanceAt(caller.view, key);
    if (instance === null) return false;
    const before = instance.declared;
    const after = withUpdate(before, change(updateOf(before) ?? noUpdate, instance));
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
    await caller.write({
      kind: "patch",
      ...key,
      id: instance.id,
      changes,
      ...condition,
      reason: "Nacos update",
    });
    return true;
  });
}

/** Succeeds too if the instance is gone, or has another incarnation. */
export async function deregister(
  caller: Caller,
  key: InstanceKey,
  which: Pick<Deregister, "incarnation" | "isDisconnect" | "afterMs">,
): Promise<void> {
  const { incarnation } = which;
  const instance = caller.view.instance(key);
  const isMeant = instance !== null && (incarnation === null || incarnation === instance.incarnation);
  const kept = isMeant ? updateOf(instance.declared) : null;
  // A full keyspace must not keep a dead instance listed.
  if (kept !== null) await retainUpdate(caller, key, kept).catch(() => {});
  const result = await caller.attempt({ kind: "deregister", ...key, ...which });
  if (!result.ok && result.code !== "not_registered" && result.code !== "superseded")
    throw new RollcallError(result.code, result.detail);
}

/** As in Nacos, only its own connection can remove an instance that a gRPC connection provides. */
export async function deregisterUnlessConnected(caller: Caller, key: InstanceKey): Promise<void> {
  const isConnected = (): boolean => {
    const instance = caller.view.instance(key);
    return instance !== null && isOfConnection(instance);
  };
  if (isConnected()) await caller.read({ consistency: "linearizable" });
  if (!isConnected()) await deregister(caller, key, { incarnation: null });
}

/** Applies to the instance if it registers within a minute. */
export async function retainUpdate(caller: Caller, key: InstanceKey, retained: Update): Promise<void> {
  const id = `${keyRoots.nacos}update/${randomUUID()}`;
  await caller.write({ kind: "grantLease", id, ttlMs: retainedMs, atEnd: "delete", data: new Uint8Array() });
  const success = [putRecord(retainedKeyName(key), retained, id)];
  await caller.write({ kind: "transaction", compare: [], success, failure: [] });
}

function retainedKeyName({ namespace, service, id }: InstanceKey): string {
  return nacosKeyName(".updates", namespace, service, id);
}
