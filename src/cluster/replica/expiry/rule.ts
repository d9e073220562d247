/**
 * The rule for holds: whether one silent provider leaves now, and until when it is held otherwise. The numbers are those
 * of "The rule" in the manual. `README.md` gives the reasons. All times are cluster times, and 0 stands for no hold.
 */

import { isStoppedAgent } from "../../../state/registry/agents.ts";
import { mostDown } from "../../../state/registry/data/expiry-window.ts";
import { hasCriticalCheck } from "../../../state/registry/data/service.ts";
import { defaultServiceSettings, ownHold } from "../../../state/registry/model.ts";
import { missedBy, type ServiceCount } from "./census.ts";
import type { Case, Evidence } from "./evidence.ts";
import { longestMs, reconnectMs, returnMs } from "./hold-times.ts";
import type { Delay } from "./lost-time.ts";
import { notLaterThan, type Kept } from "./marks.ts";

/** Null if the provider leaves now. Its expiry then counts against the rest of its service. */
export function judge(one: Case, evidence: Evidence): Kept | null {
  const { provider, silence } = one;
  const { view, now } = evidence;

  // 1. It leaves at its usual time, which only Rollcall's own trouble delays.
  const own = forOwnTrouble(one, evidence);

  // 2. It is held beyond that if much of its namespace fell silent together, or half of its service has just expired.
  const ofNamespace = forNamespace(one, evidence);
  const delay = own.until > ofNamespace.until ? own : ofNamespace;
  // A protection is recorded only in the mark. So only a longer hold may replace that mark.
  const mayBeProtected = now >= delay.until || ownHold(provider.instance)?.cause === "protection";
  const ofService = mayBeProtected ? forService(one, evidence) : delay;
  const chosen = ofService.until >= delay.until ? ofService : delay;

  // 3. The hold ends at once if half of its service is there (`unlessHalfIsHeard`), or a newcomer has its address.
  // 4. Otherwise it ends a minute after any of its service is heard, and after five minutes at most (`returnsBy`).
  const isLetGo = silence.missedAt <= view.endedAt;
  if (isLetGo || now >= chosen.until || evidence.newcomers.haveTakenAddressOf(provider, silence)) {
    if (isProtectable(one)) evidence.countExpiry(provider.instance);
    return null;
  }

  // 5. It loses its locks within twice its TTL, plus the time in which nobody in its namespace could be heard.
  const { cause, member, until, isGrowing = false } = chosen;
  const locksUntil = Math.min(until, endOfLocks(one, evidence, chosen === own));
  return { provider, hold: { cause, member, heardAt: silence.heardAt, until, locksUntil }, isGrowing };
}

/** Rule 1. Thousands of connections need longer to move than a few. They keep their time while others are still arriving. */
function forOwnTrouble({ provider, wait }: Case, { lost, census }: Evidence): Delay {
  const { instance, isConnection } = provider;
  const delay = lost.delayOf(wait, isConnection);
  const failure = isConnection ? lost.failureDuring(wait) : undefined;
  const movesBy = failure ? census.nextReturnBy(failure, instance.namespace) : 0;
  const until = Math.min(Math.max(delay.until, movesBy), wait.dueAt + longestMs);
  return { ...delay, until, isGrowing: delay.isGrowing || movesBy > delay.until };
}

/** Rule 2. If much of the namespace fell silent together, the fault may be on the way to Rollcall. */
function forNamespace(one: Case, evidence: Evidence): Delay {
  const { provider, wait, silence, service } = one;
  const { view, lost, census } = evidence;
  const { instance } = provider;
  const cause = wait.kind === "probe" ? "probes" : wait.kind === "connection" ? "connections" : "silence";
  const until = (time: number): Delay => {
    const { protectionMaxExpiredPercent, protectionHoldMs } = service.settings;
    const longest = protectionMaxExpiredPercent === 100 ? 0 : wait.dueAt + protectionHoldMs;
    return { cause, member: null, until: Math.min(time, longest) };
  };
  if (!view.mayHold || isStoppedAgent(instance)) return until(0);
  if (wait.kind === "probe")
    return until(areProbesCutOff(one, evidence) ? unlessHalfIsHeard(one, evidence) : 0);

  const { all, connected, firstHeardAt } = census.ofNamespace(instance.namespace, silence);
  // The next leader may not know who fell silent with it.
  const wasMassSilence = evidence.wasHeldWithNamespace(one);
  const isExplained = lost.failureBehind(silence) !== undefined && firstHeardAt < Infinity;
  const isMassSilence =
    wasMassSilence || (!isExplained && (all.haveFallenSilent || connected.haveFallenSilent));
  const retriesBy = all.areReturning || connected.areReturning ? nextAttemptOf(one) : 0;
  return until(Math.max(retriesBy, isMassSilence ? unlessHalfIsHeard(one, evidence) : 0));
}

/** Whether every voter that got no response has also found most of the namespace silent. */
function areProbesCutOff(one: Case, evidence: Evidence): boolean {
  const notes = evidence.notesOfProbes(one);
  const voters = one.provider.instance.checks.flatMap(({ result }) => result.silentFor);
  return voters.every((voter) => notes.some(({ member }) => member === voter));
}

/** A lease has time for a second attempt. A TTL check and a closed connection do not. */
function nextAttemptOf({ wait, silence }: Case): number {
  if (silence.isClosed) return silence.heardAt + reconnectMs;
  return wait.kind === "heartbeat" ? wait.dueAt + wait.ttlMs : 0;
}

/** Rule 2, and rule 3 for its holds. Mass-expiry protection: only so many instances of a service may expire at once. */
function forService(one: Case, evidence: Evidence): Delay {
  const { provider, wait, silence, service } = one;
  const { instance } = provider;
  const { settings, window, sizeBefore, alive } = service;
  const until = (time: number): Delay => ({ cause: "protection", member: null, until: time });
  if (!isProtectable(one)) return until(0);
  const isKept = ownHold(instance)?.cause === "protection";
  // These only prevent a new protection. With a short TTL, a member's failure may have come after the deadline.
  if (!isKept) {
    if (evidence.lost.failureBehind(silence) !== undefined) return until(0);
    const expired = window.removed + evidence.expiriesBeside(instance);
    if (window.base < settings.protectionMinInstances || expired < mostDown(window.base, settings))
      return until(0);
  }
  const count = countSiblings(one, evidence);
  const size = isKept ? Math.max(sizeBefore, window.base) : window.base;
  if (size - (alive - count.interrupted) <= mostDown(size, settings)) return until(0);
  const isOwnTime = settings.protectionHoldMs !== defaultServiceSettings.protectionHoldMs;
  return until(isOwnTime ? wait.dueAt + settings.protectionHoldMs : returnsBy(one, count));
}

/** The end of a Nacos connection is a deregistration, and an instance that is down already serves nobody. */
function isProtectable({ provider: { instance }, wait }: Case): boolean {
  const isDisconnect = wait.kind === "connection" && !instance.suspect;
  return !isDisconnect && !isStoppedAgent(instance) && (instance.hasLease || !hasCriticalCheck(instance));
}

/** Rule 3. The end of a hold with the namespace, or 0 if half of its service was heard without a break. */
function unlessHalfIsHeard(one: Case, evidence: Evidence): number {
  const count = countSiblings(one, evidence);
  // Probes of one fault fail up to an interval apart, and would otherwise leave one by one.
  const interrupted = count.interrupted + (one.wait.kind === "probe" ? count.unknown : 0);
  const isFew = interrupted <= mostDown(interrupted + count.uninterrupted, one.service.settings);
  return isFew ? 0 : returnsBy(one, count);
}

/** A sibling counts as heard once the silence had begun. Other providers, or the voters' notes, may show that earlier. */
function countSiblings(one: Case, evidence: Evidence): ServiceCount {
  const { provider, wait, silence } = one;
  const { census } = evidence;
  const shown =
    wait.kind === "probe"
      ? evidence.notesOfProbes(one).map(({ since }) => since)
      : [census.ofNamespace(provider.instance.namespace, silence).missedAt];
  return census.ofService(provider.instance, missedBy(silence, Math.min(...shown)), evidence.wasHeld(one));
}

/** Rule 4. */
function returnsBy({ provider: { instance }, wait, silence }: Case, { firstHeardAt }: ServiceCount): number {
  const staysOpen = silence.isClosed && firstHeardAt <= silence.heardAt;
  const end = firstHeardAt + (staysOpen ? reconnectMs : Math.max(returnMs, wait.ttlMs));
  const latest = Math.max(silence.heardAt + longestMs, wait.dueAt + returnMs);
  return Math.min(notLaterThan(ownHold(instance), "until", end), latest);
}

/** Rule 5. Infinity if it has no locks. */
function endOfLocks(one: Case, { locks }: Evidence, isForOwnTrouble: boolean): number {
  const { provider, wait, silence, mayHaveLocks } = one;
  if (!mayHaveLocks) return Infinity;
  return Math.max(
    locks.endOf(wait),
    isForOwnTrouble ? 0 : locks.endInNamespace(provider.instance, wait, silence),
  );
}
