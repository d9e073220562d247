/** What operators set: mass-expiry protection and the traffic split of a service, and overrides of an instance. */

import { json } from "../../../serving/listeners/http/response.ts";
import { keyInPath, read, write, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { policies } from "../../../serving/policy.ts";
import * as schemas from "../../../api/schemas.ts";
import { body, noBody } from "../../../serving/listeners/http/body.ts";
import { changedJson, settingsJson, tagOf } from "../schema/render.ts";
import { serviceName } from "../../../serving/input/schema-parts.ts";
import { override, settingsChange, toSettings } from "../schema/request-schemas.ts";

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
  errors: ["storage_full"],
  handle: async (call) => {
    const { namespace, params, body } = call;
    const command = { namespace, service: params.service, changes: toSettings(body) };
    const { settings, revision } = await call.write({ kind: "setSettings", ...command });
    return json(200, { settings: settingsJson(settings), revision });
  },
});

export const putOverride: Endpoint = write({
  id: "putOverride",
  policy: policies.operateService,
  method: "PUT",
  path: overridePath,
  summary:
    "Override the weight, tags or status that the client declares. The override stays when the client registers again.",
  params: { service: serviceName, id: serviceName },
  body: body(override),
  responses: [
    {
      status: 200,
      description: "The instance with the override.",
      schema: schemas.changedInstance,
      isTagged: true,
    },
  ],
  errors: ["not_registered", "storage_full"],
  handle: async (call) => {
    const { weight = null, tags = null, status = null, reason, endsInMs = null } = call.body;
    const override = { weight, tags, status, reason, endsInMs };
    const result = await call.write({ kind: "setOverride", ...keyInPath(call), override });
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
  body: noBody,
  responses: [
    {
      status: 200,
      description: "The instance as the client declares it.",
      schema: schemas.changedInstance,
      isTagged: true,
    },
  ],
  errors: ["not_registered"],
  handle: async (call) => {
    const result = await call.write({ kind: "setOverride", ...keyInPath(call), override: null });
    return json(200, changedJson(result, call), tagOf(result));
  },
});
