/** The agents of the machines, for the pages that show machines. */

import { agentsAmong, type AgentState } from "../../api/diagnosis/agents.ts";
import type { Json } from "../../api/types.ts";
import { nodesPlace } from "../../base/lib/reserved.ts";
import { machineOf } from "./machines.ts";
import type { Sign } from "../components/marks.tsx";
import { useAsked, useList } from "../use-response.ts";

const nodesPath = `/v1/namespaces/${nodesPlace.namespace}/services/${nodesPlace.service}/instances?status=any`;
const askEveryMs = 5_000;

/** By machine. Empty if the token may not read nodes. */
export function useAgents(): ReadonlyMap<string, AgentState> {
  const listed =
    useList<Json<"namespaces">>("/v1/namespaces?limit=10000", askEveryMs).response?.namespaces ?? [];
  const path = listed.some(({ name }) => name === nodesPlace.namespace) ? nodesPath : null;
  const nodes = useAsked<Json<"discovered">>(path, { everyMs: askEveryMs }).response?.instances ?? [];
  // The address of a dead machine may belong to a new one by now, and the later entry wins.
  const agents = agentsAmong(nodes).toSorted(
    (a, b) => Number(b.state === "down") - Number(a.state === "down"),
  );
  return new Map(agents.map((agent) => [machineOf(agent.host), agent]));
}

export function signOfAgent({ state, refused, isTokenRefused }: AgentState): Sign {
  if (state === "down") return "gone";
  return state === "silent" || refused > 0 || isTokenRefused ? "suspect" : "up";
}
