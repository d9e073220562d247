/**
 * Keeps a member that has just started unready until the cluster can lose another member. Rollouts and node drains stop
 * the next member as soon as this one is ready. But DNS may give the others its old address for some time, and thousands
 * of clients may still be connecting again.
 */

import { clientsCheckName } from "../api/diagnosis/member.ts";
import type { ReadinessCheck } from "../api/types.ts";
import type { Logger } from "../base/observability/logger.ts";
import type { Clock, PeerView } from "../cluster/replica/ports.ts";
import type { Replica } from "../cluster/replica/replica.ts";
import type { HttpPeerNetwork } from "../cluster/transport/http-peer-network.ts";
import { unknownStaleMs } from "../serving/member.ts";
import { ReturningClients } from "./returning-clients.ts";

export const rejoiningTickMs = 200;

/** Longer than two DNS caches of 30 s in a row. A firewall between two followers must not keep both out for ever. */
export const rejoiningMsMax = 120_000;

type OwnReplica = Pick<Replica, "id" | "isLeader" | "status" | "staleMs" | "admin" | "latestReportOf">;

export class Rejoining {
  readonly #replica: OwnReplica;
  readonly #network: Pick<HttpPeerNetwork, "isConnectedBothWays">;
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #logger: Logger;
  /** The members that do not respond to the leader. Waiting for them would not make the cluster safer. */
  #down: ReadonlySet<string> = new Set();
  #caughtUpAtMs: number | null = null;
  readonly #clients = new ReturningClients();
  #isConnected = false;
  #isOver = false;

  constructor(
    replica: OwnReplica,
    network: Pick<HttpPeerNetwork, "isConnectedBothWays">,
    clock: Pick<Clock, "monotonicMs">,
    logger: Logger,
  ) {
    this.#replica = replica;
    this.#network = network;
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Once it is over, faults of other members never make this one unready. */
  get isOver(): boolean {
    this.#isConnected ||= this.#hasCaughtUp && this.#awaited().length === 0;
    this.#isOver ||= this.#isConnected && this.#haveClientsSettled();
    return this.#isOver;
  }

  checks(): readonly ReadinessCheck[] {
    if (this.isOver || !this.#hasCaughtUp) return [];
    const [name, why] = this.#isConnected
      ? [clientsCheckName, "waits until the clients of the cluster have connected again"]
      : [
          "peers",
          `is not yet connected in both directions with ${this.#awaited().join(", ")}; DNS may still have an old address`,
        ];
    return [
      { name, ok: false, code: "member_not_ready", detail: `this member has just started, and ${why}` },
    ];
  }

  async tick(): Promise<void> {
    if (this.isOver || !this.#hasCaughtUp) return;
    const nowMs = this.#clock.monotonicMs();
    this.#caughtUpAtMs ??= nowMs;
    if (!this.#isConnected && nowMs - this.#caughtUpAtMs >= rejoiningMsMax) {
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

  /** A leader waits for none. After a restart of all members, clients need one of them at once. */
  get #votersToWaitFor(): readonly string[] {
    if (this.#replica.isLeader) return [];
    return this.#replica.status.membership.voters.filter((id) => !this.#down.has(id));
  }

  #awaited(): readonly string[] {
    return this.#votersToWaitFor.filter(
      (id) => id !== this.#replica.id && !this.#network.isConnectedBothWays(id),
    );
  }

  #haveClientsSettled(): boolean {
    const latest = this.#votersToWaitFor.map((id) => this.#replica.latestReportOf(id));
    return this.#clients.haveSettled(latest, this.#clock.monotonicMs());
  }
}
