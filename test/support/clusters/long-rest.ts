/** Lets a member rest for longer than every time limit of the state machine. */

import { eventLimits } from "../../../src/state/machine/events.ts";
import { Machine } from "../../../src/state/machine/machine.ts";
import { registryLimits } from "../../../src/state/registry/limits.ts";
import { register } from "../values/commands.ts";
import type { LocalMember } from "./local-member.ts";

const limits = Object.entries({ ...registryLimits, ...eventLimits });
const longestMs = Math.max(...limits.map(([name, limit]) => (name.includes("Ms") ? limit : 0)));

/** There are a few changes meanwhile. `renewed`: the lease of a client that is still there. */
export function restLong(member: LocalMember, renewed?: string): void {
  const lease = renewed === undefined ? null : member.registry.lease(renewed);
  const stepMs = lease === null ? longestMs : lease.ttlMs * 0.9;
  for (const id of ["x", "y", "z"]) {
    member.commit(register(id));
    for (let restedMs = 0; restedMs <= longestMs / 3; restedMs += stepMs) {
      member.advance(stepMs);
      if (lease !== null) member.commit({ kind: "renewLease", id: lease.id });
    }
  }
}

/** `restarted` gets the state that `member` has on its disk. */
export function restart(member: LocalMember, restarted: LocalMember): void {
  restarted.replaceRegistry(Machine.load(member.registry.takeChanges().puts));
}
