/**
 * Mass-expiry protection. When most instances of a service stop renewing at once, they have probably not all
 * died: it is more likely that they cannot reach the registry. So they stay listed as suspect for a while.
 */

import type { ProtectionWindow, Service } from "./service.ts";

/**
 * Decides whether one more instance of the service may expire now, and counts it if so. The first expiry
 * after a window has ended opens the next one. The limit is a share of the instances that are listed at that
 * moment.
 */
export function mayExpire(service: Service, now: number): boolean {
  const settings = service.effectiveSettings;
  const window = currentWindow(service, now, settings.protectionWindowMs);
  const removed = window.removed + 1;
  const mostRemoved = Math.floor((window.base * settings.protectionMaxExpiredPercent) / 100);
  const isAllowed = window.base < settings.protectionMinInstances || removed <= mostRemoved;
  service.window = isAllowed ? { ...window, removed } : window;
  return isAllowed;
}

function currentWindow(service: Service, now: number, lengthMs: number): ProtectionWindow {
  const { window } = service;
  if (window !== null && now - window.startedAt < lengthMs) return window;
  return { startedAt: now, base: service.instanceCount, removed: 0 };
}

/** For the history. */
export function protectionReason(service: Service): string {
  const { window } = service;
  return `overdue, kept by mass-expiry protection: ${window?.removed ?? 0} of ${window?.base ?? 0} instances have expired lately`;
}
