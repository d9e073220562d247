/** What an agent says about its process and its machine. Here it is the member that responds. */

import { cpus, freemem, hostname, platform, release, totalmem, uptime } from "node:os";
import { json, text, type HttpResponse } from "../../serving/listeners/http/response.ts";
import type { ConsulCall } from "./call.ts";
import { version } from "./servers.ts";

export function agentVersion(): HttpResponse {
  return json(200, { SHA: "", BuildDate: "1970-01-01T00:00:00Z", HumanVersion: version, FIPS: "" });
}

/** Without the disks. */
export function agentHost(): HttpResponse {
  const [total, free] = [totalmem(), freemem()];
  const nowMs = Date.now();
  return json(200, {
    Memory: { total, available: free, free, used: total - free, usedPercent: (100 * (total - free)) / total },
    CPU: cpus().map(({ model, speed }, cpu) => ({ cpu, modelName: model, mhz: speed })),
    Host: {
      hostname: hostname(),
      uptime: Math.round(uptime()),
      bootTime: Math.round(nowMs / 1_000 - uptime()),
      os: platform(),
      kernelVersion: release(),
    },
    CollectionTime: nowMs * 1_000_000,
    Errors: null,
  });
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
  return json(200, {
    Timestamp: `${new Date().toISOString().slice(0, 19).replace("T", " ")} +0000 UTC`,
    Gauges: Object.entries(gauges).map(([Name, Value]) => ({ Name, Value, Labels: {} })),
    Points: [],
    Counters: [],
    Samples: [],
  });
}
