/**
 * When each provider was heard, and when it was last silent. The leader's rule for holds reads this. No command depends
 * on it, so it is in no record and in no hash, and a member that has just started does not know it.
 *
 * A lease may be renewed while the checks of its instance are cut off. So such an instance has a `Hearing` for each, and
 * `byChecks` chooses between them. All times are cluster times.
 */

import { isCopy } from "../../base/lib/link-marks.ts";
import { joinNames } from "../../base/lib/names.ts";
import { permanentMark } from "../../base/lib/reserved.ts";
import { isStoppedAgent } from "./agents.ts";
import { isFailing, isProbe } from "./checks.ts";
import type { Departure, Hearing, Silence, Wait, PeerFacts } from "./data/holds.ts";
import type { Registration } from "./data/registration.ts";
import type { RegistryState } from "./data/registry-state.ts";
import { isElection, connectionSession, isNode, type Declaration, type Instance } from "./model.ts";
import { addressOf, isOnlySilent } from "./silence.ts";
import { checkWait, leaseWait } from "./waits.ts";

/** Only a pause that is this much longer than the one before can be a silence. */
const pauseFactor = 1.5;
const departuresMax = 10_000;
const departureLastsMs = 300_000;
/** A client that deregisters this soon after a silence is still reconnecting. Curator then creates its node again. */
const reconnectsWithinMs = 10_000;

function isHeardTwice({ hasLease, checks }: Instance): boolean {
  return hasLease && checks.length > 0;
}

export function hearingOf(registration: Registration, byChecks: boolean): Hearing {
  if (!byChecks || !isHeardTwice(registration.instance)) return registration;
  const { heardSince } = registration;
  return (registration.checkHearing ??= { heardAt: heardSince, heardSince, pauseMs: 0, lastSilence: null });
}

/** What the provider's next sign of life would renew; null for nothing. */
export function providerWait(
  state: RegistryState,
  registration: Registration,
  byChecks: boolean,
): Wait | null {
  const ofLease = byChecks && isHeardTwice(registration.instance) ? null : leaseWait(state, registration);
  const wait = ofLease ?? checkWait(state, registration);
  return wait?.kind === "removal" ? null : wait;
}

export function isOfCheck({ kind }: Wait): boolean {
  return kind === "probe" || kind === "heartbeat";
}

/** The silence that ends in this wait. It may not have begun yet. */
export function silenceBefore(wait: Wait, registration: Registration): Silence {
  const { kind, member, ttlMs, dueAt } = wait;
  const { instance, suspicion } = registration;
  const lasting = (heardAt: number, missedAt: number, isClosed = false): Silence => ({
    heardAt,
    missedAt,
    isClosed,
    isOfCheck: isOfCheck(wait),
    member,
    endedAt: Infinity,
  });
  if (kind === "probe") return lasting(dueAt - probingMs(instance), dueAt);
  const heardAt = kind === "connection" ? suspicion!.lastRenewal : wait.heardAt;
  const hearing = hearingOf(registration, isOfCheck(wait));
  // Clients renew a lease after a third of its TTL. A TTL check and a first renewal may come after two thirds.
  const isSlow = kind === "heartbeat" || (isNew(hearing) && !isConnection(registration));
  // Some clients are always later.
  const usualMs = Math.max(ttlMs * (isSlow ? 0.75 : 0.5), 1.125 * hearing.pauseMs);
  const missedAt = heardAt + Math.floor(Math.min(usualMs, 0.9 * ttlMs));
  if (kind !== "connection" || missedAt <= wait.heardAt) return lasting(heardAt, missedAt);
  return lasting(wait.heardAt, wait.heardAt, true);
}

/** Whether this member has seen the provider register, and has heard nothing of it since. */
function isNew({ heardSince, pauseMs, lastSilence }: Hearing): boolean {
  return heardSince >= 0 && pauseMs === 0 && lastSilence === null;
}

function isConnection({ instance, connection, suspicion }: Registration): boolean {
  const isOfConnection = connection !== 0 || instance.session?.startsWith(connectionSession) === true;
  return isOfConnection || suspicion?.cause === "presence" || suspicion?.cause === "disconnect";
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

function presentSilence(state: RegistryState, registration: Registration, byChecks: boolean): Silence | null {
  const wait = providerWait(state, registration, byChecks);
  const silence = wait && silenceBefore(wait, registration);
  return silence !== null && silence.missedAt <= state.now ? silence : null;
}

/** To be called before the sign of life moves a deadline. */
export function noteSignOfLife(state: RegistryState, registration: Registration, byChecks = false): void {
  const { now } = state;
  const { suspicion, dueAt, instance } = registration;
  const hearing = hearingOf(registration, byChecks);
  const { heardAt, pauseMs } = hearing;
  const isUsual =
    suspicion === null && instance.held === null && now < dueAt && now - heardAt <= pauseFactor * pauseMs;
  const silence = isUsual
    ? null
    : (presentSilence(state, registration, byChecks) ?? failedSilently(instance, byChecks));
  if (silence !== null) {
    hearing.lastSilence = { ...silence, endedAt: now };
    hearing.heardSince = now;
  }
  // Several signs of life in one entry are one.
  if (heardAt >= 0) hearing.pauseMs = now - heardAt || pauseMs || 1;
  hearing.heardAt = now;
}

/** A silence that has made a check critical. */
function failedSilently({ checks }: Instance, byChecks: boolean): Silence | null {
  const since = checks.find((check) => isFailing(check) && isOnlySilent(check))?.result.since;
  if (since === undefined || !byChecks) return null;
  return {
    heardAt: since,
    missedAt: since,
    isClosed: false,
    isOfCheck: true,
    member: null,
    endedAt: Infinity,
  };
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
  const { now } = state;
  Object.assign(registration, {
    heardAt: now,
    heardSince: now,
    pauseMs: 0,
    lastSilence: null,
    checkHearing: null,
  });
}

/**
 * To be called before a provider is removed, or its TTL check fails. It stays evidence for those that fell silent with it.
 * And some clients return under a new id.
 */
export function noteDeparture(state: RegistryState, registration: Registration, byChecks = false): void {
  const { departures, now } = state;
  const { instance } = registration;
  const silence =
    presentSilence(state, registration, byChecks) ?? hearingOf(registration, byChecks).lastSilence;
  if (silence === null || silence.endedAt < now - reconnectsWithinMs) return;
  for (const [place, old] of departures) {
    if (departures.size < departuresMax && isRecent(old, now)) break;
    departures.delete(place);
  }
  const departure = {
    ...peerFactsOf(registration),
    namespace: instance.namespace,
    silence: { ...silence, endedAt: Math.min(silence.endedAt, now) },
    hadReturned: silence.endedAt <= now,
  };
  departures.delete(placeOf(instance));
  departures.set(placeOf(instance), departure);
}

export function isRecent({ silence }: Departure, now: number): boolean {
  return now < silence.endedAt + departureLastsMs;
}

export function peerFactsOf(registration: Registration): PeerFacts {
  const { instance, heardSince, pauseMs } = registration;
  const { host, service } = hostAndServiceOf(instance);
  return {
    host,
    service,
    speaksFor: spokenFor(instance),
    hasRenewed: heardSince < 0 || pauseMs > 0,
    isConnection: isConnection(registration),
  };
}

export function hostAndServiceOf(instance: Instance): Pick<PeerFacts, "host" | "service"> {
  return { host: instance.declared.host, service: isNode(instance) ? instance.id : instance.service };
}

/**
 * The members renew a permanent instance, and an agent that was stopped is expected to be silent. One link renews the
 * copies of many machines, and an election may name another host than the provider in its process.
 */
function spokenFor(instance: Instance): PeerFacts["speaksFor"] {
  const { metadata } = instance.declared;
  if (isStoppedAgent(instance) || metadata.some(([key]) => key === permanentMark[0])) return "nothing";
  return isCopy(metadata) || isElection(instance) ? "itself" : "machine";
}

/** Its own, or that of an earlier instance of its service at its address. */
export function lastSilenceOf(
  { departures }: RegistryState,
  instance: Instance,
  hearing: Hearing,
): Silence | null {
  const { lastSilence, heardSince } = hearing;
  if (lastSilence !== null || departures.size === 0) return lastSilence;
  const earlier = departures.get(placeOf(instance));
  const isSuccessor =
    earlier !== undefined && earlier.silence.heardAt <= heardSince && isRecent(earlier, heardSince);
  if (!isSuccessor) return null;
  return earlier.hadReturned ? earlier.silence : { ...earlier.silence, endedAt: heardSince };
}

function placeOf({ namespace, service, declared }: Instance): string {
  return joinNames(namespace, service, addressOf(declared));
}
