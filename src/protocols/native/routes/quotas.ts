/** Limits on what a namespace or a token may store. */

import { z } from "zod";
import { quota, quotas } from "../../../api/schemas.ts";
import { anonymousName } from "../../../base/lib/anonymous.ts";
import { compareText } from "../../../base/lib/names.ts";
import { json } from "../../../serving/listeners/http/response.ts";
import { body, noBody } from "../../../serving/listeners/http/body.ts";
import { read, write, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { invalidArgument } from "../../../serving/input/invalid.ts";
import { counter, name, oneOf, strict } from "../../../serving/input/schema-parts.ts";
import { policies } from "../../../serving/policy.ts";
import { scopes } from "../../../state/common/usage.ts";

const quotaLimits = strict({
  instances: counter
    .nullable()
    .optional()
    .describe("The most instances. Null: no limit. If it is absent, the stored limit stays."),
  bytes: counter
    .nullable()
    .optional()
    .describe("The most bytes of instances, keys and configurations together."),
}).meta({ id: "QuotaLimits" });

const path = "/v1/quotas/{scope}/{name}";
const params = { scope: oneOf(scopes), name: name.or(z.literal(anonymousName)) };

export const listQuotas: Endpoint = read({
  id: "listQuotas",
  policy: policies.listQuotas,
  path: "/v1/quotas",
  summary:
    "The quotas, with what is used of them. A token without a right on the cluster gets its own, and those of the namespaces in which it may write.",
  responses: [{ status: 200, description: "The quotas.", schema: quotas }],
  handle: ({ caller: { view } }) =>
    json(200, {
      quotas: view
        .quotas()
        .toSorted(
          (left, right) => compareText(left.scope, right.scope) || compareText(left.name, right.name),
        ),
    }),
});

export const putQuota: Endpoint = write({
  id: "putQuota",
  policy: policies.operateCluster,
  method: "PUT",
  path,
  summary: "Set the quota of a namespace or a token. What is stored already stays, even above the quota.",
  params,
  body: body(quotaLimits),
  responses: [{ status: 200, description: "The quota.", schema: quota }],
  errors: ["storage_full"],
  handle: async (call) => {
    const { caller, params: given } = call;
    if (call.body.instances === undefined || call.body.bytes === undefined)
      await caller.read({ consistency: "linearizable", waitMs: call.options.timeoutMs });
    const stored = caller.view.quotas().find((one) => one.scope === given.scope && one.name === given.name);
    const { instances = stored?.instances ?? null, bytes = stored?.bytes ?? null } = call.body;
    if (instances === null && bytes === null)
      throw invalidArgument([
        { pointer: "", detail: "must have instances or bytes. DELETE removes a quota" },
      ]);
    const set = { ...call.params, instances, bytes };
    await call.write({ kind: "setQuota", ...set });
    const used = call.caller.view.usage.of(set.scope, set.name);
    return json(200, { ...set, used: { instances: used.instances, bytes: used.bytes } });
  },
});

export const deleteQuota: Endpoint = write({
  id: "deleteQuota",
  policy: policies.operateCluster,
  method: "DELETE",
  path,
  summary: "Remove a quota.",
  params,
  body: noBody,
  responses: [
    {
      status: 200,
      description: "The quota is removed.",
      schema: quota.pick({ scope: true, name: true }),
    },
  ],
  errors: ["not_found"],
  handle: async (call) => {
    await call.write({ kind: "setQuota", ...call.params, instances: null, bytes: null });
    return json(200, call.params);
  },
});
