import type { NodeId } from "../../../src/cluster/raft/types.ts";
import type { SimMember } from "../world/member.ts";

/** The timeout of a transfer. Nothing looks at its outcome. */
const waitMs = 5_000;

/** Asks a member to transfer the leadership to `to`, or to any member if that is null. */
export function askForTransfer({ process, replica }: SimMember, to: NodeId | null): void {
  process?.run(() => replica?.admin.transferLeadership(to, waitMs, () => {}));
}
