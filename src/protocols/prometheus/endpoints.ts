/** Instances as targets for Prometheus' `http_sd_configs`. */

import { onDemand } from "../common/on-demand.ts";
import type { HttpResponse } from "../../serving/listeners/http/response.ts";
import { encodedOnce, type Piece } from "../../serving/listeners/http/encoded-lists.ts";
import { read, type Endpoint, type EndpointCall } from "../../serving/listeners/http/endpoint.ts";
import { joinNames } from "../../base/lib/names.ts";
import { matches } from "../../state/registry/query.ts";
import { listedServices } from "../common/services.ts";
import { policies } from "../../serving/policy.ts";
import {
  filterKey,
  filterParameters,
  toFilter,
  type Parameters,
} from "../../serving/listeners/http/parameters.ts";
import { name, serviceName } from "../../serving/input/schema-parts.ts";
import { jsonItems, withCommas, within, type LongText } from "../../base/lib/long-text.ts";
import { type Instance } from "../../state/registry/model.ts";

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
    handle: (call) => {
      const { caller, query } = call;
      const { namespace = caller.namespace } = query;
      caller.core.clients.reads(caller, { namespace, prefix: "" });
      return listTargets(call, query, null);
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
    handle: (call) => {
      const {
        caller,
        params: { service },
        query,
      } = call;
      caller.core.clients.reads(caller, { namespace: query.namespace ?? caller.namespace, service });
      return listTargets(call, query, service);
    },
  }),
];

/** `only`: a service, or null for all. */
async function listTargets(
  call: EndpointCall,
  asked: Parameters<typeof query>,
  only: string | null,
): Promise<HttpResponse> {
  const { targetOf } = await loadTargets();
  const { view } = call.caller;
  const { namespace = call.caller.namespace } = asked;
  const filter = toFilter({ status: ["any"], ...asked });
  const name = joinNames("prometheus", namespace, filterKey(filter));
  const revision = (): number => (only === null ? view : view.service(namespace, only)).revision;
  const textOf = (instances: readonly Instance[]): LongText =>
    jsonItems(instances.values().map((one) => (matches(one, filter) ? targetOf(one) : undefined)));
  const texts = (piece: Piece): LongText[] =>
    only === null
      ? listedServices(view, namespace).map((one) =>
          piece(joinNames(name, one.name), one.revision, () => textOf(one.instances)),
        )
      : [textOf(view.instances(namespace, only))];
  const { body, headers } = await encodedOnce(call, {
    query: JSON.stringify([name, only]),
    revision,
    encode: (piece) => within("[", withCommas(texts(piece)), "]"),
  });
  if (body === "[]") call.caller.confirmAbsence();
  return { kind: "whole", status: 200, headers, content: { mediaType: "application/json", body } };
}
