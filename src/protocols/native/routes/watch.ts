/** Opens a stream of changes. What is sent on it, and when, is decided in `watch/`. */

import { serviceNameChars } from "../../../base/lib/names.ts";
import { preferred } from "../../../serving/listeners/http/accept.ts";
import { watch, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import type { Exchange } from "../../../serving/listeners/http/exchange.ts";
import { streamHeaders } from "../../../serving/listeners/http/response.ts";
import { policies } from "../../../serving/policy.ts";
import * as schemas from "../../../api/schemas.ts";
import { invalidArgument, preview } from "../../../serving/input/invalid.ts";
import {
  namespaceParameter,
  repeatable,
  revisionCursor,
  revisionIn,
} from "../../../serving/listeners/http/parameters.ts";
import { serviceName, text } from "../../../serving/input/schema-parts.ts";
import { serviceResource } from "../../../serving/access/rights.ts";
import { coveredBy } from "../watch/filter.ts";
import { WatchHub } from "../watch/hub.ts";
import { PastEvents } from "../watch/past-events.ts";
import { mediaTypes, type WatchFormat } from "../watch/frames.ts";
import { WatchedNames } from "../../../serving/follow/watched-names.ts";

/** How many services and prefixes one watch may name. */
const namesMax = 1_000;

export const watchServices: Endpoint = watch({
  id: "watchServices",
  policy: policies.listServices,
  path: "/v1/watch",
  summary:
    "A stream of changes. It begins with a snapshot, unless it resumes after a revision; then there is one event for each change. " +
    "Server-sent events, or NDJSON with `Accept: application/x-ndjson`.",
  query: {
    service: repeatable(serviceName, namesMax).optional().describe("Watch this service."),
    prefix: repeatable(text(serviceNameChars), namesMax)
      .optional()
      .describe("Watch all services with this prefix. Without `service` and `prefix`: the whole namespace."),
    namespace: namespaceParameter,
    afterRevision: revisionCursor
      .optional()
      .describe(
        "Resume after this revision, written `42` or `CLUSTER:42`. A revision of another cluster gets a snapshot. Takes precedence over `Last-Event-ID`.",
      ),
  },
  headers: [{ name: "Last-Event-ID", description: "The revision to resume after." }],
  responses: [
    {
      status: 200,
      description: "A stream that stays open.",
      schema: schemas.watchEvent,
      mediaTypes: Object.values(mediaTypes),
    },
  ],
  errors: ["revision_not_reached", "overloaded"],
  handle: async ({ caller, exchange, query }) => {
    const { core, member } = caller;
    const format = formatFor(exchange);
    const cursor = query.afterRevision ?? lastEventId(exchange.request.headers["last-event-id"]);
    const afterRevision = revisionIn(member.clusterId, cursor);
    const { namespace = caller.namespace, service: services = [], prefix: prefixes = [] } = query;
    const filter = coveredBy(caller, { namespace, services, prefixes });
    // Each `sync` event shows the client how old its data is.
    const subscription = caller.subscribe({ staysWithoutLeader: true });
    subscription.adoptsGrantsIf((now, before) =>
      services.length > 0 && prefixes.length === 0
        ? services.every((service) => now.sees(serviceResource({ namespace, service })))
        : now.seesSameServices(before),
    );
    const [watched, names] = [core.shared(WatchedNames), [...filter.services, ...filter.prefixes]];
    watched.mustTake(subscription.holder, names);
    subscription.onEnd(() => watched.giveBack(subscription.holder, names));
    // The client may come from a member that was further ahead. It must not get anything older than it has.
    await caller.read({ minRevision: afterRevision, waitMs: core.limits.watch.behindWaitMs });
    if (afterRevision !== null) await core.shared(PastEvents).prepare(filter, afterRevision);
    else {
      // The view refuses these queries if the snapshot would have a false absence.
      for (const service of filter.services) caller.view.service(namespace, service);
      for (const prefix of names.length === 0 ? [""] : filter.prefixes)
        caller.view.services(namespace, { prefix, after: null, limit: 1 });
    }
    return {
      kind: "stream",
      mediaType: mediaTypes[format],
      // Proxies must neither compress nor buffer events.
      headers: streamHeaders,
      open: (response) => core.shared(WatchHub).open(subscription, response, filter, format, afterRevision),
    };
  },
});

/**
 * A client that accepts neither format gets server-sent events, which is more useful than a refusal (RFC
 * 9110, 12.5.1).
 */
function formatFor({ request }: Exchange): WatchFormat {
  const accepted = preferred(request.headers.accept, [mediaTypes.sse, mediaTypes.ndjson]);
  return accepted === mediaTypes.ndjson ? "ndjson" : "sse";
}

function lastEventId(header: string | string[] | undefined): string | undefined {
  if (header === undefined || header === "") return undefined;
  const parsed = revisionCursor.safeParse(header);
  if (parsed.success) return parsed.data;
  const rule = parsed.error.issues[0]?.message ?? "must be a revision";
  throw invalidArgument([{ pointer: "Last-Event-ID", detail: `${rule}; got ${preview(header)}` }]);
}
