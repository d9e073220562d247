/** The voters that are up and keep up with the log, as the leader sees them. They share the probes. */

import type { RegistryMember } from "../../cluster/replica/registry-member.ts";

const refreshMs = 1_000;

/** A member that knows no newer state than this would report on checks that may be gone, so it does not probe. */
export const staleMsMax = 10_000;
/** The others take over its checks before that, if a quorum is left. */
export const behindMsMax = staleMsMax / 2;

export class Voters {
  /** Empty until the leader has reported them. */
  ids: readonly string[] = [];
  readonly #member: RegistryMember;
  #askAtMs = -Infinity;
  /** The highest index that a member had applied, oldest first, back to `staleMsMax` ago. */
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
    const applied = this.#applied;
    applied.push({ index: Math.max(...peers.map(({ appliedIndex }) => appliedIndex)), atMs: nowMs });
    while (applied.length > 1 && nowMs - applied[1]!.atMs >= staleMsMax) applied.shift();
    const within = (behindMs: number): string[] => {
      const dueIndex = applied.findLast(({ atMs }) => nowMs - atMs >= behindMs)?.index ?? 0;
      // 0 means unknown: the leader is new, or did not respond.
      return up.filter((voter) =>
        peers.some(
          ({ id, appliedIndex }) => id === voter && (appliedIndex === 0 || appliedIndex >= dueIndex),
        ),
      );
    };
    const current = within(behindMsMax);
    this.ids = current.length < quorum ? within(staleMsMax) : current;
  }
}
