/**
 * Counts the recent expiries of a service, for mass-expiry protection. The first expiry after a window has ended opens
 * the next one.
 */

import { isInForce } from "../../common/versions.ts";
import type { ServiceSettings } from "../model.ts";
import type { RegistryState } from "./registry-state.ts";
import type { ProtectionWindow, Service } from "./service.ts";

export function countExpiry(service: Service, state: RegistryState): void {
  const window = currentWindow(service, state);
  service.window = { ...window, removed: window.removed + 1 };
  state.changed.put(service);
}

/** How many of these instances the service's settings allow to be missing. */
export function mostDown(instances: number, settings: ServiceSettings): number {
  return Math.floor((instances * settings.protectionMaxExpiredPercent) / 100);
}

export function currentWindow(
  service: Service,
  { now, counters }: Pick<RegistryState, "now" | "counters">,
): ProtectionWindow {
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
