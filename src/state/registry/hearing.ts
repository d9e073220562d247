/**
 * When each provider was heard, and when it was last silent. The leader's rule for holds reads this. No command depends
 * on it, so it is in no record and in no hash, and a member that has just started does not know it.
 *
 * A registration has `heardAt`, its last sign of life; `pauseMs`, the time between its last two; `heardSince`, its
 * registration or its return; and `lastSilence`, which that return ended. All times are cluster times, and -1 is unknown.
 */

import { joinNames } from "../../base/lib/names.ts";
import { isFailing, isProbe } from "./checks.ts";
import type { Departure, Silence, Wait } from "./data/holds.ts";
import type { Registration } from "./data/registration.ts";
import type { RegistryState } from "./data/registry-state.ts";
import { connectionSession, type Declaration, type Instance } from "./model.ts";
import { addressOf, isOnlySilent } from "./silence.ts";
import { checkWait, leaseWait } from "./waits.ts";

/** Only a pause that is this much longer than the one before can be a silence. */
const pauseFactor = 1.5;
const departuresMax = 10_000;
const departureLastsMs = 300_000;

/** The silence that ends in this wait. It may not have begun yet. */
export function silenceBefore(wait: Wait, { instance, suspicion, pauseMs }: Registration): Silence {
  const { kind, member, ttlMs, dueAt } = wait;
  const lasting = { isClosed: false, member, endedAt: Infinity };
  if (kind === "probe") return { ...lasting, heardAt: dueAt - probingMs(instance), missedAt: dueAt };
  const heardAt = kind === "connection" ? suspicion!.lastRenewal : wait.heardAt;
  // Clients renew a lease after a third of its TTL, and a TTL check after up to two thirds. Some are always later.
  const usualMs = Math.max(ttlMs * (kind === "heartbeat" ? 0.75 : 0.5), 1.125 * pauseMs);
  const missedAt = heardAt + Math.floor(Math.min(usualMs, 0.9 * ttlMs));
  if (kind !== "connection" || missedAt <= wait.heardAt) return { ...lasting, heardAt, missedAt };
  return { ...lasting, heardAt: wait.heardAt, missedAt: wait.heardAt, isClosed: true };
}

/** The longest time from the last response until all voters have confirmed the silence. */
function probingMs({ checks }: Instance): number {
  const probes = checks.map(({ definition }) => definition).filter(isProbe);
  return Math.max(
    ...probes.map(
      ({ intervalMs, timeoutMs, failuresBeforeCritical }) =>
        Math.max(intervalMs, timeoutMs) * Math.max(1, failuresBeforeCritical) + 2 * timeoutMs,
    ),
  );
}

/** What the provider's next sign of life would renew; null for nothing. */
export function providerWait(state: RegistryState, registration: Registration): Wait | null {
  const wait = leaseWait(state, registration) ?? checkWait(state, registration);
  return wait?.kind === "removal" ? null : wait;
}

function silenceAt(now: number, state: RegistryState, registration: Registration): Silence | null {
  const wait = providerWait(state, registration);
  const silence = wait && silenceBefore(wait, registration);
  return silence !== null && silence.missedAt <= now ? silence : null;
}

/** To be called before the sign of life moves a deadline. */
export function noteSignOfLife(state: RegistryState, registration: Registration): void {
  const { now } = state;
  const { heardAt, pauseMs, suspicion, dueAt, instance } = registration;
  const isUsual = suspicion === null && instance.held === null && now - heardAt <= pauseFactor * pauseMs;
  const silence =
    isUsual && now < dueAt ? null : (silenceAt(now, state, registration) ?? failedSilently(instance));
  if (silence !== null) {
    registration.lastSilence = { ...silence, endedAt: now };
    registration.heardSince = now;
  }
  // Several signs of life in one entry are one.
  if (heardAt >= 0) registration.pauseMs = now - heardAt || pauseMs || 1;
  registration.heardAt = now;
}

/** A silence that has made a check critical. */
function failedSilently({ checks }: Instance): Silence | null {
  const since = checks.find((check) => isFailing(check) && isOnlySilent(check))?.result.since;
  return since === undefined
    ? null
    : { heardAt: since, missedAt: since, isClosed: false, member: null, endedAt: Infinity };
}

/** A registration under a known id is a return, unless it has another address. */
export function noteRegistration(
  state: RegistryState,
  registration: Registration,
  declared: Declaration,
): void {
  if (addressOf(declared) === addressOf(registration.instance.declared))
    return noteSignOfLife(state, registration);
  noteDeparture(state, registration);
  Object.assign(registration, { heardAt: state.now, heardSince: state.now, pauseMs: 0, lastSilence: null });
}

/** It stays evidence for those that fell silent with it. And some clients return under a new id. */
export function noteDeparture(state: RegistryState, registration: Registration): void {
  const { departures, now } = state;
  const { instance } = registration;
  const silence = silenceAt(now, state, registration);
  if (silence === null) return;
  for (const [place, old] of departures) {
    if (departures.size < departuresMax && now - old.silence.endedAt < departureLastsMs) break;
    departures.delete(place);
  }
  departures.delete(placeOf(instance));
  departures.set(placeOf(instance), {
    instance,
    silence: { ...silence, endedAt: now },
    ...traitsOf(registration),
  });
}

export function traitsOf(registration: Registration): Pick<Departure, "hasRenewed" | "isConnection"> {
  const { instance, connection, suspicion, heardSince, pauseMs } = registration;
  const isOfConnection = instance.session?.startsWith(connectionSession) === true;
  return {
    hasRenewed: heardSince < 0 || pauseMs > 0,
    isConnection:
      connection !== 0 ||
      isOfConnection ||
      suspicion?.cause === "presence" ||
      suspicion?.cause === "disconnect",
  };
}

/** Its own, or that of an earlier instance of its service at its address. */
export function lastSilenceOf({ departures }: RegistryState, registration: Registration): Silence | null {
  const { lastSilence, heardSince, instance } = registration;
  if (lastSilence !== null || departures.size === 0) return lastSilence;
  const earlier = departures.get(placeOf(instance))?.silence;
  const isSuccessor =
    earlier !== undefined && earlier.heardAt <= heardSince && heardSince < earlier.endedAt + departureLastsMs;
  return isSuccessor ? { ...earlier, endedAt: heardSince } : null;
}

function placeOf({ namespace, service, declared }: Instance): string {
  return joinNames(namespace, service, addressOf(declared));
}
