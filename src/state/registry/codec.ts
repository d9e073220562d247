/**
 * The parts of the model as arrays of fields, and back. Commands, records and results are built from these,
 * so only this file knows the order of their fields.
 */

import { heldCauses } from "../../base/lib/hold-causes.ts";
import type { FieldReader } from "../../base/lib/message-pack.ts";
import type { TrafficSplit } from "../../base/lib/traffic-split.ts";
import {
  checkFields,
  declaredCheckFields,
  definitionFields,
  readCheck,
  readDeclaredCheck,
  readProbe,
} from "./check-codec.ts";
import type { Monitoring, Previous, ServiceEvent } from "./commands.ts";
import {
  drainEnds,
  instanceStatuses,
  plainHealth,
  type Declaration,
  type Drain,
  type HealthRules,
  type Held,
  type Hold,
  type Instance,
  type InstanceKey,
  type Override,
  type ServiceSettings,
} from "./model.ts";

export function keyFields(key: InstanceKey): readonly unknown[] {
  return [key.namespace, key.service, key.id];
}

export function readKey(fields: FieldReader): InstanceKey {
  return { namespace: fields.text(), service: fields.text(), id: fields.text() };
}

export function declarationFields(declared: Declaration): readonly unknown[] {
  return [
    declared.host,
    declared.port,
    declared.scheme,
    declared.version,
    declared.zone,
    declared.weight,
    declared.tags,
    flat(declared.metadata),
    declared.status,
    declared.ttlMs,
  ];
}

export function readDeclaration(fields: FieldReader): Declaration {
  return {
    host: fields.text(),
    port: fields.integer(),
    scheme: fields.textOrNull(),
    version: fields.textOrNull(),
    zone: fields.textOrNull(),
    weight: fields.integer(),
    tags: fields.shared(readTags),
    metadata: fields.shared(readMetadata),
    status: fields.oneOf(instanceStatuses),
    ttlMs: fields.integer(),
  };
}

export function readTags(fields: FieldReader): string[] {
  return fields.list("tags", (item) => item.text());
}

function readMetadata(fields: FieldReader): [key: string, value: string][] {
  return pairs(fields.list("metadata", (item) => item.text()));
}

/** `pairs.flat()` takes 2.5 µs, and this 0.1 µs. */
function flat(pairs: Declaration["metadata"]): readonly string[] {
  const result = Array<string>(2 * pairs.length);
  for (let i = 0; i < pairs.length; i += 1) [result[2 * i], result[2 * i + 1]] = pairs[i]!;
  return result;
}

/** If the list is odd, the last key gets an empty value. */
function pairs(flat: readonly string[]): [key: string, value: string][] {
  const result = Array<[string, string]>(Math.ceil(flat.length / 2));
  for (let i = 0; i < result.length; i += 1) result[i] = [flat[2 * i] ?? "", flat[2 * i + 1] ?? ""];
  return result;
}

export function overrideFields({ weight, tags, status, reason, endsAt }: Override): readonly unknown[] {
  return [weight, tags, status, reason, endsAt];
}

export function readOverride(fields: FieldReader): Override {
  return {
    weight: fields.integerOrNull(),
    tags: fields.listOrNull("tags", (item) => item.text()),
    status: fields.oneOfOrNull(instanceStatuses),
    reason: fields.text(),
    endsAt: fields.integerOrNull(),
  };
}

export function healthFields({ keepDownMs, checks }: HealthRules): readonly unknown[] {
  return [keepDownMs, checks];
}

export function readHealth(fields: FieldReader): HealthRules {
  return { keepDownMs: fields.integer(), checks: fields.text() };
}

export function monitoringFields({ checks, hasLease, node }: Monitoring): readonly unknown[] {
  return [checks.map(declaredCheckFields), hasLease, node];
}

export function readMonitoring(fields: FieldReader): Monitoring {
  return {
    checks: fields.list("checks", (item) => item.nested("check", readDeclaredCheck)),
    hasLease: fields.boolean(),
    node: fields.textOrNull(),
  };
}

type Condition = Pick<Instance, keyof typeof plainHealth>;

/** Null for `plainHealth`. */
function conditionFields(condition: Condition): readonly unknown[] | null {
  const { hasLease, node, checks, lapsed, drain, inherited, held } = condition;
  if (hasLease && checks.length === 0 && !lapsed && (node ?? drain ?? inherited ?? held) === null)
    return null;
  return [
    hasLease,
    node,
    checks.map(checkFields),
    lapsed,
    drain?.reason ?? null,
    inherited === null ? null : [inherited.status, inherited.reason],
    ...upToLastSet([
      held && [...holdFields(held), held.lastHeardAt, held.leavesAt, held.isOfNode],
      drainEndFields(drain),
    ]),
  ];
}

function readCondition(fields: FieldReader): Condition {
  const condition = {
    hasLease: fields.boolean(),
    node: fields.textOrNull(),
    checks: fields.list("checks", (item) => item.nested("check", readCheck)),
    lapsed: fields.boolean(),
    drain: fields.isNull() ? null : { reason: fields.text() },
    inherited: fields.nestedOrNull("inherited", (inner) => ({
      status: inner.oneOf(["draining", "down"]),
      reason: inner.text(),
    })),
    held: fields.hasMore() ? fields.nestedOrNull("held", readHeld) : null,
  };
  const end = readDrainEnd(fields);
  return end === null ? condition : { ...condition, drain: { ...condition.drain!, ...end } };
}

/** Null for a drain that is not an operator's. */
export function drainEndFields(drain: Drain | null): readonly unknown[] | null {
  return drain?.until === undefined ? null : [drain.until, drain.hasOutlastedProcess === true];
}

export function readDrainEnd(fields: FieldReader): Omit<Drain, "reason"> | null {
  if (!fields.hasMore()) return null;
  return fields.nestedOrNull("end of the drain", (inner) => ({
    until: inner.oneOf(drainEnds),
    ...(inner.boolean() && { hasOutlastedProcess: true }),
  }));
}

export function holdFields({ cause, member, heardAt, until, locksUntil }: Hold): readonly unknown[] {
  return [cause, member, heardAt, until, locksUntil];
}

export function readHold(fields: FieldReader): Hold {
  return {
    cause: fields.oneOf(heldCauses),
    member: fields.textOrNull(),
    heardAt: fields.integer(),
    until: fields.integer(),
    locksUntil: fields.integer(),
  };
}

function readHeld(fields: FieldReader): Held {
  return {
    ...readHold(fields),
    lastHeardAt: fields.integer(),
    leavesAt: fields.integer(),
    isOfNode: fields.boolean(),
  };
}

/** Fields at the end that older releases do not know are written only up to the last one that is set. */
export function upToLastSet(fields: readonly unknown[]): readonly unknown[] {
  return fields.slice(0, fields.findLastIndex((field) => field !== null) + 1);
}

/** Everything but the revision: records have it in their key. */
export function serviceEventFields(event: ServiceEvent): readonly unknown[] {
  switch (event.type) {
    case "put":
      return [event.type, wholeInstanceFields(event.instance), ...previousFields(event)];
    case "delete":
      return [event.type, keyFields(event), event.reason, ...previousFields(event)];
    case "service":
      return [
        event.type,
        event.namespace,
        event.service,
        event.protected,
        ...splitFields(event.trafficSplit ?? []),
      ];
  }
}

/** One field, or none if the event has no previous instance. */
function previousFields({ previous }: Previous): readonly unknown[] {
  return previous === undefined ? [] : [wholeInstanceFields(previous)];
}

export function readPrevious(fields: FieldReader): Previous {
  return fields.hasMore() ? { previous: fields.nested("previous", readWholeInstance) } : {};
}

/** All fields except the key: records have it in their own key. */
export function instanceFields(instance: Instance): readonly unknown[] {
  const fields = [
    instance.incarnation,
    instance.revision,
    instance.session,
    declarationFields(instance.declared),
    instance.override === null ? null : overrideFields(instance.override),
    instance.registeredAt,
    instance.suspect,
  ];
  const later = upToLastSet([instance.health && healthFields(instance.health), conditionFields(instance)]);
  return later.length === 0 ? fields : [...fields, ...later];
}

export function readInstance(key: InstanceKey, fields: FieldReader): Instance {
  return {
    namespace: key.namespace,
    service: key.service,
    id: key.id,
    incarnation: fields.integer(),
    revision: fields.integer(),
    session: fields.textOrNull(),
    declared: fields.nested("declaration", readDeclaration),
    override: fields.nestedOrNull("override", readOverride),
    registeredAt: fields.integer(),
    suspect: fields.boolean(),
    health: fields.hasMore() ? fields.nestedOrNull("health", readHealth) : null,
    ...((fields.hasMore() ? fields.nestedOrNull("condition", readCondition) : null) ?? plainHealth),
  };
}

export function wholeInstanceFields(instance: Instance): readonly unknown[] {
  return [keyFields(instance), instanceFields(instance)];
}

export function readWholeInstance(fields: FieldReader): Instance {
  const key = fields.nested("key", readKey);
  return fields.nested("instance", (inner) => readInstance(key, inner));
}

export function settingsFields(settings: ServiceSettings): readonly unknown[] {
  return [
    settings.protectionMinInstances,
    settings.protectionMaxExpiredPercent,
    settings.protectionWindowMs,
    settings.protectionHoldMs,
    // Most services have neither.
    ...(settings.check === null
      ? splitFields(settings.trafficSplit)
      : [settings.trafficSplit, definitionFields(settings.check)]),
  ];
}

export function readSettings(fields: FieldReader): ServiceSettings {
  return {
    protectionMinInstances: fields.integer(),
    protectionMaxExpiredPercent: fields.integer(),
    protectionWindowMs: fields.integer(),
    protectionHoldMs: fields.integer(),
    trafficSplit: fields.hasMore() ? readSplit(fields) : [],
    check: fields.hasMore() ? fields.nested("check", readProbe) : null,
  };
}

/** One field, or none if there is no split. */
export function splitFields(split: TrafficSplit): readonly unknown[] {
  return split.length === 0 ? [] : [split];
}

export function readSplit(fields: FieldReader): TrafficSplit {
  return fields.list("traffic split", (item) =>
    item.nested("share", (share): TrafficSplit[number] => [share.text(), share.integer()]),
  );
}
