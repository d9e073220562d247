/** Long polls for a change of keys. */

import type { KeyRange } from "../../../state/keyspace/model.ts";
import type { WaitEnd } from "../../../serving/contract.ts";
import type { GatewayCall } from "../call.ts";
import { KeyWatch } from "./key-selection.ts";

/**
 * Holds a request until a key in one of the ranges changes, or until it is `waitMs` old. It also ends when the client
 * goes, or should go to another member. Resolves with `met` if a key has changed. Rejects as `Caller.waitFor` does.
 *
 * @param after The client knows the changes up to this revision.
 */
export async function holdForKeys(
  { caller, exchange }: Pick<GatewayCall, "caller" | "exchange">,
  ranges: readonly KeyRange[],
  { after, waitMs }: { readonly after: number; readonly waitMs: number },
): Promise<WaitEnd> {
  const change = new AbortController();
  let bug: Error | undefined;
  const changed = (): void => change.abort(null);
  const lost = (_: number, reason?: Error): void => {
    bug = reason;
    changed();
  };
  const watches = ranges.map((range) => new KeyWatch(caller, range, after + 1, { changed, lost }));
  for (const watch of watches) watch.start();
  try {
    const leftMs = exchange.startedAtMs + waitMs - performance.now();
    const end = await caller.waitFor({ awaited: [], waitMs: leftMs, signal: change.signal }, () => false);
    // A new connection can lead to another member.
    if (end === "sentAway") exchange.response.setHeader("Connection", "close");
    if (bug !== undefined) throw bug;
    return end;
  } finally {
    for (const watch of watches) watch.close();
  }
}
