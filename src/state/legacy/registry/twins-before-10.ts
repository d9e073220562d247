/** Before the rule `leaderDecides`: how a registration or an operator ended what the state machine had kept. */

import { isInForce } from "../../common/versions.ts";
import type { Context } from "../../registry/apply/change.ts";
import { setDeadlines } from "../../registry/apply/checks.ts";
import { replacedByTwin, type Registration } from "../../registry/data/registration.ts";
import type { Service } from "../../registry/data/service.ts";
import { holdLimits, mayKeepAny } from "./holds-before-10.ts";

/**
 * A provider that has given up its lease returns under a new id. Nothing keeps its earlier instance beyond its deadline.
 * If that instance is alive after all, its next renewal removes the mark.
 */
export function releaseTwins(context: Context, service: Service, added: Registration): void {
  const { state } = context;
  if (isInForce("leaderDecides", state.counters)) return;
  if (!isInForce("holds", state.counters) || service.instanceCount > holdLimits.twinSearchInstances) return;
  if (!service.isProtected && !mayKeepAny(state.holds, state.now)) return;
  for (const other of service.at(added.instance.declared)) {
    const isReleased = other.via === replacedByTwin && !service.isProtected;
    if (isReleased || other === added || !isTwin(other, added)) continue;
    state.leases.move(other, other.dueAt, replacedByTwin);
    endProtection(context, other);
  }
}

function isTwin({ instance, owner }: Registration, added: Registration): boolean {
  const renews = instance.hasLease || instance.checks.some(({ definition }) => definition.kind === "ttl");
  return renews && owner === added.owner;
}

/** The next `expire` acts on whatever the protection of its service has kept. */
export function endProtection({ state }: Context, registration: Registration): void {
  const { instance, checkDeadlines, via } = registration;
  if (registration.isProtected) state.leases.move(registration, state.now, via);
  if (!instance.checks.some(({ result }) => result.isHeld)) return;
  const deadlines = checkDeadlines.map((at, i) => (instance.checks[i]!.result.isHeld ? state.now : at));
  setDeadlines({ state }, registration, deadlines);
}
