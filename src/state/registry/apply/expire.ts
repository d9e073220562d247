/**
 * Handles an instance whose lease has ended: it expires, or stays listed as down.
 */

import { isInForce } from "../../common/versions.ts";
import { countExpiry } from "../data/expiry-window.ts";
import type { Registration } from "../data/registration.ts";
import type { RegistryState } from "../data/registry-state.ts";
import { protect, protectedUntil } from "../../legacy/registry/protection-before-10.ts";
import { leaseWait } from "../waits.ts";
import { endProtectionOfOne, removeInstance, type Context } from "./change.ts";
import { removeDeregistered } from "./deregister.ts";
import { lastRenewalOf, suspect } from "./keep-alive.ts";

/** Returns false if the instance stays listed for now. */
export function expireOne(context: Context, registration: Registration): boolean {
  const { state } = context;
  const { suspicion } = registration;
  if (suspicion?.cause === "disconnect") {
    removeDeregistered(context, registration, true);
    return true;
  }
  // An instance that was kept for its full time expires in any case.
  const wasKept = suspicion !== null && suspicion.cause !== "presence";
  if (isInForce("leaderDecides", state.counters)) {
    if (!wasKept) countExpiry(state.catalog.serviceOf(registration.instance), state);
  } else if (!wasKept) {
    const until = protectedUntil(state, registration, leaseWait(state, registration));
    if (until !== null) return protect(context, registration, until);
  }
  const { health } = registration.instance;
  const isFirstEnd =
    suspicion === null || (registration.isProtected && isInForce("observedLapse", state.counters));
  if (isFirstEnd && health !== null && health.keepDownMs > 0) {
    keepDown(context, registration, health.keepDownMs);
    return false;
  }
  const reason = expiryReason(state, registration) + heldInWords(context, registration);
  const lastRenewal = lastRenewalOf(registration);
  removeInstance(context, registration, "expired", { type: "expired", reason, lastRenewal });
  return true;
}

/** Lists the instance as down for a while. It may still renew. */
function keepDown(context: Context, registration: Registration, keepDownMs: number): void {
  const { state } = context;
  const { declared } = registration.instance;
  const reason = `down: ${expiryReason(state, registration)}`;
  const wasProtected = registration.isProtected;
  const changes = isInForce("observedLapse", state.counters)
    ? { lapsed: true, held: null }
    : { declared: { ...declared, status: "down" as const } };
  suspect(context, registration, { cause: "down", until: state.now + keepDownMs, reason }, changes);
  if (wasProtected) endProtectionOfOne(context, state.catalog.serviceOf(registration.instance));
}

function expiryReason(state: RegistryState, registration: Registration): string {
  const via = state.memberName(registration.via);
  const through = via === null ? "" : `, last through ${via}`;
  const { suspicion, instance } = registration;
  if (suspicion?.cause === "presence")
    return "its connection broke and did not return within its linger time";
  if (suspicion?.cause === "down") return `down for as long as its health rules keep it${through}`;
  if (suspicion?.cause === "protection")
    return `overdue, kept by mass-expiry protection for as long as it may${through}`;
  return `not renewed for ${instance.declared.ttlMs} ms${through}`;
}

/** Only a release has an author. */
function heldInWords({ envelope }: Context, { instance }: Registration): string {
  if (instance.held === null) return "";
  return envelope.by === null ? ", and its hold has ended" : ", and released from its hold";
}
