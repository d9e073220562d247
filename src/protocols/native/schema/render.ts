/**
 * Turns the registry's objects into the JSON that `api/schemas.ts` describes. An absent field is written as
 * `undefined`, because the compiler does not check the names in a conditional spread.
 */

import type { Exchange } from "../../../serving/listeners/http/exchange.ts";
import type { ResponseHeaders } from "../../../serving/listeners/http/response.ts";
import { revisionTag } from "../../../serving/listeners/http/preconditions.ts";
import type {
  HeldJson,
  HistoryEventJson,
  InstanceJson,
  Json,
  ServiceJson,
  SettingsJson,
} from "../../../api/types.ts";
import { heldAmong } from "../../../api/diagnosis/held.ts";
import type { TrafficSplit, TrafficSplitJson } from "../../../base/lib/traffic-split.ts";
import {
  effective,
  type Instance,
  type Override,
  type ServiceSettings,
} from "../../../state/registry/model.ts";
import { isSuspect, statusCause } from "../../../state/registry/status.ts";
import type { HistoryEvent, RegistryView, ServiceSummary } from "../../../state/registry/view.ts";
import type { Caller, SuccessOf, ServingCore } from "../../../serving/contract.ts";
import { checksJson, serviceCheckJson } from "./checks.ts";
import { protocolOf, versionOf, zoneOf } from "../../../state/registry/labels.ts";
import { protocolMark } from "../../../base/lib/reserved.ts";

/**
 * An instance as lists and watches show it. It depends on the instance alone, so it can be encoded once for
 * all clients.
 */
export function instanceJson(instance: Instance): InstanceJson {
  const { declared, override, checks } = instance;
  const shown = effective(instance);
  const protocol = protocolOf(instance);
  const metadata =
    protocol === null ? shown.metadata : shown.metadata.filter(([key]) => key !== protocolMark);
  const statusReason = (override?.status ?? null) === null ? statusCause(instance) : null;
  return {
    namespace: instance.namespace,
    service: instance.service,
    id: instance.id,
    host: shown.host,
    port: shown.port,
    scheme: shown.scheme ?? undefined,
    version: versionOf(shown) ?? undefined,
    zone: zoneOf(shown) ?? undefined,
    protocol: protocol ?? undefined,
    weight: shown.weight,
    tags: shown.tags,
    metadata: Object.fromEntries(metadata),
    status: shown.status,
    statusReason: statusReason ?? undefined,
    ttlMs: shown.ttlMs,
    heartbeats: instance.hasLease ? undefined : false,
    checks: checks.length > 0 ? checksJson(instance) : undefined,
    incarnation: instance.incarnation,
    revision: instance.revision,
    registeredAt: rfc3339(instance.registeredAt),
    suspect: isSuspect(instance) ? true : undefined,
    held: heldJson(instance),
    override: override === null ? undefined : { ...overridden(override, override), reason: override.reason },
    declared: override === null ? undefined : overridden(override, declared),
  };
}

export function heldJson({ held }: Instance): HeldJson | undefined {
  if (held === null) return undefined;
  const { cause, lastHeardAt, leavesAt } = held;
  return {
    cause,
    member: held.member ?? undefined,
    lastHeardAt: rfc3339(lastHeardAt),
    leavesAt: rfc3339(leavesAt),
    withNode: held.isOfNode ? true : undefined,
  };
}

/** The fields that an override sets, with their values in `source`. */
function overridden(
  { weight, tags, status }: Override,
  source: Pick<Override | Instance["declared"], "weight" | "tags" | "status">,
): InstanceJson["declared"] {
  return {
    weight: weight === null ? undefined : source.weight!,
    tags: tags === null ? undefined : source.tags!,
    status: status === null ? undefined : source.status!,
  };
}

/** An instance in a response of its own. It also has the times that are left, as this member sees them. */
export function singleInstanceJson({ member, view }: Caller, instance: Instance): InstanceJson {
  const shown = instanceJson(instance);
  const endsAt = instance.override?.endsAt ?? null;
  const expiresAt = view.deadline(instance);
  const load = view.load(instance);
  return {
    ...shown,
    override: shown.override && {
      ...shown.override,
      endsInMs: endsAt === null ? undefined : Math.max(0, endsAt - member.clusterNow()),
    },
    expiresInMs: expiresAt === null ? undefined : Math.max(0, Math.round(expiresAt - member.clusterNow())),
    load: load ?? undefined,
  };
}

export function settingsJson(settings: ServiceSettings): SettingsJson {
  const { check, ...rest } = settings;
  return {
    ...rest,
    trafficSplit: Object.fromEntries(settings.trafficSplit),
    check: check === null ? undefined : serviceCheckJson(check),
  };
}

/** A service without a split has no such field. */
export function splitJson(trafficSplit: TrafficSplit): TrafficSplitJson | undefined {
  return trafficSplit.length === 0 ? undefined : Object.fromEntries(trafficSplit);
}

export function historyJson(event: HistoryEvent): HistoryEventJson {
  return {
    revision: event.revision,
    at: rfc3339(event.at),
    type: event.type,
    id: event.id ?? undefined,
    incarnation: event.incarnation ?? undefined,
    reason: event.reason ?? undefined,
    by: event.by ?? undefined,
    member: event.member ?? undefined,
    lastRenewal: event.lastRenewal === null ? undefined : rfc3339(event.lastRenewal),
    host: event.place?.host,
    port: event.place?.port,
    version: event.place?.version ?? undefined,
  };
}

export function serviceJson({ lastInstance, ...summary }: ServiceSummary, view: RegistryView): ServiceJson {
  const instances = summary.protected ? view.instances(summary.namespace, summary.name) : [];
  const held = heldAmong(instances.flatMap((one) => one.held ?? []));
  return {
    ...summary,
    held: held && { ...held, lastHeardAt: rfc3339(held.lastHeardAt), leavesAt: rfc3339(held.leavesAt) },
    lastInstance: lastInstance && { ...lastInstance, at: rfc3339(lastInstance.at) },
  };
}

/** Clients renew after a third of the TTL, so that three tries fit into one TTL. */
const renewalShare = 1 / 3;
/**
 * Clients that started together drift apart by up to this share. Always earlier, never later, so that the
 * three tries still fit.
 */
const renewalJitter = 1 / 5;
/**
 * Under full load clients renew this much less often: after half of the TTL at most, so that two tries still
 * fit.
 */
const renewalStretch = 1 / 2;

/** What the response to a write needs beside the result. */
export interface RenderContext {
  readonly caller: Caller;
  readonly exchange: Exchange;
}

/** When to renew next, in milliseconds from now. */
export function renewAfterMs(
  ttlMs: number,
  {
    random,
    overload,
  }: Pick<ServingCore, "random"> & { readonly overload: { readonly pressure: { readonly load: number } } },
): number {
  const share = renewalShare * (1 + renewalStretch * overload.pressure.load);
  return Math.floor(ttlMs * share * (1 - renewalJitter * random()));
}

/**
 * The least that is left of a lease that this request renewed. The lease runs from the commit, which came
 * after the request. This member may not have applied the renewal yet, so its registry cannot be asked.
 */
export function leftAfterRenewalMs(ttlMs: number, { exchange }: Pick<RenderContext, "exchange">): number {
  return Math.max(0, Math.floor(ttlMs - (performance.now() - exchange.startedAtMs)));
}

export function renewedJson(
  { ttlMs, incarnation }: { readonly ttlMs: number; readonly incarnation: number },
  context: RenderContext,
): Json<"renewed"> {
  return {
    ttlMs,
    expiresInMs: leftAfterRenewalMs(ttlMs, context),
    renewAfterMs: renewAfterMs(ttlMs, context.exchange.server.core),
    incarnation,
  };
}

export function registeredJson(
  { instance, revision, created, changed }: SuccessOf<"register">,
  { caller, exchange }: RenderContext,
): Json<"registered"> {
  return {
    instance: singleInstanceJson(caller, instance),
    revision,
    created,
    changed,
    renewAfterMs: renewAfterMs(instance.declared.ttlMs, exchange.server.core),
  };
}

export function changedJson(
  { instance, revision, changed }: SuccessOf<"patch" | "setOverride">,
  { caller }: RenderContext,
): Json<"changedInstance"> {
  return { instance: singleInstanceJson(caller, instance), revision, changed };
}

/** The response to a write of one instance has the instance's revision as `ETag`, which `If-Match` takes. */
export function tagOf({ instance }: { readonly instance: Instance }): ResponseHeaders {
  return { ETag: revisionTag(instance.revision) };
}

function rfc3339(ms: number): string {
  return new Date(ms).toISOString();
}
