/** Completes a survey through a member that responded, so that a verdict does not depend on where the command runs. */

import { unreachedMembers, type Survey, type View } from "../../api/diagnosis/cluster.ts";
import type { Connection } from "./http.ts";
import { viewFrom } from "./survey.ts";

/** A member waits 3 s for the others, milliseconds. */
const responseMs = 5_000;

export interface CompletedSurvey extends Survey {
  /** The members that have responded only through another one. */
  readonly relayed: readonly string[];
  /** Those that could not be asked that way either, as when the two have never connected. */
  readonly notAsked: readonly string[];
}

export async function askThroughMember(
  connection: Connection,
  seen: Survey,
  headers: Readonly<Record<string, string>> = {},
): Promise<CompletedSurvey> {
  const { cluster, views } = seen;
  const unreached = cluster === null ? [] : unreachedMembers(views, cluster);
  if (cluster === null || unreached.length === 0) return { ...seen, relayed: [], notAsked: [] };
  const ask = { ...headers, "rollcall-ask": unreached.map(({ id }) => id).join(",") };
  const through = views.find((view) => view.cluster === cluster)!.url;
  const response = await viewFrom(connection, through, Math.min(responseMs, connection.timeoutMs), ask);
  const more: View[] = [];
  const notAsked: string[] = [];
  for (const { id, clientUrl: url } of unreached) {
    const findings =
      response.cluster && response.cluster.asked?.find(({ member }) => member === id)?.findings;
    // A load balancer may have passed this request to the very member that it asks about.
    if (response.cluster?.member === id) more.push({ ...response, url });
    else if (findings === undefined) notAsked.push(id);
    else if (findings === null) more.push({ url, cluster: null, why: "does not answer", kind: "silent" });
    else {
      const own = { ...cluster, member: id, requests: undefined, setup: undefined, ...findings };
      more.push({ url, cluster: own, staleMs: 0 });
    }
  }
  const relayed = more.flatMap((view) => view.cluster?.member ?? []);
  return { cluster, views: [...views, ...more], relayed, notAsked };
}
