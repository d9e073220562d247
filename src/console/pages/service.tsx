/** One service: its versions, and below them its instances, its consumers or its history. */

import { holdBehind } from "../../api/diagnosis/holds.ts";
import { findsEvent, wordOf } from "../../api/diagnosis/events.ts";
import { isCalled } from "../../api/diagnosis/service.ts";
import type { Code } from "../../api/diagnosis/verdict.ts";
import { useState } from "preact/hooks";
import type { Json, HistoryEventJson, InstanceJson } from "../../api/types.ts";
import { counted } from "../../base/lib/in-words.ts";
import { servicePath } from "../../client/cluster/paths.ts";
import { ActionDialog } from "../actions/action-dialog.tsx";
import { isReleasable, release } from "../actions/actions.ts";
import type { App } from "../app.ts";
import { Consumers } from "../services/consumers.tsx";
import { ageOf, EventRow } from "../services/events.tsx";
import { InstanceList } from "../services/instance-list.tsx";
import { Mark, stateOfService } from "../components/marks.tsx";
import { Problems } from "../cluster/problems.tsx";
import { writeRoute } from "../route.ts";
import { findsId, findsInstance, parseQuery } from "../services/search.ts";
import { useAsked } from "../use-response.ts";
import { Versions } from "../services/versions.tsx";
import { Search } from "./search.tsx";

/** By their part of the address. */
const tabs = { "": "Instances", consumers: "Consumers", history: "History" } as const;

/** Their advice is `rollcall explain`, which prints what this page lists. For Consul's nodes the advice says more. */
const explainedHere: readonly Code[] = ["service_not_up", "service_failing", "service_degraded"];

export function ServicePage({ app }: { readonly app: App }) {
  const { namespace, service: name, item, search } = app.route;
  const tab = item[0] === "consumers" || item[0] === "history" ? item[0] : "";
  const service = app.live.registry.services.get(name);
  const path = servicePath(namespace, name);
  const version = service?.revision ?? 0;
  const { response: history, error } = useAsked<Json<"history">>(`${path}/history?limit=200`, { version });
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
  // An event has only an id. The instances that are still registered connect it with an address or a version.
  const foundIds = new Set(found.map(({ id }) => id));
  const events = history?.events.filter(
    (event) => foundIds.has(event.id ?? "") || findsEvent(search, event.id ?? "The service", event),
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
          problems={service.problems
            .filter((one) => holdBehind(one, service.facts, app.session.cluster, Date.now()) === undefined)
            .map((one) =>
              explainedHere.includes(one.code) && isCalled(service.facts)
                ? { ...one, advice: "The reasons are listed under Instances." }
                : one,
            )}
        />
      )}
      <Release app={app} instances={instances} />
      {service !== undefined && <Versions app={app} service={service} />}
      <nav class="parts" aria-label="This service">
        {Object.entries(tabs).map(([part, title]) => (
          <a
            key={part}
            href={writeRoute({ ...app.route, item: part === "" ? [] : [part] })}
            aria-current={part === tab ? "page" : undefined}
          >
            {title}
          </a>
        ))}
      </nav>
      {tab === "" && (
        <section aria-label="Instances">
          <Search app={app} label="Search instances" />
          {search !== "" && found.length === 0 && (
            <WhereIsIt search={search} events={history?.events.filter(({ id = "" }) => findsId(query, id))} />
          )}
          <InstanceList app={app} instances={found} of="service" name={name} />
        </section>
      )}
      {tab === "consumers" && <Consumers path={path} />}
      {tab === "history" && (
        <section class="history" aria-label="History">
          <Search app={app} label="Search the history" placeholder="Search" />
          {query.conditions.length > 0 && (
            <p class="more quiet">This search leaves out the instances that are no longer registered.</p>
          )}
          {events === undefined ? (
            <p class="more quiet">
              {error === null ? "Loading the history …" : `The history cannot be read. ${error.message}`}
            </p>
          ) : (
            <History events={events} isSearch={search !== ""} />
          )}
        </section>
      )}
    </>
  );
}

function Release({ app, instances }: { readonly app: App; readonly instances: readonly InstanceJson[] }) {
  const { namespace, service: name } = app.route;
  // An instance that is held after the dialog has opened is not released unseen.
  const [chosen, setChosen] = useState<ReadonlySet<string> | null>(null);
  const held = instances.filter(isReleasable);
  const ids = held.map(({ id }) => id);
  const stillHeld = held.filter(({ id }) => chosen?.has(id));
  return (
    <>
      {ids.length > 0 && app.may("write") && (
        <p class="state">
          <button onClick={() => setChosen(new Set(ids))}>
            Release {counted(ids.length, "held instance")}
          </button>
        </p>
      )}
      {chosen !== null && (
        <ActionDialog
          app={app}
          title={`Held instances of ${name}`}
          actions={[release({ namespace, name }, stillHeld, "all")]}
          gone={
            stillHeld.length === 0
              ? "These instances are no longer held: they have been heard, or are no longer registered."
              : undefined
          }
          onClose={() => setChosen(null)}
        >
          <p class="state quiet">They are overdue, and stay listed because they may still be alive.</p>
        </ActionDialog>
      )}
    </>
  );
}

/** Shown when the search finds no registered instance. `events`: undefined while the history is not known. */
function WhereIsIt({
  search,
  events,
}: {
  readonly search: string;
  readonly events: readonly HistoryEventJson[] | undefined;
}) {
  const last = events?.[0];
  return (
    <div class="problem" role="status">
      <Mark sign="gone" />
      {last?.id === undefined ? (
        <p>
          {events === undefined
            ? `No registered instance matches “${search}”. The history has not been read.`
            : `No instance matches “${search}”, now or in the history.`}
        </p>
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

function History({
  events,
  isSearch,
}: {
  readonly events: readonly HistoryEventJson[];
  readonly isSearch: boolean;
}) {
  const [isWhole, setWhole] = useState(false);
  if (events.length === 0)
    return <p class="more quiet">{isSearch ? "No events match." : "No events are recorded."}</p>;
  return (
    <>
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
    </>
  );
}
