/** Handles the writes of Eureka's clients: registrations, heartbeats, metadata, and status overrides. */

import { RollcallError } from "../../base/lib/errors.ts";
import { isCopy } from "../../base/lib/link-marks.ts";
import type { HttpCall } from "../../serving/listeners/http/endpoint.ts";
import type { HttpResponse } from "../../serving/listeners/http/response.ts";
import { bodySizes, readText } from "../../serving/listeners/http/body.ts";
import type { Patch } from "../../state/registry/commands.ts";
import type { Instance, InstanceKey, InstanceStatus } from "../../state/registry/model.ts";
import { invalidArgument } from "../../serving/input/invalid.ts";
import { policies } from "../../serving/policy.ts";
import { serviceResource } from "../../serving/access/rights.ts";
import { overrideStatusOf } from "../common/services.ts";
import { serviceInPath } from "./applications.ts";
import { fieldsOf, prefixes } from "./fields.ts";
import { readInstance, splitMetadata } from "./registration-body.ts";
import { statusFrom, statusNames } from "./statuses.ts";
import { withProtocol } from "../../state/registry/labels.ts";

/** Distinguishes the overrides that follow Eureka's rules from an operator's overrides. */
const overrideReason = "status set through Eureka's API";

const done = { kind: "whole", status: 200, headers: {}, content: null } as const satisfies HttpResponse;

/** Clients take no other status for a success. */
const registered: HttpResponse = { ...done, status: 204 };

export async function register(call: HttpCall): Promise<HttpResponse> {
  const content = await readText(call.exchange, { bytesMax: bodySizes.bytesMax, ...call.bodyLimits });
  const service = serviceInPath(call.names);
  const { id, declared, overriddenStatus, lastDirtyTimestamp } = readInstance(content, service);
  const key = { namespace: call.caller.namespace, service, id };
  const present = call.caller.view.instance(key);
  // A delayed registration must not undo a newer one.
  const isOutdated = present !== null && dirtyMsAfter(present, lastDirtyTimestamp) < 0;
  const latest = isOutdated ? present.declared : withProtocol("eureka", declared);
  const { instance, created } = await call.caller.register({ ...key, declared: latest });
  // In Eureka an override ends with its instance.
  const isOver = hasEurekaOverride(instance) && (created || isKeptUp(instance));
  // An override wins over a drain, which a provider must neither undo nor prevent by registering.
  const mayKeepUp = instance.drain === null && isOperator(call, key);
  const wanted = overriddenStatus === "up" && !mayKeepUp ? null : overriddenStatus;
  const isNew = !hasOverriddenStatus(instance) && wanted !== null && !wouldChangeOperatorsOverride(call, key);
  if (isOver || isNew) await overrideStatusOf(call, key, isOver && !created ? null : wanted, overrideReason);
  return registered;
}

function hasOverriddenStatus(instance: Instance | null): boolean {
  return typeof instance?.override?.status === "string";
}

function hasEurekaOverride(instance: Instance): boolean {
  return hasOverriddenStatus(instance) && instance.override?.reason === overrideReason;
}

function isKeptOutByRollcall(instance: Instance): boolean {
  return hasOverriddenStatus(instance) && !hasEurekaOverride(instance) && instance.override?.status !== "up";
}

/** In Eureka an override never keeps an instance up that says it is not. */
function isKeptUp({ override, declared }: Instance): boolean {
  return override?.status === "up" && declared.status !== "up";
}

/** A heartbeat never changes the status. After a 404, the client registers again. */
export async function beat(call: HttpCall): Promise<HttpResponse> {
  const key = keyOf(call);
  const present = call.caller.view.instance(key);
  if (present !== null && isCopy(present.declared.metadata)) throw mustRegister("only a link's copy");
  const dirtyMs = present === null ? Number.NaN : dirtyMsAfter(present, call.query.get("lastDirtyTimestamp"));
  // A needless registration would undo the status and the metadata that were set since the last one.
  const isRestoredAsItIs = dirtyMs === 0 && call.caller.view.isUnheardSinceRestore(key);
  try {
    await call.caller.renew({ key, incarnation: null, status: null });
  } catch (error) {
    const isGone = error instanceof RollcallError && error.code === "not_registered";
    if (isGone && (isRestoredAsItIs || call.caller.hasWaitedForRound)) return done;
    throw error;
  }
  if (dirtyMs > 0) throw mustRegister("an older registration");
  return done;
}

function mustRegister(what: string): RollcallError {
  return new RollcallError("not_registered", `The registry has ${what} of this instance. Register again.`);
}

/**
 * How much later the client changed its instance than it last registered it, by the client's own clock. NaN if either
 * time is unknown.
 */
function dirtyMsAfter(instance: Instance, lastDirtyTimestamp: string | null | undefined): number {
  const isOwn = !isCopy(instance.declared.metadata);
  // Go's clients send 0 for a time that they do not keep.
  const [given, stored] = [lastDirtyTimestamp, isOwn && fieldsOf(instance).lastDirtyTimestamp].map(
    (time) => Number(time) || Number.NaN,
  );
  return given! - stored!;
}

export async function deregister(call: HttpCall): Promise<HttpResponse> {
  await call.caller.write({ kind: "deregister", ...keyOf(call), incarnation: null });
  return done;
}

/** Each query parameter is one pair. If a parameter is repeated, its first value counts. */
export async function setMetadata(call: HttpCall): Promise<HttpResponse> {
  const given = [...new Map([...call.query].toReversed())];
  const { metadata, ...lifted } = splitMetadata(given);
  // `zone` and `version` are either fields or metadata. The new value removes the old one from the other place.
  const names = (["zone", "version"] as const).filter((name) => call.query.has(name));
  const changes = {
    ...Object.fromEntries(names.map((name) => [name, lifted[name] ?? null])),
    metadata: [...metadata, ...names.filter((name) => name in lifted).map((name) => [name, null] as const)],
  };
  await call.caller.write(patchOf(keyOf(call), changes));
  return done;
}

/** An operator overrides the status. A provider reports its own, as Micronaut does. */
export async function setStatus(call: HttpCall): Promise<HttpResponse> {
  const key = keyOf(call);
  if (!mayOverride(call, key)) return reportOwnStatus(call, key);
  const present = call.caller.view.instance(key);
  // Eureka's override ends with its instance, so it must not replace one that keeps the instance out for longer.
  if (present !== null && isKeptOutByRollcall(present) && statusIn(call) !== "up")
    return reportOwnStatus(call, key);
  // The override `UP` would win over the drain.
  if (
    present?.drain &&
    statusIn(call) === "up" &&
    (isProvider(call, key) || present.drain.reason === overrideReason)
  )
    return hasEurekaOverride(present) ? removeStatusOverride(call) : reportOwnStatus(call, key);
  await overrideStatusOf(await asOperator(call), key, statusIn(call) ?? "down", overrideReason);
  return done;
}

/** `value` is the status from now on. Without it, the instance has the status that it registered. */
export async function removeStatusOverride(call: HttpCall): Promise<HttpResponse> {
  const key = keyOf(call);
  const present = call.caller.view.instance(key);
  if (!mayOverride(call, key) && !hasOverriddenStatus(present))
    return call.query.has("value") ? reportOwnStatus(call, key) : endOwnDrain(await asProvider(call), key);
  const operator = await asOperator(call);
  if (!mayOverride(call, key))
    throw new RollcallError(
      "conflict",
      "An operator has overridden this instance in Rollcall. To end that, run `rollcall override --clear`.",
    );
  const status = call.query.has("value") ? statusIn(call) : null;
  if (status !== null && hasOverriddenStatus(present) && status !== present?.declared.status)
    await declareStatus(operator, key, status);
  await overrideStatusOf(operator, key, null, overrideReason);
  return endOwnDrain(operator, key);
}

function mayOverride(call: HttpCall, key: InstanceKey): boolean {
  return isOperator(call, key) && !wouldChangeOperatorsOverride(call, key);
}

/** A provider may have `operate` too, or the cluster no tokens. It never changes an override that was set in Rollcall. */
function wouldChangeOperatorsOverride(call: HttpCall, key: InstanceKey): boolean {
  const reason = call.caller.view.instance(key)?.override?.reason ?? overrideReason;
  return reason !== overrideReason && isProvider(call, key);
}

function isProvider({ caller: { view, ownNames } }: HttpCall, key: InstanceKey): boolean {
  return view.ownerOf(key) === (ownNames[0] ?? null);
}

function isOperator({ caller }: HttpCall, key: InstanceKey): boolean {
  return caller.rights.may("operate", serviceResource(key));
}

async function asOperator(call: HttpCall): Promise<HttpCall> {
  return { ...call, caller: await call.caller.admit(policies.operateService) };
}

async function asProvider(call: HttpCall): Promise<HttpCall> {
  return { ...call, caller: await call.caller.admit(policies.writeInstance) };
}

/** In Eureka, `OUT_OF_SERVICE` outlasts the next registration. So it is a drain, which any other status ends. */
async function reportOwnStatus(call: HttpCall, key: InstanceKey): Promise<HttpResponse> {
  const provider = await asProvider(call);
  const status = statusIn(call);
  if (status === "draining") {
    await provider.caller.write({ ...patchOf(key, { drained: true }), reason: overrideReason });
    return done;
  }
  const instance = await declareStatus(provider, key, status);
  if (hasEurekaOverride(instance) && isKeptUp(instance))
    await overrideStatusOf(provider, key, null, overrideReason);
  return endOwnDrain(provider, key, instance);
}

/** Ends only a drain that was set through Eureka's API. */
async function endOwnDrain(
  { caller }: HttpCall,
  key: InstanceKey,
  instance = caller.view.instance(key),
): Promise<HttpResponse> {
  const drain = instance?.drain;
  const isOwn = drain?.reason === overrideReason && drain.until === undefined;
  // For an instance that is not registered, the write gives the error.
  if (isOwn || instance === null) await caller.write(patchOf(key, isOwn ? { drained: false } : {}));
  return done;
}

function patchOf(key: InstanceKey, changes: Patch["changes"]): Patch {
  return { kind: "patch", ...key, changes, incarnation: null, ifRevision: null };
}

/** Changes what the instance has registered, so drains and overrides stay. Null is `UNKNOWN`. */
async function declareStatus(
  { caller }: HttpCall,
  key: InstanceKey,
  status: InstanceStatus | null,
): Promise<Instance> {
  const isUnknown = [`${prefixes.field}isStatusUnknown`, status === null ? "true" : null] as const;
  const changes = { status: status ?? "down", metadata: [isUnknown] };
  return (await caller.write(patchOf(key, changes))).instance;
}

/** Null for `UNKNOWN`. */
function statusIn({ query }: HttpCall): InstanceStatus | null {
  const value = query.get("value") ?? "";
  const status = statusFrom(value);
  if (status !== null || value.toUpperCase() === "UNKNOWN") return status;
  const detail = `must be one of ${Object.values(statusNames).join(", ")}, UNKNOWN`;
  throw invalidArgument([{ pointer: "value", detail }]);
}

/** The instance in the path. If it registered through another protocol, its service may have capital letters. */
function keyOf({ names, caller: { view, namespace } }: HttpCall): InstanceKey {
  const usual = { namespace, service: serviceInPath(names), id: names["id"] ?? "" };
  const keys = view.spellings(namespace, usual.service).map((service) => ({ ...usual, service }));
  const found = keys.filter((key) => view.instance(key) !== null);
  return found.find(({ service }) => service === usual.service) ?? found[0] ?? usual;
}
