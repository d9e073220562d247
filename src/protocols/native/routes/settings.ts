/** What operators set: mass-expiry protection and the traffic split of a service, and overrides of an instance. */

import type { z } from "zod";
import type { GivenOverride } from "../../../state/registry/partial-changes.ts";
import { json } from "../../../serving/listeners/http/response.ts";
import { keyInPath, read, write, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { policies } from "../../../serving/policy.ts";
import * as schemas from "../../../api/schemas.ts";
import { body, noBody } from "../../../serving/listeners/http/body.ts";
import { changedJson, settingsJson, tagOf } from "../schema/render.ts";
import { serviceName } from "../../../serving/input/schema-parts.ts";
import { override, settingsChange, toSettings } from "../schema/request-schemas.ts";
import { ifRevisionParameter, overrideForAll, settingsForAll } from "./conditions.ts";

const settingsPath = "/v1/services/{service}/settings";
const overridePath = "/v1/services/{service}/instances/{id}/override";

export const getSettings: Endpoint = read({
  id: "getSettings",
  policy: policies.readService,
  path: settingsPath,
  summary: "The settings of a service.",
  params: { service: serviceName },
  responses: [{ status: 200, description: "All settings.", schema: schemas.serviceSettings }],
  handle: ({ caller: { view }, namespace, params }) =>
    json(200, {
      settings: settingsJson(view.settings(namespace, params.service)),
      revision: view.revision,
    }),
});

export const putSettings: Endpoint = write({
  id: "putSettings",
  policy: policies.operateService,
  method: "PUT",
  path: settingsPath,
  summary: "Change settings of a service. Settings that the body does not name stay as they are.",
  params: { service: serviceName },
  body: body(settingsChange),
  responses: [
    { status: 200, description: "All settings, after the change.", schema: schemas.serviceSettings },
  ],
  errors: ["precondition_failed", "storage_full"],
  handle: async (call) => {
    const { ifTrafficSplit, ...changes } = call.body;
    const { settings, revision } = await call.write(
      await settingsForAll(call.caller, {
        kind: "setSettings",
        namespace: call.namespace,
        service: call.params.service,
        changes: toSettings(changes),
        ...(ifTrafficSplit !== undefined && { ifSplit: Object.entries(ifTrafficSplit) }),
      }),
    );
    return json(200, { settings: settingsJson(settings), revision });
  },
});

const overridden = {
  status: 200,
  description: "The instance with the override.",
  schema: schemas.changedInstance,
  isTagged: true,
} as const;

function overrideIn(given: z.output<typeof override>): GivenOverride {
  const { weight = null, tags = null, status = null, reason, endsInMs = null } = given;
  return { weight, tags, status, reason, endsInMs };
}

export const putOverride: Endpoint = write({
  id: "putOverride",
  policy: policies.operateService,
  method: "PUT",
  path: overridePath,
  summary:
    "Override the weight, tags or status that the client declares. The override stays when the client registers again.",
  params: { service: serviceName, id: serviceName },
  body: body(override),
  responses: [overridden],
  errors: ["not_registered", "storage_full"],
  handle: async (call) => {
    const result = await call.write({
      kind: "setOverride",
      ...keyInPath(call),
      override: overrideIn(call.body),
    });
    return json(200, changedJson(result, call), tagOf(result));
  },
});

export const patchOverride: Endpoint = write({
  id: "patchOverride",
  policy: policies.operateService,
  method: "PATCH",
  path: overridePath,
  summary:
    "Override the weight, tags or status, and keep the other fields of the present override. If a field stays, so does the end of the override, unless the body has `endsInMs` or `status`.",
  params: { service: serviceName, id: serviceName },
  query: { ifRevision: ifRevisionParameter },
  body: body(override),
  responses: [overridden],
  errors: ["not_registered", "precondition_failed", "storage_full"],
  handle: async (call) => {
    const { ifRevision } = call.query;
    const result = await call.write(
      await overrideForAll(call.caller, {
        kind: "setOverride",
        ...keyInPath(call),
        override: overrideIn(call.body),
        keepsRest: true,
        ...(ifRevision !== undefined && { ifRevision }),
      }),
    );
    return json(200, changedJson(result, call), tagOf(result));
  },
});

export const deleteOverride: Endpoint = write({
  id: "deleteOverride",
  policy: policies.operateService,
  method: "DELETE",
  path: overridePath,
  summary: "Remove the override of an instance.",
  params: { service: serviceName, id: serviceName },
  query: { ifRevision: ifRevisionParameter },
  body: noBody,
  responses: [
    {
      status: 200,
      description: "The instance as the client declares it.",
      schema: schemas.changedInstance,
      isTagged: true,
    },
  ],
  errors: ["not_registered", "precondition_failed"],
  handle: async (call) => {
    const { ifRevision } = call.query;
    const result = await call.write(
      await overrideForAll(call.caller, {
        kind: "setOverride",
        ...keyInPath(call),
        override: null,
        ...(ifRevision !== undefined && { ifRevision }),
      }),
    );
    return json(200, changedJson(result, call), tagOf(result));
  },
});
