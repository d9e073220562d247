/** The clients of the whole cluster, as the API reports them, and the command line and the console show them. */

import type { ClientList, ClusterClient } from "../types.ts";
import { timeInWords } from "../../base/lib/in-words.ts";

export function lastSeenInWords({ subscribed, lastSeenAt }: ClusterClient, nowMs: number): string {
  return subscribed ? "subscribed" : `${timeInWords(Math.max(0, nowMs - Date.parse(lastSeenAt)))} ago`;
}

/** A sentence for each reason why the list is incomplete. */
export function gapsIn({ clients, total, silentMembers }: ClientList): readonly string[] {
  return [
    ...(total > clients.length ? [`These are the ${clients.length} most recent of ${total}.`] : []),
    ...(silentMembers.length > 0
      ? [`No response from ${silentMembers.join(", ")}, so some clients may be missing.`]
      : []),
  ];
}
