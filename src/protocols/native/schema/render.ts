/** Turns the registry's objects into the JSON that `answer-schemas.ts` describes. */

import type { TrafficSplit } from "../../../base/lib/traffic-split.ts";
import type { Failure } from "../../../state/common/failure.ts";
import type { RegistrySuccess } from "../../../state/registry/commands.ts";
import {
  effective,
  type Instance,
  type Override,
  type ServiceSettings,
} from "../../../state/registry/model.ts";
import { isSuspect, statusCause } from "../../../state/registry/status.ts";
import type { HistoryEvent, ServiceSummary } from "../../../state/registry/view.ts";
import type { Caller, Core } from "../../../serving/contract.ts";
import { problemKinds } from "../../../serving/listeners/http/problem.ts";
import { checkJson, serviceCheckJson } from "./checks.ts";

type Json = Readonly<Record<string, unknown>>;

/**
 * An instance as lists and watches show it. It depends on the instance alone, so it can be encoded once for
 * all clients.
 */
export function instanceJson(instance: Instance): Json {
  const { declared, override, checks } = instance;
  const shown = effective(instance);
  const statusReason = (override?.status ?? null) === null ? statusCause(instance) : null;
  return {
    namespace: instance.namespace,
    service: instance.service,
    id: instance.id,
    host: shown.host,
    port: shown.port,
    ...(shown.scheme !== null && { scheme: shown.scheme }),
    ...(shown.version !== null && { version: shown.version }),
    ...(shown.zone !== null && { zone: shown.zone }),
    weight: shown.weight,
    tags: shown.tags,
    metadata: Object.fromEntries(shown.metadata),
    status: shown.status,
    ...(statusReason !== null && { statusReason }),
    ttlMs: shown.ttlMs,
    ...(!instance.hasLease && { heartbeats: false }),
    ...(checks.length > 0 && { checks: checks.map((check) => checkJson(check, declared)) }),
    incarnation: instance.incarnation,
    revision: instance.revision,
    registeredAt: rfc3339(instance.registeredAt),
    ...(isSuspect(instance) && { suspect: true }),
    ...(override !== null && {
      override: { ...overridden(override, override), reason: override.reason },
      declared: overridden(override, declared),
    }),
  };
}

/** The fields that an override sets, with their values in `source`. */
function overridden(
  { weight, tags, status }: Override,
  source: Pick<Override | Instance["declared"], "weight" | "tags" | "status">,
): Json {
  return {
    ...(weight !== null && { weight: source.weight }),
    ...(tags !== null && { tags: source.tags }),
    ...(status !== null && { status: source.status }),
  };
}

/** An instance in an answer of its own. It also has the times that are left, as this member sees them. */
export function singleInstanceJson({ member, view }: Caller, instance: Instance): Json {
  const shown = instanceJson(instance);
  const endsAt = instance.override?.endsAt ?? null;
  const expiresAt = view.deadline(instance);
  const load = view.load(instance);
  return {
    ...shown,
    ...(endsAt !== null && {
      override: { ...(shown["override"] as Json), endsInMs: Math.max(0, endsAt - member.clusterNow()) },
    }),
    ...(expiresAt !== null && { expiresInMs: Math.max(0, Math.round(expiresAt - member.clusterNow())) }),
    ...(load !== null && { load }),
  };
}

export function settingsJson(settings: ServiceSettings): Json {
  const { check, ...rest } = settings;
  return {
    ...rest,
    trafficSplit: Object.fromEntries(settings.trafficSplit),
    ...(check !== null && { check: serviceCheckJson(check) }),
  };
}

/** As a field of a service that has one. */
export function splitField(trafficSplit: TrafficSplit): Json {
  return trafficSplit.length === 0 ? {} : { trafficSplit: Object.fromEntries(trafficSplit) };
}

export function historyJson(event: HistoryEvent): Json {
  return {
    revision: event.revision,
    at: rfc3339(event.at),
    type: event.type,
    ...(event.id !== null && { id: event.id }),
    ...(event.incarnation !== null && { incarnation: event.incarnation }),
    ...(event.reason !== null && { reason: event.reason }),
    ...(event.by !== null && { by: event.by }),
    ...(event.member !== null && { member: event.member }),
    ...(event.lastRenewal !== null && { lastRenewal: rfc3339(event.lastRenewal) }),
  };
}

export function serviceJson({ lastInstance, ...summary }: ServiceSummary): Json & { readonly name: string } {
  if (lastInstance === undefined) return summary;
  return { ...summary, lastInstance: { ...lastInstance, at: rfc3339(lastInstance.at) } };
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

/** What an answer to a write needs beside the result. */
export interface RenderContext {
  readonly caller: Caller;
  readonly exchange: { readonly startedAtMs: number };
}

/** When to renew next, in milliseconds from now. */
export function renewAfterMs(
  ttlMs: number,
  {
    random,
    overload,
  }: Pick<Core, "random"> & { readonly overload: { readonly pressure: { readonly load: number } } },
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
): Json {
  return {
    ttlMs,
    expiresInMs: leftAfterRenewalMs(ttlMs, context),
    renewAfterMs: renewAfterMs(ttlMs, context.caller.core),
    incarnation,
  };
}

export interface RenderedResult {
  readonly status: number;
  readonly body: Json;
}

/** The answer to a request for one write. `/v1/batch` gives a list of these. */
export function successJson(result: RegistrySuccess, context: RenderContext): RenderedResult {
  const { caller } = context;
  switch (result.kind) {
    case "register": {
      const { instance, revision, created, changed } = result;
      const body = { instance: singleInstanceJson(caller, instance), revision, created, changed };
      return {
        status: created ? 201 : 200,
        body: { ...body, renewAfterMs: renewAfterMs(instance.declared.ttlMs, context.caller.core) },
      };
    }
    case "renewOne":
      return { status: 200, body: renewedJson(result, context) };
    case "patch":
    case "setOverride": {
      const { instance, revision, changed } = result;
      return { status: 200, body: { instance: singleInstanceJson(caller, instance), revision, changed } };
    }
    case "deregister":
    case "removeService":
      return { status: 200, body: { revision: result.revision } };
    case "setSettings":
      return { status: 200, body: { settings: settingsJson(result.settings), revision: result.revision } };
    case "presence":
    case "reportChecks":
      throw new Error(`a result of kind ${result.kind} has no answer of its own`);
  }
}

/** A failed operation of a batch, as the error that a request of its own would have got. */
export function failureJson({ code, detail, revision }: Failure): RenderedResult {
  const { status, title, retryable } = problemKinds[code];
  const type = `/errors/${code}`;
  const body = { type, title, code, detail, retryable, outcome: "not_applied" };
  return { status, body: revision === null ? body : { ...body, currentRevision: revision } };
}

function rfc3339(ms: number): string {
  return new Date(ms).toISOString();
}
