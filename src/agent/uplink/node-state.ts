/** What the agent knows of its node at the members. The sync moves it, and the heartbeat follows it. */

/**
 * - `unclaimed`: the members do not have the node, or have refused it. A claim comes before anything else.
 * - `unconfirmed`: the node may be alive, as after a restart of the agent. A claim comes first, but heartbeats go on.
 * - `dead`: it is claimed, but counts as dead. It gets no heartbeats until the members have all new results.
 * - `alive`: it is claimed, and gets heartbeats.
 */
type Name = "unclaimed" | "unconfirmed" | "dead" | "alive";

export class NodeState {
  /** From this time on, the members may count the node as dead. Infinity while reads do not wait for it. */
  dueAtMs = Infinity;
  #name: Name;

  /** `mayBeAlive`: an earlier process may have had the same key. */
  constructor(mayBeAlive: boolean) {
    this.#name = mayBeAlive ? "unconfirmed" : "unclaimed";
  }

  get isClaimed(): boolean {
    return this.#name === "dead" || this.#name === "alive";
  }

  get getsHeartbeats(): boolean {
    return this.#name === "unconfirmed" || this.#name === "alive";
  }

  /** The members have accepted a claim, or the return of a dead node. */
  confirm(isAlive: boolean): void {
    this.#name = isAlive ? "alive" : "dead";
  }

  /** The members do not have the node as this agent knows it. */
  doubt(): void {
    this.#name = this.getsHeartbeats ? "unconfirmed" : "unclaimed";
  }

  /** The members have refused a claim. Heartbeats would vouch for results that this agent cannot update. */
  lose(): void {
    this.dueAtMs = Infinity;
    this.#name = "unclaimed";
  }
}
