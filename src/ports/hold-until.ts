/** LEGACY: use `Caller.waitFor`. For reads that wait for a change, in our API and in the protocols of other registries. */

import type { Exchange } from "./exchange.ts";
import type { Changing, LegacyHub as WatchHub } from "./legacy.ts";

/**
 * Holds a request until `isMet`, which is asked at each change of `awaited`, or until it is `waitMs` old. It also ends
 * when the client goes or the member stops. Meanwhile the request counts among the watches. `lookEveryMs`: for state
 * that can change without an event.
 */
export async function holdUntil(
  { hub, exchange }: { readonly hub: WatchHub; readonly exchange: Exchange },
  {
    awaited,
    waitMs,
    lookEveryMs = Infinity,
  }: { readonly awaited: readonly Changing[]; readonly waitMs: number; readonly lookEveryMs?: number },
  isMet: () => boolean,
): Promise<void> {
  const endsAtMs = exchange.startedAtMs + waitMs;
  hub.takePlace(exchange.response);
  exchange.park();
  while (!isMet()) {
    const leftMs = endsAtMs - performance.now();
    if (leftMs <= 0 || hub.isStopped || exchange.response.destroyed) break;
    await hub.nextChange(awaited, Math.min(leftMs, lookEveryMs), exchange.response);
  }
}
