/**
 * Detects at the start that the data folder and the `--members` list belong to different clusters. Without
 * this check the member would be refused by all others, and wait forever.
 */

import type { BootstrapClient, BootstrapPeer } from "./bootstrap-port.ts";
import type { Scheduler } from "../ports.ts";

/** How long to wait for responses. Members that are down must not delay the start. */
const responseTimeoutMs = 500;

/**
 * The cluster of the other members, if a majority responds, all responses agree, and it is not `clusterId`. Null
 * otherwise.
 */
export async function foreignCluster(
  clusterId: string,
  options: {
    readonly others: readonly BootstrapPeer[];
    readonly client: BootstrapClient;
    readonly scheduler: Scheduler;
  },
): Promise<string | null> {
  const { others, client, scheduler } = options;
  const found: string[] = [];
  const asked = others.map(async (peer) => {
    const outcome = await client.identity(peer);
    if (outcome.kind === "response" && outcome.response.clusterId !== null)
      found.push(outcome.response.clusterId);
  });
  await new Promise<void>((resolve) => {
    const cancel = scheduler.after(responseTimeoutMs, resolve);
    void Promise.all(asked).then(() => {
      cancel();
      resolve();
    });
  });
  const [first] = found;
  const isMajority = found.length > (others.length + 1) / 2;
  return first !== undefined && isMajority && found.every((one) => one === first && one !== clusterId)
    ? first
    : null;
}
