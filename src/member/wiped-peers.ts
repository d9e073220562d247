/**
 * Notices other members that run with a new data folder. Raft cannot tell them from members that are down, and an
 * operator outside the cluster's network cannot ask them.
 */

import { wipedCheck } from "../api/diagnosis/cluster.ts";
import type { ReadinessCheck } from "../api/types.ts";
import type { Member } from "../cluster/raft/types.ts";
import type { HttpPeerNetwork } from "../cluster/transport/http-peer-network.ts";

/** How often `ask` is called, milliseconds. */
export const wipedPeersEveryMs = 2_000;

export class WipedPeers {
  readonly #id: string;
  readonly #network: HttpPeerNetwork;
  #found: readonly string[] = [];

  constructor(id: string, network: HttpPeerNetwork) {
    this.#id = id;
    this.#network = network;
  }

  /** Asks only the members that are not connected. */
  async ask(members: readonly Member[]): Promise<void> {
    const asked = members
      .filter(({ id }) => this.#isMissing(id))
      .map(async (member) => {
        const outcome = await this.#network.bootstrap.identity(member);
        if (outcome.kind !== "response") return [];
        const { clusterId, incarnation } = outcome.response;
        return clusterId === null && incarnation !== member.incarnation ? [member.id] : [];
      });
    this.#found = (await Promise.all(asked)).flat();
  }

  checks(): readonly ReadinessCheck[] {
    return this.#found.filter((id) => this.#isMissing(id)).map(wipedCheck);
  }

  #isMissing(id: string): boolean {
    return id !== this.#id && !this.#network.connection(id).connected;
  }
}
