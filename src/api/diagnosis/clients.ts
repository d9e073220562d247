/** The clients of the whole cluster, as the API reports them, and the command line and the console show them. */

import { timeInWords } from "../../base/lib/in-words.ts";

export interface ClusterClient {
  readonly protocol: string;
  readonly address: string;
  /** Its name; null without tokens. */
  readonly token: string | null;
  readonly members: readonly string[];
  /** ISO 8601. */
  readonly lastSeenAt: string;
  readonly subscribed: boolean;
  /** Only for consumers: `service` if it asked for this service, `list` if only for a list that includes it. */
  readonly reads?: "service" | "list";
}

export interface ClientList {
  readonly clients: readonly ClusterClient[];
  /** Before the limit was applied. */
  readonly total: number;
  /** The members whose clients are missing. */
  readonly silentMembers: readonly string[];
}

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
