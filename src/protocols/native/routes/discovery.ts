/** The instances of a service: filtered, ordered, and waited for. */

import type { Explanation, Json } from "../../../api/types.ts";
import { joinNames } from "../../../base/lib/names.ts";
import { waitFor } from "../../../serving/follow/wait.ts";
import { matches } from "../../../state/registry/query.ts";
import { registryLimits } from "../../../state/registry/limits.ts";
import type { InstanceFilter, ServiceSummary } from "../../../state/registry/view.ts";
import type { HttpResponse } from "../../../serving/listeners/http/response.ts";
import { read, type EndpointCall, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { policies } from "../../../serving/policy.ts";
import * as schemas from "../../../api/schemas.ts";
import { invalidArgument } from "../../../serving/input/invalid.ts";
import {
  filterKey,
  filterParameters,
  revisionCursor,
  revisionIn,
  toFilter,
  type Parameters,
} from "../../../serving/listeners/http/parameters.ts";
import { ifChangedHeader } from "../../../serving/listeners/http/preconditions.ts";
import { heldJson, instanceJson, splitJson } from "../schema/render.ts";
import { serviceName, text } from "../../../serving/input/schema-parts.ts";
import { order } from "../schema/request-schemas.ts";
import { respondEncoded } from "./encoded-list.ts";
import { ordered, Rotation } from "../../../serving/reads/ordering.ts";
import { jsonText, type LongText } from "../../../base/lib/long-text.ts";
import { filterInSteps } from "../../../base/lib/steps.ts";
import { longJson, longText } from "../../../serving/listeners/http/long-response.ts";

const query = {
  ...filterParameters,
  order: order
    .default("id")
    .describe(
      "`weighted`: random by weight. `roundRobin`: starts one instance further each time. `near`: `nearZone` first.",
    ),
  nearZone: text(registryLimits.zoneChars).optional().describe("The zone to list first, with `order=near`."),
  afterRevision: revisionCursor
    .optional()
    .describe(
      "Respond when the service's revision is greater than this, or after `waitMs`. With a revision of another cluster: at once.",
    ),
};

export const discover: Endpoint = read({
  id: "discoverInstances",
  policy: policies.discover,
  path: "/v1/services/{service}/instances",
  summary: "The instances of a service. An unknown service has none.",
  params: { service: serviceName },
  query,
  headers: [ifChangedHeader],
  responses: [
    {
      status: 200,
      description: "The list. With `order=id` it has an `ETag`.",
      schema: schemas.discovered,
      isTagged: true,
    },
    {
      status: 304,
      description: "The client has this list already: `If-None-Match` names it.",
      schema: null,
      isTagged: true,
    },
  ],
  errors: ["overloaded"],
  handle: async (call) => {
    const { caller, namespace, params, query, level } = call;
    checkOrder(query);
    const list: List = {
      namespace,
      service: params.service,
      filter: toFilter(query),
      limit: query.limit ?? null,
    };
    const afterRevision = revisionIn(caller.member.clusterId, query.afterRevision);
    const summary = (): ServiceSummary => caller.view.service(namespace, params.service);
    if (afterRevision !== null)
      await waitFor(
        caller,
        { awaited: [list], waitMs: level.waitMs },
        () => summary().revision > afterRevision,
      );
    return query.order === "id"
      ? encodedList(call, list)
      : longText(call, listText(call, list, query), "application/json");
  },
});

export const explain: Endpoint = read({
  id: "explainDiscovery",
  policy: policies.readService,
  path: "/v1/services/{service}/explain",
  summary: "Why discovery with these filters returns an instance, or does not.",
  params: { service: serviceName },
  query: filterParameters,
  responses: [{ status: 200, description: "Every instance, with reasons.", schema: schemas.explanation }],
  handle: ({ caller, namespace, params, query }) => {
    const { view } = caller;
    const { service } = params;
    const explained = Iterator.from(view.explain(namespace, service, toFilter(query))).map((row) => {
      const instance = view.instance({ namespace, service, id: row.id });
      return { ...row, held: instance === null ? undefined : heldJson(instance) };
    });
    return longJson({ caller }, 200, {
      instances: withLimit(explained, query.limit ?? null),
    } satisfies Streamed<Json<"explanation">, "instances">);
  },
});

/** Which instances of which service a request is about. */
interface List {
  readonly namespace: string;
  readonly service: string;
  readonly filter: InstanceFilter;
  readonly limit: number | null;
}

type OrderQuery = Pick<Parameters<typeof query>, "order" | "nearZone">;

function checkOrder({ order, nearZone }: OrderQuery): void {
  if (order === "near" && nearZone === undefined)
    throw invalidArgument([{ pointer: "nearZone", detail: "is missing; order=near lists that zone first" }]);
  if (order !== "near" && nearZone !== undefined)
    throw invalidArgument([{ pointer: "nearZone", detail: "has a meaning only with order=near" }]);
}

/** The list in order of id is encoded once for each revision of the service. */
function encodedList(call: EndpointCall, list: List): Promise<HttpResponse<never>> {
  return respondEncoded(call, {
    query: listKey(list),
    revision: () => call.caller.view.service(list.namespace, list.service).revision,
    encode: () => listText(call, list, { order: "id" }),
  });
}

function* listText({ caller }: EndpointCall, list: List, { order, nearZone = "" }: OrderQuery): LongText {
  const { view, core } = caller;
  const { namespace, service, filter, limit } = list;
  const { revision, protected: isProtected } = view.service(namespace, service);
  const trafficSplit = splitJson(view.settings(namespace, service).trafficSplit);
  const found = yield* filterInSteps(view.instances(namespace, service), (one) => matches(one, filter));
  if (found.length === 0) caller.requireCaughtUp();
  const instances = yield* ordered(found, {
    order,
    nearZone,
    turn: () => core.shared(Rotation).turn(listKey(list)),
    random: core.random,
  });
  const shown = instances.values().take(limit ?? Infinity);
  yield* jsonText({
    namespace,
    service,
    revision,
    protected: isProtected,
    trafficSplit,
    instances: shown.map(instanceJson),
  } satisfies Streamed<Json<"discovered">, "instances">);
}

function listKey({ namespace, service, filter, limit }: List): string {
  return joinNames(namespace, service, String(limit ?? ""), filterKey(filter));
}

/** A body whose list is encoded in steps. */
type Streamed<Body, List extends keyof Body> = Omit<Body, List> & {
  readonly [Field in List]: Body[Field] extends readonly (infer Item)[] ? Iterable<Item> : never;
};

function withLimit(explained: Iterable<Explanation>, limit: number | null): Iterable<Explanation> {
  let returned = 0;
  return Iterator.from(explained).map((row) => {
    if (limit === null || !row.returned) return row;
    returned += 1;
    if (returned <= limit) return row;
    return { ...row, returned: false, reasons: [`limit=${limit} is reached by the instances before it`] };
  });
}
