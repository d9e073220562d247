/**
 * Members that start again with other addresses. Sometimes an old announcement arrives late, when the member
 * has moved again or was replaced.
 */

import type { MembershipChange } from "../../../src/cluster/raft/io.ts";
import type { NodeId } from "../../../src/cluster/raft/types.ts";
import type { Random } from "../random.ts";
import { addressesAfter, areEqual } from "../world/addresses.ts";
import type { VirtualTime } from "../../support/time/virtual-time.ts";
import type { SimMember } from "../world/member.ts";

/** The timeout of a membership change. Nothing looks at its outcome. */
const waitMs = 5_000;

/** How often an old announcement arrives late. */
const lateShare = 0.5;

/**
 * The mean delay of such an announcement, in shortest election timeouts: after a move, and when the member is
 * replaced.
 */
const moveTimeouts = 4;
const replacementTimeouts = 30;

type Announcement = Extract<MembershipChange, { kind: "readdress" }>;

interface AddressChangesWorld {
  readonly time: VirtualTime;
  members(): readonly SimMember[];
  crash(member: SimMember, withPower: boolean): void;
  faulted(kind: string, member: NodeId): void;
}

export class AddressChanges {
  readonly #world: AddressChangesWorld;
  readonly #random: Random;
  readonly #unitMs: number;
  #moves = 0;
  #isStopped = false;

  constructor(options: {
    readonly world: AddressChangesWorld;
    readonly random: Random;
    /** A shortest election timeout. */
    readonly unitMs: number;
  }) {
    this.#world = options.world;
    this.#random = options.random;
    this.#unitMs = options.unitMs;
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Stops the member if it runs. It starts again with new addresses, or with those it had before. */
  move(member: SimMember): void {
    const before = announcementOf(member);
    const { addresses, formerAddresses } = member;
    this.#world.crash(member, this.#random.chance(0.5));
    this.#moves += 1;
    const comesBack = !areEqual(addresses, formerAddresses) && this.#random.chance(0.3);
    member.addresses = comesBack ? formerAddresses : addressesAfter(this.#moves, member.id);
    this.#world.faulted("readdress", member.id);
    if (this.#random.chance(lateShare)) this.#announceLate(before, moveTimeouts);
  }

  /**
   * Call this before the member's disk is replaced. An old announcement may then arrive when the new member
   * has already joined.
   */
  replacing(member: SimMember): void {
    this.#announceLate(announcementOf(member), replacementTimeouts);
  }

  #announceLate(announcement: Announcement | null, timeouts: number): void {
    if (announcement === null) return;
    this.#world.time.plan(this.#random.exponential(timeouts * this.#unitMs), () => {
      if (this.#isStopped) return;
      const { process, replica } = this.#random.pick(this.#world.members());
      process?.run(() => replica?.admin.changeMembership(announcement, waitMs, () => {}));
    });
  }
}

/** The announcement that this member would make now. Null if it does not run. */
function announcementOf({ id, incarnation, addresses, replica }: SimMember): Announcement | null {
  return replica === null ? null : { kind: "readdress", id, incarnation, ...addresses };
}
