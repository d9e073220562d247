/** The heartbeats of all agents at this member share two entries of the log a second. */

import { setTimeout as sleep } from "node:timers/promises";
import { aliveCheckId } from "../../../base/lib/reserved.ts";
import { heartbeatRoundMs } from "../../../base/lib/agent-protocol.ts";
import type { Caller, Core } from "../../../serving/contract.ts";
import { json, type HttpResponse } from "../../../serving/listeners/http/response.ts";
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

/** It revives no dead node, because the results of its checks may be old. The agent sends its changes first. */
export async function heartbeat(call: ConsulCall): Promise<HttpResponse> {
  const { caller } = call;
  const node = await claimedNode(call, hasLivingAgent);
  await caller.core.shared(Rounds).join(node.id, caller);
  return json(200, true);
}

export function aliveReport(id: string): CheckReport {
  const output = aliveOutputs.passing;
  return { ...nodesPlace, id, incarnation: null, check: aliveCheckId, outcome: "passing", output };
}

class Rounds {
  readonly #own: Caller;
  #next: { readonly callers: Map<string, Caller>; readonly committed: Promise<void> } | null = null;

  constructor(core: Core) {
    this.#own = core.own;
  }

  join(node: string, caller: Caller): Promise<void> {
    if (this.#next === null || this.#next.callers.size >= reportsMax) {
      const callers = new Map<string, Caller>();
      this.#next = { callers, committed: this.#commit(callers) };
    }
    this.#next.callers.set(node, caller);
    return this.#next.committed;
  }

  async #commit(callers: ReadonlyMap<string, Caller>): Promise<void> {
    // By the wall clock, so that the rounds of all members share their syncs.
    await sleep(heartbeatRoundMs - (Date.now() % heartbeatRoundMs));
    if (this.#next?.callers === callers) this.#next = null;
    // A member that was frozen reads old heartbeats, whose agents may have died since.
    const reports = [...callers]
      .filter(([, { request }]) => !isClientGone(request))
      .map(([node]) => aliveReport(node));
    if (reports.length > 0)
      await this.#own.write({ kind: "reportChecks", reports, voters: [] }, { timeoutMs });
  }
}
