/**
 * When each provider was heard, and when it was silent. The leader holds an overdue instance if its peers fell silent at
 * the same time, so it must know when a silence began. Nobody sees that moment, so this file estimates it.
 *
 * For example, web/a1 has a TTL of 30 s and renews every 10 s:
 *
 *    0 s  It registers. `heardAt` and `heardSince` are 0.
 *   10 s  It renews, and again at 20 s. `heardAt` is 20, `pauseMs` is 10 s, and the lease ends at 50.
 *   24 s  The network is cut. No member notices that.
 *   35 s  Half a TTL has passed without a renewal. So it fell silent between 20 (`heardAt`) and 35 (`missedAt`).
 *   50 s  It is overdue. Its peers fell silent in the same span, so the leader holds it.
 *   58 s  It renews. `lastSilence` keeps 20, 35 and 58, as evidence for peers that are still silent. `heardSince` is 58.
 *
 * These facts are fields of `Registration`, but they are not replicated: they are in no record and in no hash, and a
 * member that has just started lacks them. So only the leader's policy may read them, and the effect of a command must
 * not. All times are cluster times.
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

/**
 * How a provider is heard. Its lease may be renewed while its checks are cut off, so an instance with both has a `Hearing`
 * for each. Any other instance has one, which both channels share.
 */
export type Channel = "lease" | "checks";

/** How long after a sign of life the next one is missed, as shares of the TTL. */
const missedAfter = {
  /** Clients renew a lease after a third of its TTL. */
  usual: 0.5,
  /** A TTL check and a first renewal may come after two thirds. */
  slow: 0.75,
  /** A silence must begin before the deadline. */
  latest: 0.9,
} as const;
/** Some clients are always later than `missedAfter`. They are missed after this multiple of their last pause. */
const ownPaceFactor = 1.125;
/** Only a pause that is this much longer than the one before can be a silence. */
const pauseFactor = 1.5;
const departuresMax = 10_000;
const departureLastsMs = 300_000;
/** A client that deregisters this soon after a silence is still reconnecting. Curator then creates its node again. */
const reconnectsWithinMs = 10_000;

function isApartFromLease({ hasLease, checks }: Instance, channel: Channel): boolean {
  return channel === "checks" && hasLease && checks.length > 0;
}

export function hearingOf(registration: Registration, channel: Channel): Hearing {
  if (!isApartFromLease(registration.instance, channel)) return registration;
  const { heardSince } = registration;
  return (registration.checkHearing ??= { heardAt: heardSince, heardSince, pauseMs: 0, lastSilence: null });
}

/** What the provider's next sign of life would renew; null for nothing. */
export function providerWait(
  state: RegistryState,
  registration: Registration,
  channel: Channel,
): Wait | null {
  const ofLease = isApartFromLease(registration.instance, channel) ? null : leaseWait(state, registration);
  const wait = ofLease ?? checkWait(state, registration);
  return wait?.kind === "removal" ? null : wait;
}

export function channelOf({ kind }: Wait): Channel {
  return kind === "probe" || kind === "heartbeat" ? "checks" : "lease";
}

/** The silence that ends in this wait. It may not have begun yet. */
export function silenceBefore(wait: Wait, registration: Registration): Silence {
  const { kind, member, dueAt } = wait;
  const lasting = (heardAt: number, missedAt: number, isClosed = false): Silence => ({
    heardAt,
    missedAt,
    isClosed,
    isOfCheck: channelOf(wait) === "checks",
    member,
    endedAt: Infinity,
  });
  if (kind === "probe") return lasting(dueAt - probingMs(registration.instance), dueAt);
  const patience = patienceMs(wait, registration);
  if (kind !== "connection") return lasting(wait.heardAt, wait.heardAt + patience);
  // A connection has broken. The silence began with the break, unless a renewal was missed before it.
  const [brokeAt, renewedAt] = [wait.heardAt, registration.suspicion!.lastRenewal];
  return renewedAt + patience <= brokeAt
    ? lasting(renewedAt, renewedAt + patience)
    : lasting(brokeAt, brokeAt, true);
}

/** The time from a sign of life until the next one is missed. */
function patienceMs(wait: Wait, registration: Registration): number {
  const { kind, ttlMs } = wait;
  const hearing = hearingOf(registration, channelOf(wait));
  const isSlow = kind === "heartbeat" || (isNew(hearing) && !isConnection(registration));
  const byTtlMs = ttlMs * (isSlow ? missedAfter.slow : missedAfter.usual);
  const byPaceMs = ownPaceFactor * hearing.pauseMs;
  return Math.floor(Math.min(Math.max(byTtlMs, byPaceMs), missedAfter.latest * ttlMs));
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

/** The silence that has begun by now; null if the next sign of life is not missed yet. */
function presentSilence(state: RegistryState, registration: Registration, channel: Channel): Silence | null {
  const wait = providerWait(state, registration, channel);
  const silence = wait && silenceBefore(wait, registration);
  return silence !== null && silence.missedAt <= state.now ? silence : null;
}

/** To be called before the sign of life moves a deadline. */
export function noteSignOfLife(
  state: RegistryState,
  registration: Registration,
  channel: Channel = "lease",
): void {
  const { now } = state;
  const { suspicion, dueAt, instance } = registration;
  const hearing = hearingOf(registration, channel);
  const { heardAt, pauseMs } = hearing;
  // Most signs of life come at their usual pace, and need no estimate.
  const isOnTime =
    suspicion === null && instance.held === null && now < dueAt && now - heardAt <= pauseFactor * pauseMs;
  const silence = isOnTime ? null : endedSilence(state, registration, channel);
  if (silence !== null) {
    hearing.lastSilence = { ...silence, endedAt: now };
    hearing.heardSince = now;
  }
  // Several signs of life in one entry count as one. A `pauseMs` of 0 would mean that it has never renewed.
  if (heardAt >= 0) hearing.pauseMs = now - heardAt || pauseMs || 1;
  hearing.heardAt = now;
}

/** The silence that a sign of life ends now, if there is one. */
function endedSilence(state: RegistryState, registration: Registration, channel: Channel): Silence | null {
  const present = presentSilence(state, registration, channel);
  return present ?? (channel === "checks" ? silenceOfFailedCheck(registration.instance) : null);
}

/** A check that silence has made critical waits for nothing, so `presentSilence` does not find it. */
function silenceOfFailedCheck({ checks }: Instance): Silence | null {
  const since = checks.find((check) => isFailing(check) && isOnlySilent(check))?.result.since;
  if (since === undefined) return null;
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
 * To be called before a provider is removed, or its TTL check fails. Its silence is remembered by its address, for two
 * reasons: it stays evidence for the peers that fell silent with it, and some clients return under a new id.
 */
export function noteDeparture(
  state: RegistryState,
  registration: Registration,
  channel: Channel = "lease",
): void {
  const { departures, now } = state;
  const { instance } = registration;
  const silence =
    presentSilence(state, registration, channel) ?? hearingOf(registration, channel).lastSilence;
  if (silence === null || silence.endedAt < now - reconnectsWithinMs) return;
  // The map has the oldest first.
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

/** The last silence of the instance, or else that of an earlier instance of its service at its address. */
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
