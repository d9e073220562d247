/** Shows the holds of expiry, and lets an operator end them or turn them off. */

import { holds } from "../../../api/schemas.ts";
import { HeldExpiry } from "../../../serving/held-expiry.ts";
import { noBody } from "../../../serving/listeners/http/body.ts";
import { read, write, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { json } from "../../../serving/listeners/http/response.ts";
import { policies } from "../../../serving/policy.ts";
import type { ChangeHolds } from "../../../state/registry/commands.ts";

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
    return json(200, caller.core.shared(HeldExpiry).report());
  },
});

export const endHolds = changing(
  "end",
  "endHolds",
  "End the present holds, and the mass-expiry protection of every service. Overdue instances expire now.",
);
export const turnHoldsOff = changing(
  "off",
  "turnHoldsOff",
  "End the present holds, and begin no new ones. The mass-expiry protection of each service still applies.",
);
export const turnHoldsOn = changing("on", "turnHoldsOn", "Allow holds again. This is the default.");

function changing(change: ChangeHolds["change"], id: string, summary: string): Endpoint {
  return write({
    id,
    policy: policies.operateCluster,
    method: "POST",
    path: `/v1/holds/${change}`,
    summary,
    body: noBody,
    responses,
    handle: async ({ caller, write: submit }) => {
      await submit({ kind: "changeHolds", change });
      return json(200, caller.core.shared(HeldExpiry).report());
    },
  });
}
