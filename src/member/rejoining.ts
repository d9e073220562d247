/**
 * Keeps a member that has just started unready until the cluster can lose another member. Rollouts and node drains stop
 * the next member as soon as this one is ready, but DNS may give the others its old address for some time.
 */

import type { ReadinessCheck } from "../api/types.ts";
import type { Logger } from "../base/observability/logger.ts";
import type { PeerView } from "../cluster/replica/ports.ts";
import type { Replica } from "../cluster/replica/replica.ts";
import type { HttpPeerNetwork } from "../cluster/transport/http-peer-network.ts";
import { unknownStaleMs } from "../serving/member.ts";

export const rejoiningTickMs = 200;

/** Longer than two DNS caches of 30 s in a row. A firewall between two followers must not keep both out for ever. */
export const rejoiningMsMax = 120_000;

type OwnReplica = Pick<Replica, "id" | "isLeader" | "status" | "staleMs" | "admin">;

export class Rejoining {
  readonly #replica: OwnReplica;
  readonly #network: Pick<HttpPeerNetwork, "isConnectedBothWays">;
  readonly #logger: Logger;
  /** The members that do not respond to the leader. Waiting for them would not make the cluster safer. */
  #down: ReadonlySet<string> = new Set();
  #caughtUpAtMs: number | null = null;
  #isOver = false;

  constructor(replica: OwnReplica, network: Pick<HttpPeerNetwork, "isConnectedBothWays">, logger: Logger) {
    this.#replica = replica;
    this.#network = network;
    this.#logger = logger;
  }

  /** Once it is over, faults of other members never make this one unready. */
  get isOver(): boolean {
    this.#isOver ||= this.#hasCaughtUp && this.#awaited().length === 0;
    return this.#isOver;
  }

  checks(): readonly ReadinessCheck[] {
    if (this.isOver || !this.#hasCaughtUp) return [];
    const detail = `this member has just started, and is not yet connected in both directions with ${this.#awaited().join(", ")}; DNS may still have an old address`;
    return [{ name: "peers", ok: false, code: "member_not_ready", detail }];
  }

  async tick(nowMs: number): Promise<void> {
    if (this.isOver || !this.#hasCaughtUp) return;
    this.#caughtUpAtMs ??= nowMs;
    if (nowMs - this.#caughtUpAtMs >= rejoiningMsMax) {
      this.#isOver = true;
      return this.#logger.warn(
        { peers: this.#awaited() },
        "not connected in both directions with all voters: check the peer ports before you stop another member",
      );
    }
    const peers = await new Promise<readonly PeerView[] | null>((resolve) =>
      this.#replica.admin.clusterStatus((views, isFromLeader) => resolve(isFromLeader ? views : null)),
    );
    if (peers !== null) this.#down = new Set(peers.filter(({ reachable }) => !reachable).map(({ id }) => id));
  }

  get #hasCaughtUp(): boolean {
    return this.#replica.staleMs() !== unknownStaleMs;
  }

  #awaited(): readonly string[] {
    // After a restart of all members, clients need one of them at once.
    if (this.#replica.isLeader) return [];
    return this.#replica.status.membership.voters.filter(
      (id) => id !== this.#replica.id && !this.#down.has(id) && !this.#network.isConnectedBothWays(id),
    );
  }
}
