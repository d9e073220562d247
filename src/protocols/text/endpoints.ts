/** The addresses of a service as lines of text, for brpc's naming service `http://` and for shell scripts. */

import { onDemand } from "../common/on-demand.ts";
import { longText } from "../../serving/listeners/http/long-response.ts";
import { read, type Endpoint } from "../../serving/listeners/http/endpoint.ts";
import { policies } from "../../serving/policy.ts";
import { filterParameters, toFilter } from "../../serving/listeners/http/parameters.ts";
import { name, oneOf, serviceName } from "../../serving/input/schema-parts.ts";

const loadLines = onDemand(() => import("./lines.ts"));

export const textEndpoints: readonly Endpoint[] = [
  read({
    id: "listAsText",
    policy: policies.readService,
    path: "/text/{service}",
    summary: "One line `host:port` for each instance.",
    params: { service: serviceName },
    query: {
      ...filterParameters,
      namespace: name.optional(),
      column: oneOf(["tags", "weight"])
        .optional()
        .describe("A second column after the address, separated by a space."),
    },
    answers: [{ status: 200, description: "The lines.", schema: null, mediaTypes: ["text/plain"] }],
    handle: async ({ caller, params: { service }, query }) => {
      const { linesOf } = await loadLines();
      const { namespace = caller.namespace } = query;
      caller.core.clients.reads(caller, { namespace, service });
      const instances = caller.view.instances(namespace, service, toFilter(query));
      if (instances.length === 0) caller.confirmAbsence();
      return longText(
        { caller },
        linesOf(instances.slice(0, query.limit), query.column ?? null),
        "text/plain; charset=utf-8",
      );
    },
  }),
];
