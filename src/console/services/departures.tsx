/** The instances that have left lately. They come from the history, because the watch does not say when one left. */

import type { Json, RecentEvent } from "../../api/types.ts";
import { Mark } from "../components/marks.tsx";
import type { Live } from "../live.ts";
import { writeRoute } from "../route.ts";
import { useAsked } from "../use-response.ts";
import { ageOf } from "./events.tsx";

const recentMs = 10 * 60_000;
const shownMax = 12;

type Page = Json<"recentEvents">;

/** Null until the member has responded. */
export type Departed = Readonly<Record<"expired" | "deregistered", Page | null>>;

/** A request for each reason, so that a deployment's deregistrations do not hide an expiry. */
export function useDeparted({ place, registry }: Live): Departed {
  const useLeft = (type: keyof Departed): Page | null =>
    useAsked<Page>(registry.isLoaded ? `/v1/history?${place}&type=${type}&limit=200` : null, {
      version: registry.leftRevision[type],
    }).response;
  return { expired: useLeft("expired"), deregistered: useLeft("deregistered") };
}

/** Expired instances come first, because people look for them. */
export function eventsOf({ expired, deregistered }: Departed): readonly RecentEvent[] {
  return [...(expired?.events ?? []), ...(deregistered?.events ?? [])];
}

export function Departures({
  departed,
  namespace,
}: {
  readonly departed: Departed;
  readonly namespace: string;
}) {
  const { expired, deregistered } = departed;
  const recent = eventsOf(departed).filter(({ at }) => isRecent(at));
  return (
    <aside aria-labelledby="left">
      <h2 id="left">Removed in the last 10 minutes</h2>
      {expired === null || deregistered === null ? (
        <p class="quiet">Not known yet.</p>
      ) : recent.length === 0 && !isRecent(expired.forgottenBefore) ? (
        <p class="quiet">No instance.</p>
      ) : (
        <p class="quiet">
          {countOf(expired)} expired, {countOf(deregistered)} deregistered
        </p>
      )}
      <ul class="plain">
        {recent.slice(0, shownMax).map((event) => (
          <Left key={event.revision} event={event} namespace={namespace} />
        ))}
      </ul>
      <p>
        <a href={writeRoute({ page: "history", namespace, item: ["removals"] })}>Earlier removals</a>
      </p>
    </aside>
  );
}

function isRecent(time: string | undefined): boolean {
  return time !== undefined && Date.now() - Date.parse(time) < recentMs;
}

function countOf({ events, next, forgottenBefore }: Page): string {
  const count = events.filter(({ at }) => isRecent(at)).length;
  const isCut = (next !== undefined && count === events.length) || isRecent(forgottenBefore);
  return `${isCut ? "at least " : ""}${count}`;
}

function Left({ event, namespace }: { readonly event: RecentEvent; readonly namespace: string }) {
  const { service, id = "", type } = event;
  return (
    <li>
      <Mark sign={type === "expired" ? "gone" : "empty"} />
      <a href={writeRoute({ page: "service", namespace, service, search: id })}>{id}</a>
      <span class="quiet">
        {service}, {type} {ageOf(event)} ago
      </span>
    </li>
  );
}
