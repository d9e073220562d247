/** The state of the machines' agents, from the instances of `nodesPlace`. */

import { agentMarks } from "../../base/lib/agent-protocol.ts";
import { counted, timeInWords } from "../../base/lib/in-words.ts";
import { aliveCheckId } from "../../base/lib/reserved.ts";
import type { InstanceJson, ServiceJson } from "../types.ts";
import { failingOf, isCalled } from "./service.ts";
import { verdict, type Verdict } from "./verdict.ts";

export interface AgentState {
  readonly node: string;
  readonly host: string;
  readonly version: string;
  /** `silent`: its node is held, and stays up. */
  readonly state: "up" | "silent" | "down";
  readonly since: string;
  /** How many of its services and checks the members have refused. */
  readonly refused: number;
  /** Its own token is refused. It keeps its node until it stops. */
  readonly isTokenRefused: boolean;
}

const namedMax = 5;

export function agentsAmong(nodes: readonly InstanceJson[]): readonly AgentState[] {
  return nodes.flatMap(({ id: node, host, metadata, checks }) => {
    const version = metadata[agentMarks.version];
    const alive = checks?.find(({ id }) => id === aliveCheckId);
    if (version === undefined || alive === undefined) return [];
    const state = alive.status === "critical" ? "down" : alive.held ? "silent" : "up";
    return {
      node,
      host,
      version,
      state,
      since: alive.since,
      refused: Number(metadata[agentMarks.refused] ?? 0),
      isTokenRefused: agentMarks.tokenRefused in metadata,
    };
  });
}

/** As in "agent down for 5 s". `nowMs`: milliseconds since 1970. */
export function agentInWords({ state, since, refused, isTokenRefused }: AgentState, nowMs: number): string {
  if (state === "down") return `agent down for ${timeInWords(Math.max(0, nowMs - Date.parse(since)))}`;
  if (isTokenRefused) return `agent ${state}, its token is refused`;
  return `agent ${state}${refused > 0 ? `, ${counted(refused, "registration")} refused` : ""}`;
}

export function problemsOfAgents(agents: readonly AgentState[]): readonly Verdict[] {
  const down = agents.filter(({ state }) => state === "down");
  const refused = agents.filter((one) => one.state !== "down" && one.refused > 0);
  const withoutToken = agents.filter((one) => one.state !== "down" && one.isTokenRefused);
  const problems: Verdict[] = [];
  if (down.length > 0)
    problems.push(
      verdict("agent_down", {
        problem: `No heartbeat comes from ${down.length} of ${counted(agents.length, "agent")}: ${named(down)}. The services there are down.`,
        advice:
          "Start the agent, or read its log. A machine that is gone is removed after 72 hours, or at once by Consul's catalog/deregister.",
      }),
    );
  if (refused.length > 0)
    problems.push(
      verdict("agent_refused", {
        problem: `The members have refused services or checks of ${counted(refused.length, "agent")}: ${named(refused)}.`,
        advice:
          "On that machine, GET /v1/agent/problems says why. Usually a token has ended, or lacks a grant.",
      }),
    );
  if (withoutToken.length > 0)
    problems.push(
      verdict("agent_token_refused", {
        problem: `The members refuse the token of ${counted(withoutToken.length, "agent")}: ${named(withoutToken)}. The services there stay listed until the agent stops.`,
        advice: "Put a valid token into acl.tokens.agent on that machine, and reload the agent.",
      }),
    );
  return problems;
}

/** Whether this is the service of the nodes, and `agent_down` already names every failing node. */
export function isExplainedByAgents(service: ServiceJson, agents: readonly AgentState[]): boolean {
  if (isCalled(service) || service.protected) return false;
  const down = agents.filter(({ state }) => state === "down").length;
  return down > 0 && down === failingOf(service.instances);
}

function named(agents: readonly AgentState[]): string {
  const names = agents.slice(0, namedMax).map(({ node, host }) => `${node} (${host})`);
  return names.join(", ") + (agents.length > namedMax ? `, and ${agents.length - namedMax} more` : "");
}
