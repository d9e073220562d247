/** Begins and ends holds of expiry. What a hold keeps is decided in `data/holds.ts`. */

import { isInForce } from "../../common/versions.ts";
import type { ChangeHolds, NoteTrouble, RegistryResult } from "../commands.ts";
import { holdLimits, type Wait } from "../data/holds.ts";
import { replacedByTwin, type Registration } from "../data/registration.ts";
import type { Service } from "../data/service.ts";
import type { Context } from "./change.ts";
import { setDeadlines } from "./checks.ts";

export function applyNoteTrouble(
  { state }: Context,
  trouble: NoteTrouble,
  overdue: IteratorObject<Wait>,
): RegistryResult {
  if (state.holds.isOn) {
    state.holds.note(trouble, state.now, overdue);
    state.changed.put(state.holds);
  }
  return { ok: true, kind: "noteTrouble" };
}

export function applyChangeHolds(context: Context, { change }: ChangeHolds): RegistryResult {
  const { holds, catalog, changed, now } = context.state;
  if (change === "end") {
    holds.end(now);
    for (const service of catalog.services())
      if (service.isProtected) for (const one of service.registrations()) endProtection(context, one);
  } else {
    holds.isOn = change === "on";
    if (!holds.isOn) holds.all = [];
  }
  changed.put(holds);
  return { ok: true, kind: "changeHolds" };
}

/**
 * A provider that has given up its lease returns under a new id. Nothing keeps its earlier instance beyond its deadline.
 * If that instance is alive after all, its next renewal removes the mark.
 */
export function releaseTwins(context: Context, service: Service, added: Registration): void {
  const { state } = context;
  if (!isInForce("holds", state.counters) || service.instanceCount > holdLimits.twinSearchInstances) return;
  if (!service.isProtected && !state.holds.mayKeepAny(state.now)) return;
  for (const other of service.registrations()) {
    const isReleased = other.via === replacedByTwin && !service.isProtected;
    if (isReleased || other === added || !isTwin(other, added)) continue;
    state.leases.move(other, other.dueAt, replacedByTwin);
    endProtection(context, other);
  }
}

function isTwin({ instance, owner }: Registration, added: Registration): boolean {
  const { host, port } = added.instance.declared;
  if (port === 0 || instance.declared.port !== port || instance.declared.host !== host) return false;
  const renews = instance.hasLease || instance.checks.some(({ definition }) => definition.kind === "ttl");
  return renews && owner === added.owner;
}

/** The next `expire` acts on whatever the protection of its service has kept. */
function endProtection({ state }: Context, registration: Registration): void {
  const { instance, checkDeadlines, via } = registration;
  if (registration.isProtected) state.leases.move(registration, state.now, via);
  if (!instance.checks.some(({ result }) => result.isHeld)) return;
  const deadlines = checkDeadlines.map((at, i) => (instance.checks[i]!.result.isHeld ? state.now : at));
  setDeadlines({ state }, registration, deadlines);
}
