/** What happened to the instances of a service, or of a whole namespace. */

import { findsEvent } from "../../../api/diagnosis/events.ts";
import { serviceNameChars } from "../../../base/lib/names.ts";
import { itemsPerStep, sortInSteps, type Steps } from "../../../base/lib/steps.ts";
import { inTurns } from "../../../serving/overload/long-work.ts";
import { registryLimits } from "../../../state/registry/limits.ts";
import { historyTypes, type HistoryEvent, type RegistryView } from "../../../state/registry/view.ts";
import { json } from "../../../serving/listeners/http/response.ts";
import { read, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { policies } from "../../../serving/policy.ts";
import * as schemas from "../../../api/schemas.ts";
import {
  badCursor,
  integerParameter,
  namespaceParameter,
  pageParameters,
  repeatable,
} from "../../../serving/listeners/http/parameters.ts";
import { historyJson } from "../schema/render.ts";
import { oneOf, serviceName, text } from "../../../serving/input/schema-parts.ts";

const typeParameter = repeatable(oneOf(historyTypes), historyTypes.length)
  .optional()
  .describe("Only events of this type.");

export const listHistory: Endpoint = read({
  id: "listHistory",
  policy: policies.readService,
  path: "/v1/services/{service}/history",
  summary: "Which instances came, changed and left: when, why, and on whose request. Newest first.",
  params: { service: serviceName },
  query: {
    id: serviceName.optional().describe("Only events of this instance."),
    type: typeParameter,
    limit: integerParameter(1, registryLimits.historyPerService)
      .default(50)
      .describe("The maximum number of events."),
    cursor: pageParameters.cursor,
  },
  responses: [{ status: 200, description: "One page, newest first.", schema: schemas.history }],
  handle: ({ caller, namespace, params, query }) => {
    const { id = null, type: types = historyTypes, limit, cursor } = query;
    // One extra item shows whether there is a next page.
    const events = caller.view.history(namespace, params.service, {
      id,
      types,
      beforeRevision: revisionIn(cursor),
      limit: limit + 1,
    });
    const page = events.slice(0, limit);
    return json(200, { events: page.map(historyJson), next: nextAfter(page.at(-1), events.length > limit) });
  },
});

function nextAfter(last: HistoryEvent | undefined, hasMore: boolean): string | undefined {
  return hasMore && last !== undefined ? String(last.revision) : undefined;
}

/** A cursor is the revision of the last event in the previous page. */
function revisionIn(cursor: string | undefined): number | null {
  if (cursor === undefined) return null;
  const revision = /^\d{1,16}$/.test(cursor) ? Number(cursor) : Number.NaN;
  if (!Number.isSafeInteger(revision)) throw badCursor(cursor);
  return revision;
}

const searchChars = 256;

export const listRecentEvents: Endpoint = read({
  id: "listRecentEvents",
  policy: policies.listServices,
  path: "/v1/history",
  summary: "The newest events of all services in a namespace, such as the instances that expired last.",
  query: {
    namespace: namespaceParameter,
    prefix: text(serviceNameChars, 0).default("").describe("Only services with this prefix."),
    search: text(searchChars)
      .optional()
      .describe(
        "Only events that have all these words, in any case, in their line in the console: `SERVICE/ID`, what happened, why, and by whom.",
      ),
    type: typeParameter,
    limit: integerParameter(1, registryLimits.historyPerService)
      .default(50)
      .describe("The maximum number of events."),
    cursor: pageParameters.cursor,
  },
  responses: [{ status: 200, description: "One page, newest first.", schema: schemas.recentEvents }],
  handle: async ({ caller, query }) => {
    const { view } = caller;
    const {
      namespace = caller.namespace,
      prefix,
      search = "",
      type: types = historyTypes,
      limit,
      cursor,
    } = query;
    // Events that come during the reading are left out: the services that have been read would lack theirs.
    const beforeRevision = revisionIn(cursor) ?? view.revision + 1;
    const wanted = { namespace, prefix, search, types, beforeRevision, limit: limit + 1 };
    const { events, forgottenBefore } = await inTurns(recentEvents(view, wanted), caller);
    const page = events.slice(0, limit);
    return json(200, {
      events: page.map(({ service, event }) => ({ service, ...historyJson(event) })),
      next: nextAfter(page.at(-1)?.event, events.length > limit),
      forgottenBefore: forgottenBefore === null ? undefined : new Date(forgottenBefore).toISOString(),
    });
  },
});

interface ServiceEvent {
  readonly service: string;
  readonly event: HistoryEvent;
}

function* recentEvents(
  registry: RegistryView,
  query: {
    readonly namespace: string;
    readonly prefix: string;
    readonly search: string;
    readonly types: readonly HistoryEvent["type"][];
    readonly beforeRevision: number;
    readonly limit: number;
  },
): Steps<{ readonly events: readonly ServiceEvent[]; readonly forgottenBefore: number | null }> {
  const { namespace, prefix, search, types, beforeRevision, limit } = query;
  const services = registry.services(namespace, { prefix, after: null, limit: Number.POSITIVE_INFINITY });
  const lastChangedFirst = yield* sortInSteps(services, (left, right) => right.revision - left.revision);
  let newest: readonly ServiceEvent[] = [];
  let forgottenBefore: number | null = null;
  let work = 0;
  for (const { name, revision } of lastChangedFirst) {
    // The services that follow have changed even earlier.
    if (newest.length === limit && revision < (newest.at(-1)?.event.revision ?? 0)) break;
    const kept = registry.history(namespace, name, everything);
    if (kept.length === everything.limit) forgottenBefore = Math.max(forgottenBefore ?? 0, kept.at(-1)!.at);
    const own = kept
      .filter(
        (event) =>
          event.revision < beforeRevision && types.includes(event.type) && isFound(search, name, event),
      )
      .map((event) => ({ service: name, event }));
    work += 1 + kept.length;
    if (work >= itemsPerStep) {
      work = 0;
      yield;
    }
    if (own.length === 0) continue;
    newest = [...newest, ...own]
      .toSorted((left, right) => right.event.revision - left.event.revision)
      .slice(0, limit);
  }
  return { events: newest, forgottenBefore };
}

const everything = { id: null, beforeRevision: null, limit: registryLimits.historyPerService };

function isFound(search: string, service: string, event: HistoryEvent): boolean {
  const name = event.id === null ? service : `${service}/${event.id}`;
  return search === "" || findsEvent(search, name, historyJson(event));
}
