/** Instances as targets for Prometheus' `http_sd_configs`. */

import { onDemand } from "../on-demand.ts";
import { json, type Answer } from "../../ports/answer.ts";
import { read, type Endpoint } from "../../ports/endpoint.ts";
import type { Caller } from "../../serving/contract.ts";
import { policies } from "../../serving/policy.ts";
import { filterParameters, toFilter, type Parameters } from "../../ports/parameters.ts";
import { name, serviceName } from "../../serving/input/schema-parts.ts";

const loadTargets = onDemand(() => import("./targets.ts"));

const { limit: _, ...filters } = filterParameters;
const query = { ...filters, namespace: name.optional() };
const answers = [{ status: 200, description: "One group for each instance.", schema: null }];

export const prometheusEndpoints: readonly Endpoint[] = [
  read({
    id: "listTargets",
    policy: policies.listServices,
    path: "/http_sd",
    summary: "The instances of all services, as targets for Prometheus.",
    query,
    answers,
    handle: ({ caller, query }) => {
      const { namespace = caller.namespace } = query;
      caller.core.clients.reads(caller, { namespace, prefix: "" });
      const services = caller.registry.services(namespace);
      return listTargets(
        caller,
        query,
        services.map(({ name }) => name),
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
    handle: ({ caller, params: { service }, query }) => {
      caller.core.clients.reads(caller, { namespace: query.namespace ?? caller.namespace, service });
      return listTargets(caller, query, [service]);
    },
  }),
];

async function listTargets(
  caller: Caller,
  asked: Parameters<typeof query>,
  services: readonly string[],
): Promise<Answer> {
  const { targetsOf } = await loadTargets();
  const filter = toFilter({ status: ["any"], ...asked });
  const instances = services.flatMap((service) =>
    caller.registry.instances(asked.namespace ?? caller.namespace, service, filter),
  );
  if (instances.length === 0) caller.confirmAbsence();
  return json(200, targetsOf(instances));
}
