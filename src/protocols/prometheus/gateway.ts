/** Instances as targets for Prometheus' `http_sd_configs`. */

import { givenMetadata } from "../../base/lib/reserved.ts";
import { encodedOnce, type Piece } from "../../serving/listeners/http/encoded-lists.ts";
import type { HttpResponse } from "../../serving/listeners/http/response.ts";
import { read, type Endpoint, type EndpointCall } from "../../serving/listeners/http/endpoint.ts";
import { joinNames } from "../../base/lib/names.ts";
import { matches } from "../../state/registry/query.ts";
import { labelName } from "../common/prometheus-labels.ts";
import { listedServices } from "../common/services.ts";
import { servicesRevisionOf } from "../common/services-revision.ts";
import { policies } from "../../serving/policy.ts";
import {
  filterKey,
  filterParameters,
  toFilter,
  type Parameters,
} from "../../serving/listeners/http/parameters.ts";
import { name, serviceName } from "../../serving/input/schema-parts.ts";
import { jsonItems, withCommas, within, type LongText } from "../../base/lib/long-text.ts";
import { effective, type Instance } from "../../state/registry/model.ts";
import { hostAndPort } from "../../base/lib/host-and-port.ts";
import type { Gateway } from "../gateway.ts";
import { versionOf, zoneOf } from "../../state/registry/labels.ts";

const { limit: _, ...filters } = filterParameters;
const query = { ...filters, namespace: name.optional() };
const responses = [{ status: 200, description: "One group for each instance.", schema: null }];

export const prometheusEndpoints: readonly Endpoint[] = [
  read({
    id: "listTargets",
    policy: policies.listServices,
    path: "/http_sd",
    summary: "The instances of all services, as targets for Prometheus.",
    query,
    responses,
    handle: (call) => {
      const { caller, query } = call;
      const { namespace = caller.namespace } = query;
      caller.discovers({ namespace, prefix: "" });
      return listTargets(call, query, null);
    },
  }),
  read({
    id: "listTargetsOfService",
    policy: policies.discover,
    path: "/http_sd/{service}",
    summary: "The instances of one service, as targets for Prometheus.",
    params: { service: serviceName },
    query,
    responses,
    handle: (call) => listTargets(call, call.query, call.params.service),
  }),
];

/** `only`: a service, or null for all. */
async function listTargets(
  call: EndpointCall,
  requested: Parameters<typeof query>,
  only: string | null,
): Promise<HttpResponse> {
  const { view, core } = call.caller;
  const { namespace = call.caller.namespace } = requested;
  const filter = toFilter({ status: ["any"], ...requested });
  const name = joinNames("prometheus", namespace, filterKey(filter));
  const revision =
    only === null ? await servicesRevisionOf(core, namespace) : () => view.service(namespace, only).revision;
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
  return { kind: "whole", status: 200, headers, content: { mediaType: "application/json", body } };
}

export const gateway: Gateway = { routes: () => prometheusEndpoints };

interface TargetGroup {
  readonly targets: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
}

/** One group for each instance, because every instance has its own labels. */
function targetOf(instance: Instance): TargetGroup {
  const shown = effective(instance);
  const { tags } = shown;
  const labels = {
    namespace: instance.namespace,
    service: instance.service,
    id: instance.id,
    status: shown.status,
    scheme: shown.scheme ?? "",
    version: versionOf(shown) ?? "",
    zone: zoneOf(shown) ?? "",
    // With a comma at both ends, a rule can match `,blue,` wherever the tag stands.
    tags: tags.length === 0 ? "" : `,${tags.join(",")},`,
    ...Object.fromEntries(givenMetadata(shown).map(([key, value]) => [`metadata_${labelName(key)}`, value])),
  };
  return {
    targets: [hostAndPort(shown)],
    labels: Object.fromEntries(
      Object.entries(labels).map(([name, value]) => [`__meta_rollcall_${name}`, value]),
    ),
  };
}
