/**
 * Shows the registry that this process is alive, by a connection that stays open. When the process dies, however it
 * dies, the connection ends and the instance leaves the list within seconds instead of after its TTL.
 *
 * Leases are renewed all the same. So nothing depends on this connection: where it is not possible, the instance just
 * stays listed longer after a crash.
 */

import { fullJitter } from "../../base/lib/backoff.ts";
import { sleep } from "../lib/clock.ts";
import type { ClusterClient } from "../cluster/cluster-client.ts";
import type { GivenName } from "../cluster/paths.ts";
import { linesOf } from "../discovery/watch.ts";

/**
 * How long the instance outlives the connection, milliseconds. It comes back within this time when only a
 * proxy was restarted. Callers avoid it meanwhile. Never longer than half of the TTL, because a process that
 * dies must not be listed longer than without presence.
 */
const lingerMsMax = 4_000;
/** The member sends something every 15 s. */
const silenceMsMax = 40_000;
const reconnectBounds = { firstMs: 100, maxMs: 1_000 };
/** For a registry, or a proxy, that does not take such connections. */
const refusedBounds = { firstMs: 60_000, maxMs: 600_000 };

/**
 * Keeps the connection open until aborted. Never rejects.
 *
 * @param doubt Called when the registry does not know this registration any more, or refuses the token.
 */
export async function keepPresence(
  { transport, members, clock, random }: ClusterClient,
  instance: GivenName & { readonly incarnation: number },
  ttlMs: number,
  doubt: () => void,
  signal: AbortSignal,
): Promise<void> {
  const lingerMs = Math.min(lingerMsMax, Math.floor(ttlMs / 2));
  for (let failures = 0; !signal.aborted;) {
    const server = members.pick();
    let bounds = reconnectBounds;
    try {
      const response = await transport.stream({
        server,
        method: "POST",
        path: "/v1/presence",
        // The request is complete at once: proxies hold back a body that stays open.
        body: `${JSON.stringify({ instances: [instance], lingerMs, renewedBy: "client" })}\n`,
        headers: { "content-type": "application/x-ndjson" },
        // A proxy may hold back the headers of the response too. The connection counts all the same.
        timeoutMs: 2 ** 31 - 1,
        signal,
      });
      if (response.status >= 400 && response.status < 500 && ![408, 429].includes(response.status))
        bounds = refusedBounds;
      if (response.status === 401 || response.status === 403) doubt();
      let cancel = (): void => {};
      const heard = (): void => {
        cancel();
        cancel = clock.after(silenceMsMax, () => response.body.destroy());
      };
      try {
        heard();
        for await (const line of linesOf(response.body, heard)) {
          const { attached } = JSON.parse(line) as { readonly attached?: readonly boolean[] };
          if (attached?.[0] === false) return doubt();
          failures = 0;
        }
      } finally {
        cancel();
      }
    } catch {
      // The connection broke. The reason does not matter.
    }
    if (signal.aborted) return;
    members.failed(server);
    failures += 1;
    await sleep(clock, fullJitter(failures, bounds, random), signal).catch(() => {});
  }
}
