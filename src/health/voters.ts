/** The voters that are up, as the leader sees them. They share the probes. */

import type { RegistryMember } from "../replica/registry-member.ts";

const refreshMs = 1_000;

export class Voters {
  /** Empty until the leader has told them. */
  ids: readonly string[] = [];
  readonly #member: RegistryMember;
  #askAtMs = -Infinity;

  constructor(member: RegistryMember) {
    this.#member = member;
  }

  /** Asks the leader in the background, at most once a second. */
  refresh(nowMs: number): void {
    if (nowMs < this.#askAtMs) return;
    this.#askAtMs = Infinity;
    void this.#ask().finally(() => (this.#askAtMs = nowMs + refreshMs));
  }

  async #ask(): Promise<void> {
    const picture = await this.#member.cluster().catch(() => null);
    if (picture === null) return;
    const { raft, peers, quorum } = picture;
    const up = raft.membership.voters.filter((voter) =>
      peers.some(({ id, reachable, recovering }) => id === voter && reachable && !recovering),
    );
    // A member that is cut off must not conclude that it is alone, and needs no confirmation of its timeouts.
    if (up.length >= quorum) this.ids = up;
  }
}
