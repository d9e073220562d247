/** Keeps the node alive, and starts a sync when a response shows that the members may differ. */

import { agentTtlMs, heartbeatPauseMs } from "../../base/lib/agent-protocol.ts";
import type { NodeState } from "./node-state.ts";
import { Refusal, type Requests } from "./requests.ts";
import type { Sync } from "./sync.ts";

const openMax = 3;

/** After an outage the agents compare within this time. The cluster may have been restored from a backup meanwhile. */
const compareAfterOutageMs = 8_000;

/** Overloaded members fail many heartbeats, and a comparison after each would add to their load. */
const returnsApartMs = 20_000;

export class Heartbeat {
  /** Why the last heartbeat reached no member. Null if it did. */
  failure: string | null = null;
  readonly #node: NodeState;
  readonly #requests: Requests;
  readonly #sync: Sync;
  #timer: NodeJS.Timeout | undefined;
  #isStopped = false;
  #open = 0;
  #wasAway = false;
  #clusterChanges = 0;
  #returnedAtMs = -Infinity;

  constructor(node: NodeState, requests: Requests, sync: Sync) {
    this.#node = node;
    this.#requests = requests;
    this.#sync = sync;
    this.#sendIn(0);
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
  }

  /** Never rejects. A dead node refuses the heartbeat, and that starts a sync. */
  async send(): Promise<void> {
    this.#open += 1;
    const [timer, sentAtMs, tokenRefusal] = [this.#timer, performance.now(), this.#requests.tokenRefusal];
    try {
      await this.#requests.sendForNode("alive");
      this.#node.dueAtMs = sentAtMs + agentTtlMs;
      this.failure = null;
      if (this.#requests.tokenRefusal !== tokenRefusal) this.#sync.compareWithin(0);
      // No heartbeat fails if a restore falls between two of them, or if the old cluster runs until the new one has its address.
      if (this.#requests.clusterChanges !== this.#clusterChanges)
        this.#sync.compareWithin(compareAfterOutageMs);
      this.#clusterChanges = this.#requests.clusterChanges;
      if (this.#wasAway && performance.now() - this.#returnedAtMs > returnsApartMs) {
        [this.#wasAway, this.#returnedAtMs] = [false, performance.now()];
        this.#sync.compareWithin(compareAfterOutageMs);
      }
      if (timer === this.#timer) this.#sendIn(heartbeatPauseMs);
    } catch (error) {
      this.failure = error instanceof Refusal ? null : (error as Error).message;
      if (this.failure !== null) this.#wasAway = true;
      else if (this.#node.isClaimed) this.#sync.compareWithin(0);
    } finally {
      this.#open -= 1;
    }
  }

  /** A heartbeat without a response does not hold up the next: its connection may be dead, or paused by the member. */
  #sendIn(ms: number): void {
    clearTimeout(this.#timer);
    if (this.#isStopped) return;
    this.#timer = setTimeout(() => {
      this.#sendIn(heartbeatPauseMs);
      if (this.#node.getsHeartbeats && this.#open < openMax) void this.send();
    }, ms);
  }
}
