/** Shows the holds of expiry, lets an operator end them or turn them off, and lets a team release its own instances. */

import { holds, released } from "../../../api/schemas.ts";
import { HeldExpiry } from "../../../serving/reads/held-expiry.ts";
import { body, noBody } from "../../../serving/listeners/http/body.ts";
import { read, write, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { json } from "../../../serving/listeners/http/response.ts";
import { policies } from "../../../serving/policy.ts";
import { serviceName } from "../../../serving/input/schema-parts.ts";
import type { ChangeHolds } from "../../../state/registry/commands.ts";
import { release } from "../schema/request-schemas.ts";

const responses = [{ status: 200, description: "The holds that keep something now.", schema: holds }];

export const getHolds: Endpoint = read({
  id: "getHolds",
  policy: policies.inspectMember,
  path: "/v1/holds",
  summary:
    "Whether expiry is held, why, and until when. The list is up to 1 s old, or 5 s with 100,000 instances.",
  responses,
  handle: ({ caller }) => {
    caller.requireCaughtUp();
    return json(200, caller.core.shared(HeldExpiry).report(caller));
  },
});

export const endHolds = changing(
  "end",
  "endHolds",
  "Release the held instances of all namespaces, also those under mass-expiry protection. A later fault is held again.",
);
export const turnHoldsOff = changing(
  "off",
  "turnHoldsOff",
  "End the present holds, and begin no new ones. The mass-expiry protection of each service still applies.",
);
export const turnHoldsOn = changing("on", "turnHoldsOn", "Allow holds again. This is the default.");

export const releaseHeld: Endpoint = write({
  id: "releaseHeld",
  policy: policies.keepInstance,
  method: "POST",
  path: "/v1/services/{service}/release",
  summary:
    "Release held instances: they expire now, or their silent check fails. An instance stays as it is if it is not held, or is held with its node.",
  params: { service: serviceName },
  body: body(release),
  responses: [{ status: 200, description: "The instances that were released.", schema: released }],
  handle: async ({ caller, namespace, params: { service }, body: { ids }, write: submit }) => {
    const result = await submit({ kind: "releaseHeld", namespace, service, ids });
    return json(200, { released: result.released, revision: caller.view.revision });
  },
});

function changing(change: ChangeHolds["change"], id: string, summary: string): Endpoint {
  return write({
    id,
    // The command decides whether `operate` on all services is enough.
    policy: change === "end" ? policies.operateAll : policies.operateCluster,
    method: "POST",
    path: `/v1/holds/${change}`,
    summary,
    body: noBody,
    responses,
    handle: async ({ caller, write: submit }) => {
      await submit({ kind: "changeHolds", change });
      return json(200, caller.core.shared(HeldExpiry).report(caller));
    },
  });
}
