/** The voters that are up and keep up with the log, as the leader sees them. They share the probes. */

import type { RegistryMember } from "../../cluster/replica/registry-member.ts";

const refreshMs = 1_000;

/** A member that knows no newer state than this would report on checks that may be gone, so it does not probe. */
export const staleMsMax = 10_000;
/** The others take over its checks before that. */
const behindMsMax = staleMsMax / 2;

export class Voters {
  /** Empty until the leader has reported them. */
  ids: readonly string[] = [];
  readonly #member: RegistryMember;
  #askAtMs = -Infinity;
  /** The highest index that a member had applied, oldest first. The first is the one that a voter must have reached. */
  readonly #applied: { readonly index: number; readonly atMs: number }[] = [];

  constructor(member: RegistryMember) {
    this.#member = member;
  }

  /** Asks the leader in the background, at most once a second. */
  refresh(nowMs: number): void {
    if (nowMs < this.#askAtMs) return;
    this.#askAtMs = Infinity;
    void this.#ask(nowMs).finally(() => (this.#askAtMs = nowMs + refreshMs));
  }

  async #ask(nowMs: number): Promise<void> {
    const picture = await this.#member.cluster().catch(() => null);
    if (picture === null) return;
    const { raft, peers, quorum } = picture;
    const up = raft.membership.voters.filter((voter) =>
      peers.some(({ id, reachable, recovering }) => id === voter && reachable && !recovering),
    );
    // A member that is cut off must not conclude that it is alone, and needs no confirmation of its timeouts.
    if (up.length < quorum) return;
    const dueIndex = this.#dueIndex(Math.max(...peers.map(({ appliedIndex }) => appliedIndex)), nowMs);
    const current = up.filter((voter) =>
      peers.some(({ id, appliedIndex }) => id === voter && appliedIndex >= dueIndex),
    );
    this.ids = current.length < quorum ? up : current;
  }

  /** Notes the index of now, and returns that of `behindMsMax` ago. */
  #dueIndex(index: number, nowMs: number): number {
    const applied = this.#applied;
    applied.push({ index, atMs: nowMs });
    while (applied.length > 1 && nowMs - applied[1]!.atMs >= behindMsMax) applied.shift();
    return nowMs - applied[0]!.atMs >= behindMsMax ? applied[0]!.index : 0;
  }
}
