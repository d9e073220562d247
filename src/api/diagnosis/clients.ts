/** The clients of the whole cluster, as the API reports them, and the command line and the console show them. */

import { grantsInWords, parseGrants } from "../../base/lib/access-token.ts";
import { anonymousName } from "../../base/lib/anonymous.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import type { ClientList, ClusterClient, Json } from "../types.ts";
import { timeInWords, counted } from "../../base/lib/in-words.ts";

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

export function anonymousInWords({ grants, networks }: Json<"anonymousGrants">): string {
  const words = grantsInWords(parseGrants(grants) ?? []);
  if (words === "") return "Requests without a token have no grants.";
  const from = networks.length === 0 ? "any address" : networks.join(", ");
  return `Requests without a token from ${from} may ${words}.`;
}

/** What a client can come without. */
export const protections = ["token", "tls"] as const;
export type Protection = (typeof protections)[number];

/** A client that has been silent for less than this still comes. Longer than clients wait between polls and heartbeats. */
const activeMs = 60_000;

/** Whether the cluster can begin to require a token, or TLS. Null if it requires that already, or does not offer it. */
export function openAccessInWords(
  list: ClientList,
  without: Protection,
  nowMs: number,
): { readonly state: string; readonly advice: string } | null {
  const open = without === "token" ? list.withoutToken : list.withoutTls;
  if (open === undefined) return null;
  const { clients, connected, noneSince } = open;
  const lacking = without === "token" ? "without a token" : "without TLS";
  const see = `To list them: ${rollcall} clients --without ${without}`;
  if (connected > 0)
    return {
      state: `${counted(connected, "client")} ${lacking} ${connected === 1 ? "is" : "are"} connected.`,
      advice: see,
    };
  if (noneSince === null)
    return {
      state: `It is not known whether clients still come ${lacking}, because not all members have reported theirs.`,
      advice: `Ask again when all members respond: ${rollcall} members`,
    };
  const quietMs = Math.max(0, nowMs - Date.parse(noneSince));
  const time = timeInWords(quietMs);
  if (quietMs < activeMs)
    return clients > 0
      ? { state: `A client has come ${lacking} recently, ${time} ago.`, advice: see }
      : {
          state: `No client has come ${lacking} for ${time}. A member forgets its clients when it restarts.`,
          advice: `That is too short to tell. Ask again later: ${rollcall} clients --without ${without}`,
        };
  const state = `No client has come ${lacking} for ${time}, since ${noneSince}.`;
  const instances = without === "token" ? (list.withoutToken?.instances ?? 0) : 0;
  if (instances > 0)
    return {
      state: `${state} But ${counted(instances, "instance")} that registered without one ${instances === 1 ? "is" : "are"} still listed.`,
      advice: `Their programs need a token to register again, or to deregister. The history names them with ${anonymousName}: ${rollcall} history`,
    };
  const close =
    without === "token" ? `close: ${rollcall} anonymous close` : "restart the members with --tls-mode tls.";
  return { state, advice: `If all your programs run more often than that, it is safe to ${close}` };
}
