/** The events of all services of a namespace, the newest first. */

import { useRef, useState } from "preact/hooks";
import type { Json, RecentEvent } from "../../api/types.ts";
import { ask, type ApiError } from "../api.ts";
import type { App } from "../app.ts";
import { EventRow } from "../services/events.tsx";
import { joined, keyOf } from "../services/history-parts.ts";
import { writeRoute } from "../route.ts";
import { useAsked } from "../use-response.ts";
import { NamespaceChoice } from "./namespace-choice.tsx";
import { Search } from "./search.tsx";

/** By their part of the address. */
const choices = {
  "": { title: "All events", filter: "" },
  removals: { title: "Removals", filter: "&type=expired&type=deregistered" },
} as const;

/** The API takes no longer search. */
const searchChars = 256;
const searchEveryMs = 10_000;

export function HistoryPage({ app }: { readonly app: App }) {
  const { live, route } = app;
  const choice = route.item[0] === "removals" ? "removals" : "";
  const choose = (part: string): void => app.replaceRoute({ item: part === "" ? [] : [part] });
  // The cut may leave half of a character, which no URL can hold.
  const search = route.search
    .trim()
    .slice(0, searchChars)
    .replace(/\p{Surrogate}$/u, "");
  const path = `/v1/history?${live.place}${choices[choice].filter}&limit=200${search && `&search=${encodeURIComponent(search)}`}`;
  // A search reads the whole history, so it is not repeated with every change.
  const { known, error, showOlder } = useHistory(
    path,
    search === "" ? { version: live.registry.revision } : { everyMs: searchEveryMs },
  );
  const found = known?.events ?? [];
  return (
    <>
      <NamespaceChoice app={app} />
      <h1>{choices[choice].title}</h1>
      <div class="choose">
        <Search app={app} label="Search the history" placeholder="Search" />
        <select aria-label="Which events" onChange={({ currentTarget }) => choose(currentTarget.value)}>
          {Object.entries(choices).map(([part, { title }]) => (
            <option key={part} value={part} selected={part === choice}>
              {title}
            </option>
          ))}
        </select>
      </div>
      {known === null && (
        <p class="more quiet">
          {error === null ? "Loading the history …" : `The history cannot be read. ${error.message}`}
        </p>
      )}
      {known !== null && found.length === 0 && (
        <p class="more quiet">
          {choice === "removals" && route.search === "" ? "No instance was removed." : "No events match."}{" "}
          {choice === "removals" && (
            <button class="link" onClick={() => choose("")}>
              Show all events
            </button>
          )}
        </p>
      )}
      {[...Map.groupBy(found, dayOf)].map(([day, events]) => (
        <section key={day} class="history" aria-label={day}>
          <h2>{day}</h2>
          <ol class="plain">
            {events.map((event) => (
              <EventRow
                key={keyOf(event)}
                event={event}
                time={new Date(event.at).toLocaleTimeString(undefined, { timeStyle: "short" })}
              >
                <a href={placeOf(event, route.namespace)}>
                  {event.service}
                  {event.id !== undefined && `/${event.id}`}
                </a>
              </EventRow>
            ))}
          </ol>
        </section>
      ))}
      {known?.next !== undefined ? (
        <p class="more">
          <button onClick={showOlder}>Show older ones</button>
        </p>
      ) : (
        <p class="more quiet">
          A service keeps its newest 200 events. One without instances is forgotten after a day.
        </p>
      )}
    </>
  );
}

/** Follows the newest events, and adds older ones when they are asked for. */
function useHistory(
  path: string,
  renewal: { readonly version: number } | { readonly everyMs: number },
): {
  readonly known: Json<"recentEvents"> | null;
  readonly error: ApiError | null;
  readonly showOlder: () => void;
} {
  const { response: newest, error } = useAsked<Json<"recentEvents">>(path, renewal);
  const [older, setOlder] = useState<Json<"recentEvents"> & { readonly path: string }>({
    path: "",
    events: [],
  });
  const known = newest === null || older.path !== path ? newest : joined(newest, older);
  const clicks = useRef(0);
  const showOlder = (): void => {
    if (known?.next === undefined) return;
    const click = (clicks.current += 1);
    void ask<Json<"recentEvents">>(`${path}&cursor=${encodeURIComponent(known.next)}`).then(
      (part) =>
        click === clicks.current && setOlder({ path, ...part, events: [...known.events, ...part.events] }),
      // The banner says that the member does not respond.
      () => {},
    );
  };
  return { known, error, showOlder };
}

function dayOf({ at }: RecentEvent): string {
  return new Date(at).toLocaleDateString(undefined, { weekday: "long", day: "numeric", month: "long" });
}

function placeOf({ service, id }: RecentEvent, namespace: string): string {
  return writeRoute({ page: "service", namespace, service, ...(id !== undefined && { search: id }) });
}
