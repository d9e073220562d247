/** An event of the history in words. The console shows these words, and a search of the history finds them. */

import type { HistoryEventJson } from "../types.ts";
import { placeInWords, reasonInWords } from "./held.ts";

/** The reason of a check's event begins with the change of status, if there is one. */
export function statusAfterCheck({ type, reason = "" }: HistoryEventJson): string | undefined {
  return type === "check" ? /^\w+ -> (\w+):/.exec(reason)?.[1] : undefined;
}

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

/** What follows the name in its line, such as "expired". */
export function verbOf(event: HistoryEventJson): string {
  return event.id === undefined ? "changed" : wordOf(event).toLowerCase();
}

/** What follows the verb: why, by whom, and where the instance ran. Each part begins with a comma. */
export function detailsOf(event: HistoryEventJson): string {
  const { type, by } = event;
  // The verb names the change of status.
  const reason =
    type === "check" ? reasonInWords(event)?.replace(/^\w+ -> (?:up|down): /, "") : reasonInWords(event);
  const place = type === "expired" || type === "deregistered" ? placeInWords(event) : undefined;
  return [reason, by && `by ${by}`, place && `it ran ${place}`]
    .filter(Boolean)
    .map((part) => `, ${part}`)
    .join("");
}

/** Whether the line of the event has every word of the search, in any case. `name`: what the line begins with. */
export function findsEvent(search: string, name: string, event: HistoryEventJson): boolean {
  const line = `${name} ${verbOf(event)}${detailsOf(event)}`.toLowerCase();
  return search
    .toLowerCase()
    .split(/\s+/)
    .every((word) => line.includes(word));
}
