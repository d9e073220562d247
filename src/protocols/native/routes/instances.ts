/** One instance: register, read, change, drain, deregister. */

import type { IncomingMessage } from "node:http";
import { unescape as percentDecoded } from "node:querystring";
import { setTimeout as sleep } from "node:timers/promises";
import type { Json } from "../../../api/types.ts";
import { hasAtMost } from "../../../base/lib/characters.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { json } from "../../../serving/listeners/http/response.ts";
import { keyInPath, read, write, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import type { Caller } from "../../../serving/contract.ts";
import { notAsked } from "../../../serving/clients/polling.ts";
import { invalidArgument } from "../../../serving/input/invalid.ts";
import { isInForce } from "../../../state/common/versions.ts";
import { registryLimits } from "../../../state/registry/limits.ts";
import type { InstanceKey } from "../../../state/registry/model.ts";
import { policies } from "../../../serving/policy.ts";
import * as schemas from "../../../api/schemas.ts";
import { body, noBody, optionalBody } from "../../../serving/listeners/http/body.ts";
import { flagParameter, integerParameter } from "../../../serving/listeners/http/parameters.ts";
import {
  ifAbsentHeader,
  ifMatchHeader,
  preconditions,
  type RequestHeader,
} from "../../../serving/listeners/http/preconditions.ts";
import { changedJson, registeredJson, singleInstanceJson, tagOf } from "../schema/render.ts";
import { serviceName } from "../../../serving/input/schema-parts.ts";
import { drainRequest, instancePatch, instanceRegistration, toChanges } from "../schema/request-schemas.ts";
import { toDeclaration } from "../../../serving/input/registration.ts";
import { toMonitoring } from "../schema/checks.ts";
import { ifRevisionParameter } from "./conditions.ts";
import { completePatch, drainPatch, undrainPatch } from "./patches.ts";

const path = "/v1/services/{service}/instances/{id}";
const params = { service: serviceName, id: serviceName };
const incarnation = integerParameter(0, Number.MAX_SAFE_INTEGER)
  .optional()
  .describe("Refuse with `superseded` if a newer registration holds the id.");

export const register: Endpoint = write({
  id: "registerInstance",
  policy: policies.writeInstance,
  method: "PUT",
  path,
  summary:
    "Register or replace an instance. The same body from the same `session` only renews the lease, and `changed` is false.",
  params,
  headers: [ifMatchHeader, ifAbsentHeader],
  body: body(instanceRegistration),
  responses: [
    { status: 201, description: "The instance is new.", schema: schemas.registered, isTagged: true },
    {
      status: 200,
      description: "The instance existed. `changed` says whether anything is different now.",
      schema: schemas.registered,
      isTagged: true,
    },
  ],
  errors: ["precondition_failed", "conflict", "storage_full"],
  handle: async (call) => {
    const registered = await call.write({
      kind: "register",
      ...keyInPath(call),
      declared: toDeclaration(call.body),
      session: call.body.session ?? null,
      ...preconditions(call.exchange.request),
      ...toMonitoring(call.body),
    });
    return json(registered.created ? 201 : 200, registeredJson(registered, call), tagOf(registered));
  },
});

export const patch: Endpoint = write({
  id: "patchInstance",
  policy: policies.writeInstance,
  method: "PATCH",
  path,
  summary: "Change some fields of an instance (JSON merge patch, RFC 7396). `null` restores the default.",
  params,
  query: { incarnation },
  headers: [ifMatchHeader],
  body: body(instancePatch, { mediaTypes: ["application/merge-patch+json", "application/json"] }),
  responses: [
    {
      status: 200,
      description: "The instance after the change.",
      schema: schemas.changedInstance,
      isTagged: true,
    },
  ],
  errors: ["not_registered", "superseded", "conflict", "precondition_failed", "storage_full"],
  handle: async (call) => {
    const { ifRevision } = preconditions(call.exchange.request, { takesIfNoneMatch: false });
    const patched = await call.write(
      completePatch(call.caller, {
        kind: "patch",
        ...keyInPath(call),
        changes: toChanges(call.body),
        incarnation: call.query.incarnation ?? null,
        ifRevision,
      }),
    );
    return json(200, changedJson(patched, call), tagOf(patched));
  },
});

/** Not a parameter, because a member of 1.4.0 would refuse that, and the instance would stay. */
const reasonHeader: RequestHeader = {
  name: "Rollcall-Reason",
  description: `Why the instance leaves, for the history: up to ${registryLimits.reasonChars} characters, percent-encoded. It is not kept while the cluster has a member of 1.4.0.`,
};

function reasonIn({ headers }: IncomingMessage): string | undefined {
  const given = headers["rollcall-reason"];
  if (typeof given !== "string" || given === "") return undefined;
  const reason = percentDecoded(given);
  if (hasAtMost(registryLimits.reasonChars, reason)) return reason;
  const detail = `must have at most ${registryLimits.reasonChars} characters`;
  throw invalidArgument([{ pointer: reasonHeader.name, detail }]);
}

export const deregister: Endpoint = write({
  id: "deregisterInstance",
  policy: policies.keepInstance,
  method: "DELETE",
  path,
  summary:
    "Deregister an instance. Without `incarnation`, the leader of an election stays listed as `down` until its lease ends.",
  params,
  query: { incarnation },
  headers: [reasonHeader],
  body: noBody,
  responses: [{ status: 200, description: "The instance is gone.", schema: schemas.deregistered }],
  errors: ["not_registered", "superseded"],
  handle: async (call) => {
    const { incarnation = null } = call.query;
    const reason = reasonIn(call.exchange.request);
    // During an upgrade the instance must still leave.
    const why = reason !== undefined && isInForce("reasonsToLeave", call.caller.view) && { reason };
    const { revision } = await call.write({ kind: "deregister", ...keyInPath(call), incarnation, ...why });
    return json(200, { revision });
  },
});

export const get: Endpoint = read({
  id: "getInstance",
  policy: policies.readService,
  path,
  summary: "One instance, with the time that is left of its lease.",
  params,
  responses: [{ status: 200, description: "The instance.", schema: schemas.singleInstance, isTagged: true }],
  errors: ["not_registered"],
  handle: (call) => {
    const key = keyInPath(call);
    const instance = call.caller.view.instance(key);
    if (instance === null)
      throw new RollcallError(
        "not_registered",
        `No instance "${key.id}" of service "${key.service}" is registered in namespace "${key.namespace}".`,
      );
    const { revision } = instance;
    return json(200, { instance: singleInstanceJson(call.caller, instance), revision }, tagOf({ instance }));
  },
});

export const drain: Endpoint = write({
  id: "drainInstance",
  policy: policies.writeInstance,
  method: "POST",
  path: `${path}/drain`,
  summary:
    "Set the status to `draining`, and wait until every open watch on every member has been sent the change. Consumers that poll learn it later: see `polling` in the response. Without `incarnation` the drain is an operator's: no request of the provider ends it, and by default it outlasts a restart.",
  params,
  query: { incarnation },
  body: optionalBody(drainRequest),
  responses: [{ status: 200, description: "Which consumers have the change.", schema: schemas.drained }],
  errors: ["not_registered", "superseded", "conflict", "storage_full"],
  handle: async (call) => {
    const { reason, until, waitMs, waitForPolls } = call.body;
    const { revision } = await call.write(
      drainPatch(
        call.caller,
        {
          kind: "patch",
          ...keyInPath(call),
          incarnation: call.query.incarnation ?? null,
          ifRevision: null,
          ...(reason === undefined ? {} : { reason }),
        },
        until,
      ),
    );
    const untilMs = performance.now() + waitMs;
    const waitingFor = await call.caller.cluster.awaitSubscribers(revision, waitMs);
    // A member that has used up the time may hang, and asking it again would delay the response.
    const polling =
      waitingFor.length > 0 && performance.now() >= untilMs - timerSlackMs
        ? notAsked(waitingFor, call.caller.core.traits)
        : await pollingAfterDrain(call.caller, keyInPath(call), waitForPolls ? untilMs : 0);
    if (waitingFor.length === 0) return json(200, { revision, propagated: true, polling });
    return json(200, { revision, propagated: false, waitingFor, polling });
  },
});

export const undrain: Endpoint = write({
  id: "undrainInstance",
  policy: policies.writeInstance,
  method: "DELETE",
  path: `${path}/drain`,
  summary: "End the drain of an instance. It gets calls again, unless it is out of use for another reason.",
  params,
  query: { ifRevision: ifRevisionParameter },
  body: noBody,
  responses: [
    {
      status: 200,
      description: "The instance after the change.",
      schema: schemas.changedInstance,
      isTagged: true,
    },
  ],
  errors: ["not_registered", "precondition_failed", "storage_full"],
  handle: async (call) => {
    const { ifRevision = null } = call.query;
    const patched = await call.write({ ...undrainPatch(call.caller, keyInPath(call)), ifRevision });
    return json(200, changedJson(patched, call), tagOf(patched));
  },
});

/** A timer may fire this much early. */
const timerSlackMs = 10;
const askEveryMs = 500;
const subscribersMs = 5_000;

/** Waits until `untilMs` at most. Undefined if the instance has left meanwhile. */
async function pollingAfterDrain(
  { cluster, signal }: Caller,
  key: InstanceKey,
  untilMs: number,
): Promise<Json<"polling"> | undefined> {
  try {
    for (;;) {
      const polling = await cluster.polling(key);
      const leftMs = untilMs - performance.now();
      if (polling.remainingMs === 0 || leftMs <= 0 || signal.aborted) return polling;
      await sleep(Math.min(leftMs, askEveryMs));
    }
  } catch (error) {
    // The drain has taken effect, so the response must not be an error.
    if (error instanceof RollcallError) return undefined;
    throw error;
  }
}

export const drainProgress: Endpoint = read({
  id: "getDrainProgress",
  policy: policies.followDrain,
  path: `${path}/drain`,
  summary:
    "Which consumers have not polled the service since the instance last changed. After a drain, repeat it until `remainingMs` is 0.",
  params,
  query: {
    subscribers: flagParameter.describe(
      "First waits up to 5 s until every open watch has been sent the change. A member that is late is in `unknownAt`.",
    ),
  },
  responses: [{ status: 200, description: "The consumers of all members.", schema: schemas.polling }],
  errors: ["not_registered"],
  handle: async (call) => {
    const { cluster, view, core } = call.caller;
    const late = call.query.subscribers ? await cluster.awaitSubscribers(view.revision, subscribersMs) : [];
    return json(200, late.length > 0 ? notAsked(late, core.traits) : await cluster.polling(keyInPath(call)));
  },
});
