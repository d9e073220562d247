/** What `rollcall agent` and the members agree on. `protocols/consul/agents/README.md` describes the requests. */

/** A node is dead after this long without a heartbeat. Consul's gossip takes about 7.4 s. */
export const agentTtlMs = 6_000;

/** A member commits heartbeats at multiples of this time, and responds then. */
export const heartbeatCommitMs = 500;

/** From a response to the next heartbeat, which so arrives shortly before the fourth commit. */
export const heartbeatPauseMs = 4 * heartbeatCommitMs - 200;

/** The agent's key, a space, and its percent-encoded address. A cloned machine has the same key. */
export const agentHeader = "x-rollcall-agent";

/** The percent-encoded name of the node, on a request that an agent sends for a local caller. */
export const nodeHeader = "x-rollcall-node";

/** Of each kind in one request. */
export const changesMax = 16;

/** Metadata of a node. */
export const agentMarks = {
  version: "rollcall.agent.version",
  /** How many of its registrations the members have refused, or have a token that has ended. */
  refused: "rollcall.agent.refused",
  /** Set while the agent keeps its node by the key alone. */
  tokenRefused: "rollcall.agent.token-refused",
} as const;

type Statuses = readonly (readonly [check: string, status: string])[];

/** What the members have of one agent. */
export interface Inventory {
  readonly IsAlive: boolean;
  /** Why the node stays as it was before this claim. */
  readonly Refusal?: string;
  readonly Checks: Statuses;
  readonly Services: readonly {
    readonly ID: string;
    readonly Incarnation: number;
    readonly Checks: Statuses;
  }[];
}
