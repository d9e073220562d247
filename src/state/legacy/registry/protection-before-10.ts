/** Mass-expiry protection as the state machine decided it before the rule `leaderDecides`. */

import { isInForce } from "../../common/versions.ts";
import { changeService, type Context } from "../../registry/apply/change.ts";
import { suspect } from "../../registry/apply/keep-alive.ts";
import { currentWindow, mostDown } from "../../registry/data/expiry-window.ts";
import type { Wait } from "../../registry/data/holds.ts";
import { replacedByTwin, type Registration } from "../../registry/data/registration.ts";
import type { RegistryState } from "../../registry/data/registry-state.ts";
import type { Service } from "../../registry/data/service.ts";
import type { ServiceSettings } from "../../registry/model.ts";
import type { InstanceCounts } from "../../registry/view.ts";

/** Null if the instance may expire now, which is then counted. */
export function protectedUntil(
  state: RegistryState,
  registration: Registration,
  wait: Wait | null,
): number | null {
  const until = protectionEnd(state, registration, wait);
  return until <= state.now || mayExpire(state.catalog.serviceOf(registration.instance), state)
    ? null
    : until;
}

function mayExpire(service: Service, state: RegistryState): boolean {
  const settings = service.effectiveSettings;
  const window = currentWindow(service, state);
  const removed = window.removed + 1;
  const isAllowed =
    window.base < settings.protectionMinInstances || removed <= mostDown(window.base, settings);
  service.window = isAllowed ? { ...window, removed } : window;
  return isAllowed;
}

/** Until when protection may keep an instance whose silence counts now. Its time under a hold is deducted. */
function protectionEnd(state: RegistryState, { instance, via }: Registration, wait: Wait | null): number {
  const { holds, now } = state;
  const { protectionHoldMs } = state.catalog.serviceOf(instance).effectiveSettings;
  if (wait === null || !isInForce("holds", state.counters)) return now + protectionHoldMs;
  if (via === replacedByTwin || wait.heardAt <= holds.endedAt) return now;
  const wasHeld = holds.all.some(({ lastAt }) => lastAt >= wait.heardAt);
  return (wasHeld ? wait.dueAt : now) + protectionHoldMs;
}

/** Whether so many instances are back that protection has no reason to hold the checks of the others. */
export function areFewDown({ total, down, suspect }: InstanceCounts, settings: ServiceSettings): boolean {
  return down + suspect <= mostDown(total, settings);
}

export function protect(context: Context, registration: Registration, until: number): false {
  const { state } = context;
  const service = state.catalog.serviceOf(registration.instance);
  // This decision may have opened a new protection window.
  state.changed.put(service);
  suspect(context, registration, { cause: "protection", until, reason: protectionReason(service) });
  service.protectedCount += 1;
  const reason = "mass-expiry protection started: too many leases ended at once";
  if (service.protectedCount === 1) changeService(context, service, { type: "suspect", reason });
  return false;
}

/** For the history. */
function protectionReason(service: Service): string {
  const { window } = service;
  return `overdue, kept by mass-expiry protection: ${window?.removed ?? 0} of ${window?.base ?? 0} instances have expired lately`;
}
