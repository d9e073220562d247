/** What an agent says about its process and its machine. Here it is the member that responds. */

import { json, text, type HttpResponse } from "../../../serving/listeners/http/response.ts";
import type { ConsulCall } from "../call.ts";
import { hostJson, metricsJson, versionJson } from "./self-description.ts";

export function agentVersion(): HttpResponse {
  return json(200, versionJson);
}

export function agentHost(): HttpResponse {
  return json(200, hostJson());
}

/** The few that mean the same here. Our own are at `/metrics` of the HTTP API, for Prometheus. */
export async function agentMetrics({ caller: { member }, query }: ConsulCall): Promise<HttpResponse> {
  if (query.get("format") === "prometheus")
    return text(415, "Prometheus finds the metrics of this member at /metrics of its HTTP API (--listen).");
  const { appliedIndex, lastIndex } = (await member.cluster()).raft;
  const gauges = {
    "consul.raft.applied_index": appliedIndex,
    "consul.raft.last_index": lastIndex,
    "consul.runtime.alloc_bytes": process.memoryUsage().heapUsed,
  };
  return json(200, metricsJson(gauges));
}
