/** Which consumers know of a drain, in words for the command line and the console. */

import { counted, timeInWords } from "../../base/lib/in-words.ts";
import type { Json } from "../types.ts";

type Polling = Json<"polling">;

const namedMax = 10;

/** Whether a consumer is known to go on calling the instance. Any other gap is only a doubt. */
export function isUnfinished(polling: Polling | undefined): boolean {
  return polling !== undefined && (polling.isInUse || polling.awaited > 0);
}

/** While `remainingMs` is not 0. `service`: its name in a sentence. */
export function pollingProgress(polling: Polling, service: string): string {
  const { awaited, consumers, remainingMs, unknownAt } = polling;
  const waiting = `Waiting up to ${timeInWords(remainingMs)}`;
  return awaited === 0
    ? `${waiting} for unknown consumers that may poll at ${unknownAt.join(", ")}.`
    : `${waiting} for ${counted(awaited, "consumer")} to poll ${service} again${named(consumers, awaited)}.`;
}

/** A sentence for each reason why not all may know. `polling` is absent if the member did not report it. */
export function pollingGaps(polling: Polling | undefined, service: string): readonly string[] {
  if (polling === undefined)
    return [
      `It is not known whether consumers that poll ${service} have read the change: no member reported it.`,
    ];
  if (polling.isInUse) return [`The instance is up, so consumers of ${service} go on calling it.`];
  const { behind, awaited, consumers, unknownAt } = polling;
  const quiet = behind - awaited;
  const notRead = (count: number): string =>
    `${counted(count, "consumer")} ${count === 1 ? "has" : "have"} not read ${service} again`;
  return [
    awaited === 0 ? [] : `${notRead(awaited)}${named(consumers, awaited)}.`,
    quiet === 0
      ? []
      : `${notRead(quiet)}, and ${quiet === 1 ? "does" : "do"} not seem to poll${named(consumers.slice(awaited), quiet)}.`,
    unknownAt.length === 0 ? [] : notKnownAt(polling),
  ].flat();
}

function notKnownAt({ unknownAt }: Polling): string {
  return `It is not known which consumers poll at ${unknownAt.join(", ")}. A member cannot tell while it is down, during an upgrade, or soon after it has lost records of clients, as in a restart.`;
}

/** The first `count` of them, after a colon. Empty if the token may not see them. */
function named(consumers: Polling["consumers"], count: number): string {
  const names = consumers
    .slice(0, Math.min(count, namedMax))
    .map(({ protocol, address, token, lastSeenAt }) => {
      const ago = timeInWords(Math.max(0, Date.now() - Date.parse(lastSeenAt)));
      return `${protocol} at ${address} (${token === null ? "" : `token ${token}, `}last read ${ago} ago)`;
    });
  if (names.length === 0) return "";
  return `: ${names.join(", ")}${count > names.length ? `, and ${count - names.length} more` : ""}`;
}
