/**
 * Faults that wait for the moment at which they do the most harm. Random faults would hardly ever hit it: the
 * entry that changes the membership is uncommitted for only a few milliseconds.
 */

import type { EntryId } from "../../../src/cluster/raft/types.ts";
import type { TargetedFaultOptions } from "../options.ts";
import type { Random } from "../random.ts";
import type { SimMember } from "../world/member.ts";
import { cutOffLeader } from "./cut-off-leader.ts";
import { askForTransfer } from "./transfer-leadership.ts";
import type { NemesisWorld } from "./nemesis.ts";

/**
 * The absent member comes back after this many election timeouts, whether or not the other one was replaced.
 */
const awayTimeoutsMax = 40;

export class TargetedFaults {
  readonly #world: NemesisWorld;
  readonly #random: Random;
  readonly #options: TargetedFaultOptions;
  readonly #unitMs: number;
  #isStopped = false;
  /** This member is down until another one was replaced. */
  #away: SimMember | null = null;

  constructor(options: {
    readonly world: NemesisWorld;
    readonly random: Random;
    readonly options: TargetedFaultOptions;
    /** A shortest election timeout. */
    readonly unitMs: number;
  }) {
    this.#world = options.world;
    this.#random = options.random;
    this.#options = options.options;
    this.#unitMs = options.unitMs;
  }

  stop(): void {
    this.#isStopped = true;
  }

  /**
   * A member's membership has changed to the one at this log position. If the member is the leader that
   * appended it, nothing was sent yet.
   */
  membershipChanged(member: SimMember, at: EntryId): void {
    if (member.replica?.isLeader !== true || at.term !== member.replica.term()) return;
    if (this.#isStopped || !this.#random.chance(this.#options.splitAtChange)) return;
    const { network } = this.#world;
    const ids = this.#world.members().map(({ id }) => id);
    if (!cutOffLeader(network.links, member.id, ids, this.#random)) return;
    this.#world.faulted("isolation at a membership change", member.id);
    this.#world.time.plan(this.#unitMs * this.#random.between(1.5, 6), () => {
      if (!this.#isStopped) network.links.heal();
    });
  }

  /** A member has lost its disk, and the operator starts to replace it. */
  replacing(member: SimMember): void {
    if (this.#isStopped || this.#away !== null || !this.#random.chance(this.#options.awayAtReplacement))
      return;
    const others = this.#world.members().filter((other) => other !== member && !other.isDown);
    // The rest must be a majority, or nobody can be replaced.
    if (others.length < 4) return;
    const away = this.#random.pick(others);
    this.#away = away;
    this.#world.crash(away, false);
    this.#world.faulted("absence during a replacement", away.id);
    this.#world.time.plan(this.#unitMs * awayTimeoutsMax, () => this.#comeBack(away));
  }

  /** The new member is a voter now. The absent member cannot know that. */
  replaced(member: SimMember): void {
    const away = this.#away;
    if (this.#isStopped || away === null) return;
    for (const other of this.#world.members())
      if (other.replica?.isLeader === true) askForTransfer(other, member.id);
    this.#world.time.plan(this.#unitMs * this.#random.between(0.5, 3), () => this.#comeBack(away));
  }

  #comeBack(away: SimMember): void {
    if (this.#isStopped || this.#away !== away) return;
    this.#away = null;
    this.#world.start(away);
  }

  /** A member has all chunks of a snapshot, and is about to install it. */
  snapshotReceived(member: SimMember, from: SimMember): void {
    if (this.#isStopped) return;
    if (this.#random.chance(this.#options.slowInstall)) this.#slowInstall(member, from);
    if (this.#random.chance(this.#options.slowBuild)) this.#slowBuild(member, from);
  }

  /** The disk is slow, and meanwhile another member leads. */
  #slowInstall(member: SimMember, from: SimMember): void {
    const successor = this.#world.members().find((other) => couldFeed(other, member) && other !== from);
    if (successor === undefined) return;
    const diskQueue = member.snapshotQueue;
    diskQueue.slowness = this.#random.pick([20, 100, 500]);
    askForTransfer(from, successor.id);
    this.#world.faulted("slow install", member.id);
    this.#world.time.plan(this.#unitMs * this.#random.between(0.5, 4), () => {
      diskQueue.slowness = 1;
    });
  }

  /** Messages, new leaders and crashes can come while the state is being built. */
  #slowBuild(member: SimMember, from: SimMember): void {
    const { process } = member;
    if (process === null) return;
    process.soonMs = this.#unitMs * this.#random.pick([0.002, 0.01, 0.05]);
    this.#world.faulted("slow build", member.id);
    const others = this.#world.members().filter((other) => other !== member && other !== from);
    if (others.length > 0 && this.#random.chance(0.3)) askForTransfer(from, this.#random.pick(others).id);
    this.#world.time.plan(this.#unitMs * this.#random.between(0.5, 6), () => {
      process.soonMs = 0;
    });
  }
}

/** Whether this member's log still has the entries that the other one needs next. */
function couldFeed(other: SimMember, member: SimMember): boolean {
  if (other === member || other.core === null || member.core === null) return false;
  return other.core.view.node.log.firstIndex <= member.core.view.node.log.lastIndex + 1;
}
