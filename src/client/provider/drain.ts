/** What follows the drain of an instance that stops: the wait for its consumers that poll. */

import { counted } from "../../base/lib/in-words.ts";
import type { ClusterClient } from "../cluster/cluster-client.ts";
import { exactInstancePath, type GivenName } from "../cluster/paths.ts";
import { sleep } from "../lib/clock.ts";
import { awaitPolls } from "./await-polls.ts";
import { clusterWaitMs } from "./stop-timetable.ts";
import type { DrainLimits } from "./stopping.ts";

/** What the client reads of the API's `Polling`. */
export interface Polling {
  readonly remainingMs: number;
  readonly awaited: number;
  readonly consumers: readonly { readonly protocol: string; readonly address: string }[];
}

/** Resolves with the last state that the cluster has reported. Never rejects. */
export async function awaitConsumers(
  cluster: ClusterClient,
  name: GivenName,
  first: Polling,
  limits: DrainLimits,
  closed: AbortSignal,
): Promise<Polling> {
  const signal = AbortSignal.any([limits.signal, closed]);
  const call = {
    method: "GET",
    path: `${exactInstancePath(name)}/drain`,
    timeoutMs: clusterWaitMs,
    signal,
  } as const;
  let last = first;
  await awaitPolls(first, {
    get untilMs() {
      return limits.untilMs;
    },
    progress: (polling) =>
      limits.observer?.waiting({ ...name, namespace: name.namespace ?? "default" }, polling),
    now: () => cluster.clock.now(),
    sleep: (ms) => sleep(cluster.clock, ms, signal),
    ask: async () =>
      (last = (await cluster.call<Polling>({ ...call, attemptTimeoutMs: clusterWaitMs })).body),
  }).catch(() => {});
  return last;
}

export function warnOfConsumers({ service, id }: GivenName, { awaited, consumers }: Polling): void {
  if (awaited === 0) return;
  const names = consumers.slice(0, Math.min(awaited, 10)).map((one) => `${one.protocol} at ${one.address}`);
  const which = names.length === 0 ? "" : ` (${names.join(", ")})`;
  process.emitWarning(
    `${service}/${id} stops before ${counted(awaited, "consumer")} that poll${awaited === 1 ? "s has" : " have"} read its drain${which}. To wait longer, raise drainMs`,
    { code: "ROLLCALL_CONSUMERS_BEHIND" },
  );
}
