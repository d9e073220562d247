/** Renewals: what clients send most often. The member commits many of them as one log entry. */

import type { ErrorCode } from "../../../base/lib/errors.ts";
import { registryLimits } from "../../../state/registry/limits.ts";
import {
  renewalError,
  type Renewal,
  type RenewalResult,
  type FailedRenewal,
} from "../../../serving/member.ts";
import { json } from "../../../serving/listeners/http/response.ts";
import { keyInPath, write, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { policies } from "../../../serving/policy.ts";
import * as schemas from "../../../api/schemas.ts";
import { body, bodySizes, optionalBody } from "../../../serving/listeners/http/body.ts";
import { leftAfterRenewalMs, renewAfterMs, renewedJson } from "../schema/render.ts";
import { serviceName } from "../../../serving/input/schema-parts.ts";
import { renewal, renewals } from "../schema/request-schemas.ts";

export const renewOne: Endpoint = write({
  id: "renewInstance",
  policy: policies.keepInstance,
  method: "POST",
  path: "/v1/services/{service}/instances/{id}/renew",
  summary: "Renew the lease of an instance, optionally with a new status.",
  params: { service: serviceName, id: serviceName },
  keepsResult: false,
  body: optionalBody(renewal),
  responses: [{ status: 200, description: "Renewed.", schema: schemas.renewed }],
  errors: ["not_registered", "superseded"],
  handle: async (call) => {
    const { incarnation = null, status = null, load } = call.body;
    const renewal = { key: keyInPath(call), incarnation, status, loadPercent: percent(load) };
    return json(200, renewedJson(await call.caller.renew(renewal, call.options.timeoutMs), call));
  },
});

export const renewMany: Endpoint = write({
  id: "renewInstances",
  policy: policies.keepInstance,
  method: "POST",
  path: "/v1/renewals",
  summary: "Renew many leases. There is one result for each, in order.",
  keepsResult: false,
  body: body(renewals, { bytesMax: bodySizes.bulkBytesMax }),
  responses: [{ status: 200, description: "The result of each renewal.", schema: schemas.renewalResults }],
  handle: async (call) => {
    const renewals = call.body.renewals.map(
      ({ namespace = call.namespace, service, id, incarnation = null, load }): Renewal => ({
        key: { namespace, service, id },
        incarnation,
        status: null,
        loadPercent: percent(load),
      }),
    );
    const results = await call.caller.renewAll(renewals, call.options.timeoutMs);
    const failure = commonFailure(results);
    if (failure !== null) throw renewalError(failure);
    const expiresInMs = (ttlMs: number): number => leftAfterRenewalMs(ttlMs, call);
    return json(200, {
      results: results.map((result) =>
        result.ok
          ? { ok: true as const, expiresInMs: expiresInMs(result.ttlMs), incarnation: result.incarnation }
          : { ok: false as const, code: result.code, detail: result.detail },
      ),
      renewAfterMs: renewAfterMs(shortestTtlMs(results), call.exchange.server.core),
    });
  },
});

function percent(load: number | undefined): number | undefined {
  return load === undefined ? undefined : Math.round(load * 100);
}

/** Failures of this member or the cluster, not of a single renewal. */
const memberFailures: readonly ErrorCode[] = [
  "no_leader",
  "unavailable",
  "overloaded",
  "commit_timeout",
  "internal",
];

/**
 * If all renewals failed because the member could not work, the request fails, so that the client tries
 * another member.
 */
function commonFailure(results: readonly RenewalResult[]): FailedRenewal | null {
  const [first] = results;
  if (first === undefined || first.ok || !memberFailures.includes(first.code)) return null;
  return results.every((result) => !result.ok && result.code === first.code) ? first : null;
}

/** The client renews all leases together, so the shortest one decides when. */
function shortestTtlMs(results: readonly RenewalResult[]): number {
  const ttls = results.flatMap((result) => (result.ok ? [result.ttlMs] : []));
  return ttls.reduce((shortest, ttl) => Math.min(shortest, ttl), ttls[0] ?? registryLimits.ttlMsDefault);
}
