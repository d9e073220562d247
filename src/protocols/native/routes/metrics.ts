/** What Prometheus reads: figures, and what `api/diagnosis/` says is wrong. */

import { renderServices } from "../../../serving/metrics/service-metrics.ts";
import { text } from "../../../serving/listeners/http/response.ts";
import { server, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { ownWorkInTurns } from "../../../serving/overload/long-work.ts";
import { policies } from "../../../serving/policy.ts";
import { allServices, clusterResource } from "../../../serving/access/rights.ts";
import { survey } from "../survey.ts";
import { largest } from "./usage.ts";
import { renderUsage } from "../../../serving/metrics/usage-metrics.ts";

export const metrics: Endpoint = server({
  id: "metrics",
  policy: policies.inspectMember,
  path: "/metrics",
  summary:
    "Metrics of this member, for Prometheus. Per-service metrics are only for tokens that cover all services.",
  responses: [
    { status: 200, description: "Prometheus text format.", schema: null, mediaTypes: ["text/plain"] },
  ],
  handle: async ({ core }, _, __, caller) => {
    const { metrics: ofMember, member, memberId } = core;
    const { services, problems, holds, ending } = await survey(core);
    const parts = [await ofMember.render(problems, holds)];
    if (caller.rights.sees(allServices)) parts.push(await renderServices(memberId, services, holds));
    if (member !== null && caller.rights.sees(clusterResource)) {
      const { view } = caller;
      const namespace = await ownWorkInTurns(largest(view.usage.accounts("namespace")));
      const token = await ownWorkInTurns(largest(view.usage.accounts("token")));
      parts.push(await renderUsage(memberId, { namespace, token }, view.quotas(), ending));
    }
    return text(200, parts.join("\n"), ofMember.contentType);
  },
});
