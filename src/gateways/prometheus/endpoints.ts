/** Instances as targets for Prometheus' `http_sd_configs`. */

import { json } from "../../ports/answer.ts";
import { read, type Endpoint } from "../../ports/endpoint.ts";
import { policies } from "../../serving/policy.ts";
import { filterParameters, toFilter } from "../../ports/parameters.ts";
import { name, serviceName } from "../../serving/input/schema-parts.ts";

const { limit: _, ...filters } = filterParameters;
const query = { ...filters, namespace: name.default("default") };
const answers = [{ status: 200, description: "One group for each instance.", schema: null }];

export const prometheusEndpoints: readonly Endpoint[] = [
  read({
    id: "listTargets",
    policy: policies.listServices,
    path: "/http_sd",
    summary: "The instances of all services, as targets for Prometheus.",
    query,
    answers,
    handle: async ({ member: { registry }, query }) => {
      const { targetsOf } = await import("./targets.ts");
      const services = registry.services(query.namespace);
      const filter = toFilter({ status: ["any"], ...query });
      return json(
        200,
        services.flatMap(({ name }) => targetsOf(registry.instances(query.namespace, name, filter))),
      );
    },
  }),
  read({
    id: "listTargetsOfService",
    policy: policies.readService,
    path: "/http_sd/{service}",
    summary: "The instances of one service, as targets for Prometheus.",
    params: { service: serviceName },
    query,
    answers,
    handle: async ({ member: { registry }, params: { service }, query }) => {
      const { targetsOf } = await import("./targets.ts");
      const filter = toFilter({ status: ["any"], ...query });
      return json(200, targetsOf(registry.instances(query.namespace, service, filter)));
    },
  }),
];
