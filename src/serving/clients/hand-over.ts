/**
 * A stopping member sends its clients to the others at a pace. If all left at once, their handshakes and new watches would
 * delay the renewals there. They would also return to the restarted member together, just when the next one stops.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { RegistryMember } from "../../cluster/replica/registry-member.ts";
import type { Subscriptions } from "../follow/subscriptions.ts";

/** So many leave at once, so a member with few clients does not wait. */
export const atOnce = 100;

const stepMs = 100;

/** 300 a second. Each client that moves costs the other members a few milliseconds. */
const perStep = 30;

/**
 * Resolves when no subscription is left. The pace rises if that would take longer than `withinMs`. If no other member can
 * take the clients, the rest leave at once, because they all wait for this member's next start.
 */
export async function handOver(
  member: Pick<RegistryMember, "hasServingPeer">,
  subscriptions: Pick<Subscriptions, "endSome">,
  withinMs: number,
): Promise<void> {
  const endMs = performance.now() + withinMs;
  for (let left = subscriptions.endSome(atOnce); left > 0;) {
    await sleep(Math.min(stepMs, Math.max(0, endMs - performance.now())));
    const steps = 1 + Math.floor((endMs - performance.now()) / stepMs);
    const isPaced = steps > 1 && member.hasServingPeer();
    left = subscriptions.endSome(isPaced ? Math.max(perStep, Math.ceil(left / steps)) : Infinity);
  }
}
