/** The heartbeats of all agents at this member share two entries of the log a second. */

import { setTimeout as sleep } from "node:timers/promises";
import { aliveCheckId } from "../../../base/lib/reserved.ts";
import { heartbeatCommitMs } from "../../../base/lib/agent-protocol.ts";
import type { Caller, Core } from "../../../serving/contract.ts";
import { json, type HttpResponse } from "../../../serving/listeners/http/response.ts";
import { isInForce } from "../../../state/common/versions.ts";
import { hasLivingAgent } from "../../../state/registry/agents.ts";
import type { CheckReport } from "../../../state/registry/commands.ts";
import { isClientGone } from "../../../serving/request.ts";
import { nodesPlace } from "../../../state/registry/model.ts";
import type { ConsulCall } from "../call.ts";
import { aliveOutputs } from "../translation/instances.ts";
import { claimedNode } from "./ownership.ts";

const reportsMax = 500;

/** Leaves the agent time to try another member before its node is due. */
const timeoutMs = 2_000;

/** A heartbeat is refused for a dead node, because the results of its checks may be old. The agent sends its changes first. */
export async function heartbeat(call: ConsulCall): Promise<HttpResponse> {
  const node = await claimedNode(call, hasLivingAgent);
  await call.caller.core.shared(WaitingHeartbeats).join(node.id, call);
  // If the node was dead when the heartbeat was applied, this tells its agent.
  await claimedNode(call, hasLivingAgent);
  return json(200, true);
}

export function aliveReport(id: string): CheckReport {
  const output = aliveOutputs.passing;
  return { ...nodesPlace, id, incarnation: null, check: aliveCheckId, outcome: "passing", output };
}

class WaitingHeartbeats {
  readonly #own: Caller;
  #next: { readonly calls: Map<string, ConsulCall>; readonly committed: Promise<void> } | null = null;

  constructor(core: Core) {
    this.#own = core.own;
  }

  join(node: string, call: ConsulCall): Promise<void> {
    if (this.#next === null || this.#next.calls.size >= reportsMax) {
      const calls = new Map<string, ConsulCall>();
      this.#next = { calls, committed: this.#commit(calls) };
    }
    this.#next.calls.set(node, call);
    return this.#next.committed;
  }

  async #commit(calls: ReadonlyMap<string, ConsulCall>): Promise<void> {
    // By the wall clock, so that the commits of all members share their syncs.
    await sleep(heartbeatCommitMs - (Date.now() % heartbeatCommitMs));
    if (this.#next?.calls === calls) this.#next = null;
    const reports = [...calls]
      .filter(([, { caller }]) => !isClientGone(caller.request))
      .map(([node]) => aliveReport(node));
    if (reports.length === 0) return;
    // A member that was frozen reads old heartbeats, whose agents may have died since.
    const condition = isInForce("heartbeatsOfLiving", this.#own.view) && { unlessCritical: true as const };
    await this.#own.write({ kind: "reportChecks", reports, voters: [], ...condition }, { timeoutMs });
  }
}
