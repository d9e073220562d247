/** The heartbeats of all agents at this member share two entries of the log a second. */

import { setTimeout as sleep } from "node:timers/promises";
import { aliveCheckId } from "../../../base/lib/reserved.ts";
import { agentTtlMs, heartbeatRoundMs } from "../../../base/lib/agent-protocol.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import type { Caller, Core } from "../../../serving/contract.ts";
import { json, type HttpResponse } from "../../../serving/listeners/http/response.ts";
import { hasLivingAgent } from "../../../state/registry/agents.ts";
import type { CheckReport } from "../../../state/registry/commands.ts";
import { isClientGone } from "../../../serving/request.ts";
import { nodesPlace } from "../../../state/registry/model.ts";
import type { ConsulCall } from "../call.ts";
import { agentNode } from "../services/lookup.ts";
import { aliveOutputs } from "../translation/instances.ts";
import { claimedNode } from "./ownership.ts";

const reportsMax = 500;

/** Leaves the agent time to try another member before its node is due. */
const timeoutMs = 2_000;

/**
 * A member that is staler than this may have been frozen while a node died. A member that is only slow must not spend
 * time on catching up, because that could make the heartbeats of living agents late.
 */
const staleMsMax = agentTtlMs / 2;

/** How long heartbeats wait for such a member to catch up. This comes on top of `timeoutMs`. */
const catchUpMs = 1_000;

/** It is refused for a dead node, because the results of its checks may be old. The agent sends its changes first. */
export async function heartbeat(call: ConsulCall): Promise<HttpResponse> {
  const node = await claimedNode(call, hasLivingAgent);
  await call.caller.core.shared(Rounds).join(node.id, call);
  // If the round has left the node out as dead, this tells its agent.
  await claimedNode(call, hasLivingAgent);
  return json(200, true);
}

export function aliveReport(id: string): CheckReport {
  const output = aliveOutputs.passing;
  return { ...nodesPlace, id, incarnation: null, check: aliveCheckId, outcome: "passing", output };
}

class Rounds {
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
    const staleMsAtStart = this.#own.member.staleMs();
    // By the wall clock, so that the rounds of all members share their syncs.
    await sleep(heartbeatRoundMs - (Date.now() % heartbeatRoundMs));
    if (this.#next?.calls === calls) this.#next = null;
    // A member that was frozen reads old heartbeats, whose agents may have died since.
    const mayBeOld = Math.max(staleMsAtStart, this.#own.member.staleMs()) > staleMsMax;
    if (mayBeOld) await this.#tryToCatchUp();
    const reports = [...calls]
      .filter(([, { caller }]) => !isClientGone(caller.request))
      .filter(([node, call]) => !mayBeOld || hasLivingAgent(agentNode(call, node)))
      .map(([node]) => aliveReport(node));
    if (reports.length > 0)
      await this.#own.write({ kind: "reportChecks", reports, voters: [] }, { timeoutMs });
  }

  /** If the member cannot catch up, the heartbeats are still sent: they may be those of living agents. */
  async #tryToCatchUp(): Promise<void> {
    await this.#own.read({ consistency: "linearizable", waitMs: catchUpMs }).catch((error: unknown) => {
      if (!(error instanceof RollcallError)) throw error;
    });
  }
}
