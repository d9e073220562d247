/** What `rollcall agent` and the members agree on. `protocols/consul/README.md` describes the requests. */

/** A node is dead after this long without a heartbeat. Consul's gossip takes about 7.4 s. */
export const agentTtlMs = 6_000;

/** A member commits heartbeats at multiples of this time, and responds then. */
export const heartbeatRoundMs = 500;

/** From a response to the next heartbeat, which so arrives shortly before the fourth round. */
export const heartbeatPauseMs = 4 * heartbeatRoundMs - 200;

/** The agent's key, a space, and its percent-encoded address. A cloned machine has the same key. */
export const agentHeader = "x-rollcall-agent";

/** Of each kind in one request. */
export const changesMax = 16;

/** Metadata of a node: the version of its agent, and how many of its registrations the members have refused. */
export const agentMarks = { version: "rollcall.agent.version", refused: "rollcall.agent.refused" } as const;

type Statuses = readonly (readonly [check: string, status: string])[];

/** What the members have of one agent. */
export interface Inventory {
  readonly IsAlive: boolean;
  readonly Checks: Statuses;
  readonly Services: readonly {
    readonly ID: string;
    readonly Incarnation: number;
    readonly Checks: Statuses;
  }[];
}
