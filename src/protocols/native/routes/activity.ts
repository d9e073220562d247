/** Shows the caller's identity and rights, and this member's recent activity. */

import { accessRights, grantsJson } from "../../../base/lib/access-token.ts";
import { json } from "../../../serving/listeners/http/response.ts";
import { read, server, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { policies } from "../../../serving/policy.ts";
import * as schemas from "../../../api/schemas.ts";

export const whoAmI: Endpoint = read({
  id: "whoAmI",
  kind: "diagnostic",
  policy: policies.anyToken,
  path: "/v1/whoami",
  summary: "What the token of this request may do. Without tokens, every client has full access.",
  responses: [{ status: 200, description: "The rights.", schema: schemas.caller }],
  handle: ({ caller: { name, token, rights } }) =>
    json(200, {
      name,
      rights: accessRights.filter((right) => rights.has(right, null)),
      namespace: rights.onlyNamespace,
      servicePrefix: token?.servicePrefix ?? null,
      grants: grantsJson(rights.grants),
      login: token?.login && {
        person: token.login.person,
        expiresAt: new Date(token.login.expiresAt).toISOString(),
      },
    }),
});

export const getActivity: Endpoint = server({
  id: "getActivity",
  policy: policies.inspectMember,
  path: "/v1/activity",
  summary:
    "What this member did in the last 15 minutes, in steps of 5 s. Registrations and expiries count the whole cluster. All other figures count this member.",
  responses: [{ status: 200, description: "The steps, the oldest first.", schema: schemas.activity }],
  handle: ({ core }) => json(200, core.metrics.activity.recent()),
});
