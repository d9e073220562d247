/** One event of a service or an instance, in a line. */

import type { ComponentChildren } from "preact";
import { placeInWords, reasonInWords } from "../../api/diagnosis/held.ts";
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
  const { at, id, by } = event;
  // The word before it names the change of status.
  const reason =
    event.type === "check"
      ? reasonInWords(event)?.replace(/^\w+ -> (?:up|down): /, "")
      : reasonInWords(event);
  const hasLeft = event.type === "expired" || event.type === "deregistered";
  const place = hasLeft ? placeInWords(event) : undefined;
  return (
    <li>
      <time dateTime={at} title={new Date(at).toLocaleString()}>
        {time}
      </time>
      <Mark sign={signOf(event)} />
      <span>
        <strong>{children}</strong> {id === undefined ? "changed" : wordOf(event).toLowerCase()}
        <span class="quiet">
          {[reason, by && `by ${by}`, place && `it ran ${place}`].filter(Boolean).map((why) => `, ${why}`)}
        </span>
      </span>
    </li>
  );
}

/** The reason of a check's event begins with the change of status, if there is one. */
function statusAfterCheck({ type, reason = "" }: HistoryEventJson): string | undefined {
  return type === "check" ? /^\w+ -> (\w+):/.exec(reason)?.[1] : undefined;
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

const words: Readonly<Record<string, string>> = {
  registered: "Registered",
  replaced: "Registered again",
  patched: "Changed its declaration",
  status: "Changed its status",
  deregistered: "Deregistered",
  expired: "Expired",
  suspect: "Fell silent, and stays listed",
  recovered: "Renews again",
  override: "Was overridden by an operator",
  settings: "Had its settings changed",
  check: "Was checked",
};

export function wordOf(event: HistoryEventJson): string {
  const status = statusAfterCheck(event);
  return status === "down" || status === "up" ? `Went ${status}` : (words[event.type] ?? event.type);
}

export function ageOf({ at }: HistoryEventJson): string {
  return timeInWords(Math.max(0, Date.now() - Date.parse(at)));
}
