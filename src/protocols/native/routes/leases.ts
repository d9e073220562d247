/** The time left on leases. It always changes, so lists and watches do not have it. */

import { json } from "../../../serving/listeners/http/response.ts";
import { read, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { policies } from "../../../serving/policy.ts";
import * as schemas from "../../../api/schemas.ts";
import { repeatable } from "../../../serving/listeners/http/parameters.ts";
import { serviceName } from "../../../serving/input/schema-parts.ts";

const idsMax = 100;

export const getLeases: Endpoint = read({
  id: "getLeases",
  policy: policies.readService,
  path: "/v1/services/{service}/leases",
  summary: "The time left on the leases of some instances, as this member sees it.",
  params: { service: serviceName },
  query: {
    id: repeatable(serviceName, idsMax)
      .default([])
      .describe("An instance. Instances that are not registered are left out."),
  },
  responses: [{ status: 200, description: "The leases, by id.", schema: schemas.leases }],
  handle: ({ caller, namespace, params: { service }, query }) => {
    const now = caller.member.clusterNow();
    const leases = query.id.flatMap((id) => {
      const deadline = caller.view.deadline({ namespace, service, id });
      return deadline === null ? [] : [[id, Math.max(0, Math.round(deadline - now))] as const];
    });
    return json(200, { leases: Object.fromEntries(leases) });
  },
});
