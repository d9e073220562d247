/**
 * Each committed membership differs from the one before by one step: a member is added, removed, promoted or
 * demoted, gets other addresses, or a joint membership ends. A member only becomes another incarnation by
 * leaving first. New addresses are addresses at which the member was started.
 */

import type { Member, Membership, NodeId } from "../../../src/cluster/raft/types.ts";
import type { Violate } from "../violation.ts";
import { areEqual, type Addresses } from "../world/addresses.ts";

const checker = "membership";

export class MembershipSteps {
  readonly #violate: Violate;
  #last: Membership | null = null;
  /** The addresses at which each incarnation was started. */
  readonly #startedAt = new Map<string, Addresses[]>();

  constructor(violate: Violate) {
    this.#violate = violate;
  }

  started({
    id,
    incarnation,
    addresses,
  }: Pick<Member, "id" | "incarnation"> & { addresses: Addresses }): void {
    const startedAt = this.#startedAt.get(nameOf(id, incarnation)) ?? [];
    if (!startedAt.some((each) => areEqual(each, addresses)))
      this.#startedAt.set(nameOf(id, incarnation), [...startedAt, addresses]);
  }

  committed(after: Membership): void {
    const before = this.#last;
    this.#last = after;
    if (before === null) return;
    const moved = after.members.filter((member) => this.#hasMoved(before, member));
    const steps = stepsBetween(before, after, moved);
    const expected = before.outgoing.length > 0 ? 0 : 1;
    if (steps.length === expected && isJointAfter(steps) === after.outgoing.length > 0) return;
    this.#violate(
      checker,
      `${describe(before)} was followed by ${describe(after)}, which is not one step: ${steps.join(", ") || "nothing"}`,
    );
  }

  #hasMoved(before: Membership, member: Member): boolean {
    const { id, incarnation } = member;
    const old = before.members.find((each) => each.id === id);
    if (old === undefined) return false;
    if (old.incarnation !== incarnation)
      this.#violate(checker, `${id} became incarnation ${incarnation} without leaving as ${old.incarnation}`);
    if (areEqual(old, member)) return false;
    const startedAt = this.#startedAt.get(nameOf(id, incarnation)) ?? [];
    if (!startedAt.some((each) => areEqual(each, member)))
      this.#violate(
        checker,
        `${id} ${incarnation} has the address ${member.peerUrl}, but was never started there`,
      );
    return true;
  }
}

/**
 * The differences between two memberships, except for those that the end of a joint membership always makes.
 */
function stepsBetween(before: Membership, after: Membership, moved: readonly Member[]): readonly string[] {
  const stayed = before.outgoing.filter((id) => !before.voters.includes(id));
  const went = without(idsOf(before), idsOf(after)).filter((id) => !stayed.includes(id));
  return [
    ...moved.map(({ id }) => `${id} has new addresses`),
    ...without(idsOf(after), idsOf(before)).map((id) => `${id} was added`),
    ...went.map((id) => `${id} was removed`),
    ...without(after.voters, before.voters).map((id) => `${id} became a voter`),
    ...without(before.voters, after.voters).map((id) => `${id} is no longer a voter`),
  ];
}

function isJointAfter(steps: readonly string[]): boolean {
  return steps.some((step) => step.includes("a voter"));
}

function idsOf({ members }: Membership): readonly NodeId[] {
  return members.map(({ id }) => id);
}

function without(ids: readonly NodeId[], others: readonly NodeId[]): readonly NodeId[] {
  return ids.filter((id) => !others.includes(id));
}

function nameOf(id: NodeId, incarnation: string): string {
  return `${id} ${incarnation}`;
}

function describe({ voters, outgoing, learners }: Membership): string {
  const joint = outgoing.length > 0 ? ` from [${outgoing.join(" ")}]` : "";
  return `[${voters.join(" ")}]${joint}, learners [${learners.join(" ")}]`;
}
