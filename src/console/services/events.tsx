/** One event of a service or an instance, in a line. */

import type { ComponentChildren } from "preact";
import { detailsOf, statusAfterCheck, verbOf } from "../../api/diagnosis/events.ts";
import type { HistoryEventJson } from "../../api/types.ts";
import { timeInWords } from "../../base/lib/in-words.ts";
import { Mark, type Sign } from "../components/marks.tsx";

/** `children`: the name of what it happened to. */
export function EventRow(props: {
  readonly event: HistoryEventJson;
  readonly time: string;
  readonly children: ComponentChildren;
}) {
  const { event, time, children } = props;
  const { at } = event;
  return (
    <li>
      <time dateTime={at} title={new Date(at).toLocaleString()}>
        {time}
      </time>
      <Mark sign={signOf(event)} />
      <span>
        <strong>{children}</strong> {verbOf(event)}
        <span class="quiet">{detailsOf(event)}</span>
      </span>
    </li>
  );
}

function signOf(event: HistoryEventJson): Sign {
  if (event.type !== "check") return signs[event.type] ?? "starting";
  const status = statusAfterCheck(event);
  return status === "down" ? "gone" : status === "up" ? "up" : "starting";
}

const signs: Readonly<Record<string, "up" | "gone" | "suspect" | "paused" | "empty">> = {
  registered: "up",
  recovered: "up",
  replaced: "up",
  deregistered: "empty",
  expired: "gone",
  suspect: "suspect",
  override: "paused",
};

export function ageOf({ at }: HistoryEventJson): string {
  return timeInWords(Math.max(0, Date.now() - Date.parse(at)));
}
