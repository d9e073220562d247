/** One service: its instances, why some of them are not found, and what has happened to it. */

import { mayFollowFromHold } from "../../api/diagnosis/holds.ts";
import { useState } from "preact/hooks";
import type { Json, HistoryEventJson } from "../../api/types.ts";
import { servicePath } from "../../client/paths.ts";
import type { App } from "../app.ts";
import { Consumers } from "../consumers.tsx";
import { ageOf, EventRow, wordOf } from "../events.tsx";
import { InstanceList } from "../instance-list.tsx";
import { Mark, stateOfService } from "../marks.tsx";
import { Problems } from "../problems.tsx";
import { writeRoute } from "../route.ts";
import { findsInstance, parseQuery } from "../search.ts";
import { useAsked } from "../use-response.ts";
import { TrafficSplit } from "../traffic-split.tsx";
import { Search } from "./search.tsx";

export function ServicePage({ app }: { readonly app: App }) {
  const { namespace, service: name, search } = app.route;
  const service = app.live.registry.services.get(name);
  const path = servicePath(namespace, name);
  const version = service?.revision ?? 0;
  const { response: history, error } = useAsked<Json<"history">>(`${path}/history?limit=200`, version);
  if (error?.code === "forbidden")
    return (
      <>
        <h1>{name}</h1>
        <p class="state">{error.message}</p>
      </>
    );
  if (!app.live.registry.isLoaded) return <p class="quiet">Loading the service …</p>;

  const query = parseQuery(search);
  const instances = [...(service?.instances.values() ?? [])];
  const found = instances.filter((one) => findsInstance(query, one));
  const events = (history?.events ?? []).filter(({ id = "" }) =>
    query.words.every((word) => id.toLowerCase().includes(word)),
  );
  const state = service === undefined ? null : stateOfService(service);
  return (
    <>
      <p class="path">
        <a href={writeRoute({ namespace })}>Services</a>
        {namespace !== "default" && <> in {namespace}</>}
      </p>
      <h1>{name}</h1>
      <p class="state">
        {state !== null && <Mark sign={state.sign} />} {state?.word}
        {state === null && (history ?? error) !== null && "Nothing is registered under this name."}
      </p>
      {service !== undefined && (
        <Problems
          problems={service.problems.filter(
            (one) => !mayFollowFromHold(one, service, app.live.cluster, Date.now()),
          )}
        />
      )}
      {search !== "" && found.length === 0 && <WhereIsIt search={search} events={events} />}
      <section aria-label="Instances">
        <Search app={app} label="Search instances and history" />
        <InstanceList app={app} instances={found} of="service" name={name} />
      </section>
      {service !== undefined && <TrafficSplit app={app} service={service} />}
      <Consumers path={path} />
      <History events={events} />
    </>
  );
}

/** Shown when the search finds no registered instance. */
function WhereIsIt({
  search,
  events,
}: {
  readonly search: string;
  readonly events: readonly HistoryEventJson[];
}) {
  const [last] = events;
  return (
    <div class="problem" role="status">
      <Mark sign="gone" />
      {last?.id === undefined ? (
        <p>No instance matches “{search}”, now or in the history.</p>
      ) : (
        <p>
          <strong>{last.id} is not registered, so nobody calls it.</strong> {wordOf(last)} {ageOf(last)} ago
          {last.reason === undefined ? "" : `: ${last.reason}`}.
        </p>
      )}
    </div>
  );
}

const eventsShown = 30;

function History({ events }: { readonly events: readonly HistoryEventJson[] }) {
  const [isWhole, setWhole] = useState(false);
  if (events.length === 0) return null;
  return (
    <section class="history" aria-labelledby="history">
      <h2 id="history">What happened</h2>
      <ol class="plain">
        {events.slice(0, isWhole ? events.length : eventsShown).map((event) => (
          <EventRow key={event.revision} event={event} time={`${ageOf(event)} ago`}>
            {event.id ?? "The service"}
          </EventRow>
        ))}
      </ol>
      {!isWhole && events.length > eventsShown && (
        <button class="link" onClick={() => setWhole(true)}>
          Show all {events.length}
        </button>
      )}
    </section>
  );
}
