/**
 * A member reports a damaged disk if, and only if, it is damaged. It remembers this over restarts, and gives
 * no vote until the cluster has restored what it lost.
 */

import type { Message } from "../../../src/cluster/raft/messages.ts";
import type { NodeId } from "../../../src/cluster/raft/types.ts";
import type { Violate } from "../violation.ts";
import type { SimMember } from "../world/member.ts";

const checker = "damage";

/** `log`: the member must notice it. `snapshot`: may have no effect if the log holds all entries. */
type Rot = { readonly where: "log" | "snapshot"; isNoticed: boolean };

export class DamageMarks {
  readonly #violate: Violate;
  readonly #rotten = new Map<NodeId, Rot>();

  constructor(violate: Violate) {
    this.#violate = violate;
  }

  rotted(id: NodeId, where: Rot["where"]): void {
    this.#rotten.set(id, { where, isNoticed: false });
  }

  /** The member's disk is no longer damaged: it was replaced, or the cluster has restored it. */
  healed(id: NodeId): void {
    this.#rotten.delete(id);
  }

  /**
   * Call this before the process is killed. If it was just recording that it has recovered, the next start
   * may find either.
   */
  ending(member: SimMember): void {
    const isBeingRecorded = member.core?.view.node.recovery.isBeingRecorded === true;
    if (isBeingRecorded && this.#rotten.has(member.id)) this.rotted(member.id, "snapshot");
  }

  /** Returns whether the member is not recovering. */
  started(member: SimMember, why: string | null): boolean {
    const rot = this.#rotten.get(member.id);
    const isRecovering = member.core?.view.node.recovery.isRecovering === true;
    if (isRecovering && rot === undefined)
      this.#violate(
        checker,
        `${member.id} reports a damaged disk, but the disk is not damaged: ${why ?? "no reason given"}`,
      );
    if (!isRecovering && rot?.isNoticed === true)
      this.#violate(checker, `${member.id} has forgotten that its disk was damaged`);
    if (!isRecovering && rot?.where === "log")
      this.#violate(checker, `${member.id} has not noticed that its log is damaged`);
    if (rot !== undefined) rot.isNoticed = isRecovering;
    if (!isRecovering) this.healed(member.id);
    return !isRecovering;
  }

  sending(member: SimMember, message: Message): void {
    if (
      (message.type === "voteReply" || message.type === "preVoteReply") &&
      message.granted &&
      this.#rotten.has(member.id)
    )
      this.#violate(
        checker,
        `${member.id} gave ${message.to} its ${message.type} in term ${message.term} while it was recovering`,
      );
  }
}
