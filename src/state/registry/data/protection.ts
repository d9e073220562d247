/**
 * Mass-expiry protection. When most instances of a service stop renewing at once, they have probably not all
 * died: it is more likely that they cannot reach the registry. So they stay listed as suspect for a while.
 */

import { isInForce } from "../../common/versions.ts";
import type { ServiceSettings } from "../model.ts";
import type { InstanceCounts } from "../view.ts";
import type { Wait } from "./holds.ts";
import { replacedByTwin, type Registration } from "./registration.ts";
import type { RegistryState } from "./registry-state.ts";
import type { ProtectionWindow, Service } from "./service.ts";

/**
 * Decides whether one more instance of the service may expire now, and counts it if so. The first expiry
 * after a window has ended opens the next one. The limit is a share of the instances that are listed at that
 * moment.
 */
export function mayExpire(service: Service, state: RegistryState): boolean {
  const settings = service.effectiveSettings;
  const window = currentWindow(service, state);
  const removed = window.removed + 1;
  const isAllowed =
    window.base < settings.protectionMinInstances || removed <= mostDown(window.base, settings);
  service.window = isAllowed ? { ...window, removed } : window;
  return isAllowed;
}

/** Until when protection may keep an instance whose silence counts now. Its time under a hold is deducted. */
export function protectionEnd(
  state: RegistryState,
  { instance, via }: Registration,
  wait: Wait | null,
): number {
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

function mostDown(instances: number, settings: ServiceSettings): number {
  return Math.floor((instances * settings.protectionMaxExpiredPercent) / 100);
}

function currentWindow(service: Service, { now, counters }: RegistryState): ProtectionWindow {
  const { window, aliveCount } = service;
  if (window === null || now - window.startedAt >= service.effectiveSettings.protectionWindowMs) {
    const alive = isInForce("protectionCountsDown", counters) ? aliveCount : null;
    return { startedAt: now, base: service.instanceCount, removed: 0, alive };
  }
  if (window.alive === null) return window;
  // An instance that is back, or was replaced, no longer counts. This needs no list of ids in the window.
  const missing = Math.max(0, window.alive - aliveCount);
  return { ...window, removed: Math.min(window.removed, missing) };
}

/** For the history. */
export function protectionReason(service: Service): string {
  const { window } = service;
  return `overdue, kept by mass-expiry protection: ${window?.removed ?? 0} of ${window?.base ?? 0} instances have expired lately`;
}
