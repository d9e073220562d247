/** Lists of services and namespaces, in pages; and the removal of a service. */

import type { Json } from "../../../api/types.ts";
import { configurationCounts } from "../../../state/keyspace/configuration-keys.ts";
import { compareText, isServiceName, serviceNameChars } from "../../../base/lib/names.ts";
import { json } from "../../../serving/listeners/http/response.ts";
import { read, write, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { policies } from "../../../serving/policy.ts";
import * as schemas from "../../../api/schemas.ts";
import { noBody } from "../../../serving/listeners/http/body.ts";
import { badCursor, flagParameter, pageParameters } from "../../../serving/listeners/http/parameters.ts";
import { allRecords } from "../../nacos/records.ts";
import { problemsOfService } from "../../../api/diagnosis/service.ts";
import type { Steps } from "../../../base/lib/steps.ts";
import type { RegistryView } from "../../../state/registry/view.ts";
import { inTurns } from "../../../serving/overload/long-work.ts";
import { serviceJson } from "../schema/render.ts";
import { serviceName, text } from "../../../serving/input/schema-parts.ts";
import { ifChangedHeader } from "../../../serving/listeners/http/preconditions.ts";
import { respondEncoded } from "./encoded-list.ts";

export const listServices: Endpoint = read({
  id: "listServices",
  policy: policies.listServices,
  path: "/v1/services",
  summary: "The services of a namespace, sorted by name. Services that became empty lately are included.",
  query: {
    prefix: text(serviceNameChars, 0).default("").describe("Only services with this prefix."),
    ...pageParameters,
  },
  headers: [ifChangedHeader],
  responses: [
    { status: 200, description: "One page.", schema: schemas.services, isTagged: true },
    {
      status: 304,
      description: "The client has this page already: `If-None-Match` names it.",
      schema: null,
      isTagged: true,
    },
  ],
  handle: (call) => {
    const { prefix, limit, cursor } = call.query;
    const { view } = call.caller;
    const after = nameIn(cursor);
    // Forgetting a service is not a change that watches report, so it has no revision.
    const count = view.serviceCount(call.namespace);
    return respondEncoded(call, {
      query: JSON.stringify(["services", call.namespace, prefix, limit, after, count]),
      revision: () => view.revision,
      encode: () => {
        // One extra item shows whether there is a next page.
        const rows = view
          .services(call.namespace, { prefix, after, limit: limit + 1 })
          .map((one) => serviceJson(one, view));
        const page: Json<"services"> = {
          revision: view.revision,
          services: rows.slice(0, limit),
          next: nextOf(rows, limit),
        };
        return [JSON.stringify(page)];
      },
    });
  },
});

export const removeService: Endpoint = write({
  id: "removeService",
  policy: policies.operateService,
  method: "DELETE",
  path: "/v1/services/{service}",
  summary: "Forget a service that has no instances, with its settings and its history.",
  params: { service: serviceName },
  body: noBody,
  responses: [{ status: 200, description: "The service is forgotten.", schema: schemas.deregistered }],
  errors: ["not_found", "conflict"],
  handle: async (call) => {
    const { namespace, params } = call;
    const { revision } = await call.write({ kind: "removeService", namespace, service: params.service });
    return json(200, { revision });
  },
});

export const listNamespaces: Endpoint = read({
  id: "listNamespaces",
  policy: policies.listServices,
  path: "/v1/namespaces",
  summary: "The namespaces that have services or configurations, sorted by name.",
  query: {
    health: flagParameter.describe("Also count the services that have a problem."),
    ...pageParameters,
  },
  responses: [{ status: 200, description: "One page.", schema: schemas.namespaces }],
  handle: async ({ caller, query: { health, limit, cursor } }) => {
    const after = nameIn(cursor);
    const withServices = caller.view.namespaces();
    const others = new Set(configurationCounts(allRecords(caller), caller.view).keys());
    for (const { name } of withServices) others.delete(name);
    const rows = [...withServices, ...[...others].map((name) => ({ name, services: 0, instances: 0 }))]
      .filter(({ name }) => after === null || name > after)
      .sort((left, right) => compareText(left.name, right.name));
    const page = rows.slice(0, limit);
    const namespaces = health ? await inTurns(withHealth(caller.view, page), caller) : page;
    return json(200, { namespaces, next: nextOf(rows, limit) });
  },
});

type Namespaces = Json<"namespaces">["namespaces"];

const servicesPerStep = 500;

function* withHealth(view: RegistryView, namespaces: Namespaces): Steps<Namespaces> {
  const rows = namespaces.map((namespace) => ({ ...namespace, unhealthy: 0 }));
  for (const row of rows.filter(({ services }) => services > 0)) {
    let after: string | null = null;
    do {
      const page = view.services(row.name, { prefix: "", after, limit: servicesPerStep });
      row.unhealthy += page.filter(
        (one) => problemsOfService(serviceJson(one, view), Date.now()).length > 0,
      ).length;
      after = page[servicesPerStep - 1]?.name ?? null;
      yield;
    } while (after !== null);
  }
  return rows;
}

/** A cursor is the last name of the previous page. */
function nameIn(cursor: string | undefined): string | null {
  if (cursor === undefined) return null;
  if (!isServiceName(cursor)) throw badCursor(cursor);
  return cursor;
}

function nextOf(rows: readonly { readonly name: string }[], limit: number): string | undefined {
  return rows.length > limit ? rows[limit - 1]?.name : undefined;
}
