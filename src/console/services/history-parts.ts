/** The history comes in parts: the newest events again and again, and older ones when they are asked for. */

import type { Json, RecentEvent } from "../../api/types.ts";

/** Without the older ones if there is a gap between them, for example after this tab was hidden. */
export function joined(newest: Json<"recentEvents">, older: Json<"recentEvents">): Json<"recentEvents"> {
  const known = new Set(older.events.map(keyOf));
  const added = newest.events.filter((event) => !known.has(keyOf(event)));
  if (added.length === newest.events.length) return newest;
  return { ...older, events: [...added, ...older.events] };
}

export function keyOf({ revision, service, id }: RecentEvent): string {
  return JSON.stringify([revision, service, id]);
}
