/** Waits for an instance id that another process holds. */

import { sleep } from "../lib/clock.ts";
import type { ClusterClient } from "../cluster/cluster-client.ts";
import { exactInstancesPath, queryString, revisionOf, type GivenName } from "../cluster/paths.ts";
import type { Revision, ServiceList } from "../types.ts";

const waitMs = 30_000;
/** The shortest pause between two reads of a service that changes all the time. */
const pauseMs = 500;

/**
 * Resolves when nobody is registered under that name. Rejects when the registry does not respond, or with the
 * signal's reason.
 */
export async function untilFree(cluster: ClusterClient, name: GivenName, signal: AbortSignal): Promise<void> {
  for (let afterRevision: Revision | undefined; ;) {
    const { body, source } = await cluster.call<ServiceList>({
      method: "GET",
      path: exactInstancesPath(name.namespace, name.service),
      query: queryString({ status: "any", afterRevision, waitMs: afterRevision === undefined ? 0 : waitMs }),
      waitMs: afterRevision === undefined ? 0 : waitMs,
      signal,
    });
    if (!body.instances.some(({ id }) => id === name.id)) return;
    if (afterRevision !== undefined) await sleep(cluster.clock, pauseMs, signal);
    afterRevision = revisionOf(source.cluster, body.revision);
  }
}
