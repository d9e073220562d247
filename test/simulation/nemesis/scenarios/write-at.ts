import type { WriteResponse } from "../../../../src/cluster/replica/writes/write-queue.ts";
import type { SimMember } from "../../world/member.ts";
import type { NemesisWorld } from "../nemesis.ts";

/**
 * Sends a write to a member, as a client with a long timeout and no idempotency key. The answer must be true.
 */
export function writeAt(world: NemesisWorld, member: SimMember, name: string, timeoutMs: number): void {
  const { process, replica } = member;
  const { checkers } = world;
  if (process === null || replica === null) return;
  checkers.outcomes.begun(name, false);
  world.asked(timeoutMs);
  const command = {
    kind: "deregister",
    namespace: "default",
    service: "ambush",
    id: name,
    incarnation: null,
  } as const;
  const ended = (end: WriteResponse): void => {
    checkers.stepped(member);
    if (end.kind === "error") checkers.outcomes.refused(name, end.error);
    else checkers.outcomes.answered(name, end.result);
  };
  process.run(() => replica.writes.submit(command, { timeoutMs, idempotencyKey: null, by: name }, ended));
}
