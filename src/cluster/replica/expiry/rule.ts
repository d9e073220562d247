/** The rule for holds: decides for each deadline that has passed whether it ends now. `README.md` gives the reasons. */

import { isOfNamespace, type HoldCause } from "../../../base/lib/hold-causes.ts";
import { joinNames } from "../../../base/lib/names.ts";
import type { Decisions, End } from "../../../state/machine/commands.ts";
import type { ExpiryView, Overdue, Provider, ServiceFacts } from "../../../state/machine/expiry-view.ts";
import { isStoppedAgent } from "../../../state/registry/agents.ts";
import { mostDown } from "../../../state/registry/data/expiry-window.ts";
import type { Silence, TroubleSpan, Wait } from "../../../state/registry/data/holds.ts";
import { hasCriticalCheck } from "../../../state/registry/data/service.ts";
import { defaultServiceSettings, ownHold, type Hold, type Instance } from "../../../state/registry/model.ts";
import { Census, missedBy, once, type ServiceCount } from "./census.ts";
import { longestMs, reconnectMs, returnMs } from "./hold-times.ts";
import { Locks } from "./locks.ts";
import { LostTime, type Delay } from "./lost-time.ts";
import { newMarks, notLaterThan, type Kept } from "./marks.ts";
import { Newcomers } from "./newcomers.ts";
import type { RecentBreaks } from "./recent-breaks.ts";

export interface Evaluation extends Decisions {
  /** Before the rule `leaderDecides`: the causes to note. Each such note holds the providers of all namespaces. */
  readonly causesOfCluster: () => ReadonlySet<HoldCause>;
  /** Whether any deadline has not ended. */
  readonly keepsAny: boolean;
  /** Whether a broken connection waits for the reports of others. */
  readonly isAwaiting: boolean;
  /** In units of about 1 µs. */
  readonly work: number;
  /** How many evaluations it takes to judge all deadlines. */
  readonly parts: number;
}

/** What only the leader knows. */
interface Extras {
  /** They may be newer than those of the state. */
  readonly troubles?: readonly TroubleSpan[];
  readonly breaks?: Pick<RecentBreaks, "awaitedMs">;
  readonly wallMs?: number;
  /** Counts the evaluations. If very many deadlines have passed, each evaluation judges another part. */
  readonly number?: number;
}

/** `now`: cluster time. */
export function evaluate(view: ExpiryView, now: number, extras: Extras = {}): Evaluation {
  return new Rule(view, now, extras).apply();
}

/** A provider, and the sign of life that it owes. */
interface Case {
  readonly provider: Provider;
  readonly wait: Wait;
  readonly silence: Silence;
  readonly service: ServiceFacts;
  readonly mayHaveLocks: boolean;
}

class Rule {
  readonly #view: ExpiryView;
  readonly #now: number;
  readonly #troubles: readonly TroubleSpan[];
  readonly #breaks: Extras["breaks"];
  readonly #wallMs: number | undefined;
  readonly #lost: LostTime;
  readonly #census: Census;
  readonly #locks: Locks;
  readonly #overdue: readonly Overdue[];
  readonly #parts: number;
  readonly #held = new Map<Instance, Kept>();
  readonly #heldWithNamespace: (readonly [HoldCause, Case])[] = [];
  /** By service: the expiries of this evaluation, which its window does not have yet. */
  readonly #expiries = new Map<string, number>();
  readonly #awaitedMs = new Map<string, number>();
  #holdsOfVersion9: readonly TroubleSpan[] | null = null;
  #foundNewcomers: Newcomers | null = null;
  #namespacesWithMarks: ReadonlySet<string> | null = null;

  constructor(view: ExpiryView, now: number, { troubles = view.troubles, breaks, wallMs, number }: Extras) {
    this.#view = view;
    this.#now = now;
    this.#troubles = view.mayHold ? troubles : [];
    this.#breaks = breaks;
    this.#wallMs = wallMs;
    this.#lost = new LostTime(this.#troubles, now);
    this.#census = new Census(view, this.#lost, now);
    this.#locks = new Locks(view, this.#lost, this.#census, now);
    const { deadlines, parts } = view.overdue(now, number);
    this.#overdue = deadlines;
    this.#parts = parts;
  }

  apply(): Evaluation {
    const ready = this.#overdue.filter((due) => !this.#isAwaited(due));
    const ends = ready.flatMap((due) => this.#endOf(due) ?? []);
    return {
      ends,
      marks: [
        ...newMarks(this.#held.values(), this.#now, this.#wallMs),
        ...this.#view.needlessMarks(this.#now),
      ],
      causesOfCluster: () => this.#causesOfCluster(),
      keepsAny: ends.length < this.#overdue.length,
      isAwaiting: ready.length < this.#overdue.length,
      work: this.#work,
      parts: this.#parts,
    };
  }

  /** An estimate: 15 µs to judge a deadline, and 0.1 µs for each lease in the search for newcomers. */
  get #work(): number {
    const search = this.#foundNewcomers === null ? 0 : this.#view.leaseSlots / 10;
    return 15 * this.#overdue.length + this.#census.work + this.#view.markCount + search;
  }

  #isAwaited({ wait, providers: [provider] }: Overdue): boolean {
    if (wait?.kind !== "connection" || provider === undefined || !this.#view.mayHold) return false;
    const { namespace } = provider.instance;
    const awaitedMs = (): number =>
      this.#breaks?.awaitedMs(namespace, this.#view.instancesIn(namespace)) ?? 0;
    return this.#now < wait.heardAt + once(this.#awaitedMs, namespace, awaitedMs);
  }

  /** Null while the deadline is held. */
  #endOf(due: Overdue): End | null {
    const { kind, incarnation, dueAt, wait, providers, hasLocks } = due;
    const end = { kind, incarnation, dueAt, keepsInstances: false };
    if (wait === null) return end;
    if (wait.kind === "removal") return this.#isRemovalHeld(wait, providers[0]!) ? null : end;
    if (wait.kind === "lock" || providers.length === 0)
      return this.#now < this.#locks.endOf(wait) ? null : end;

    // A Consul session may end with a check.
    const mayHaveLocks = hasLocks || kind === "check";
    const cases = providers.map((provider) => {
      const service = this.#view.service(provider.instance, this.#now);
      return { provider, wait, silence: provider.silence!, service, mayHaveLocks };
    });
    const holds = cases.map((one) => this.#holdOf(one));
    const kept = holds.filter((hold) => hold !== null);
    const { provider, silence } = cases[0]!;
    if (wait.kind === "probe" && kept.length === 0 && ownHold(provider.instance) !== null) {
      const newcomer = this.#newcomers.replacing(provider, silence);
      if (newcomer !== undefined) return { ...end, replacedBy: newcomer.incarnation };
    }
    // Protection keeps no key that its protocol would remove.
    const isKept = kept.some(
      ({ cause, locksUntil }) => kind !== "keyLease" || (cause !== "protection" && this.#now < locksUntil),
    );
    return isKept ? null : { ...end, keepsInstances: kept.length > 0 };
  }

  /** A critical check may have recovered unheard. No consumer gets its instance, so waiting costs nothing. */
  #isRemovalHeld(wait: Wait, { instance }: Provider): boolean {
    if (!this.#view.mayHold || this.#now >= wait.dueAt + longestMs) return false;
    this.#namespacesWithMarks ??= this.#view.namespacesWithMarks();
    return (
      this.#namespacesWithMarks.has(instance.namespace) || this.#now < this.#lost.delayOf(wait, false).until
    );
  }

  /** Null if the provider ends now. */
  #holdOf(one: Case): Hold | null {
    const { provider, wait, silence } = one;
    const { instance } = provider;
    const isLetGo = silence.missedAt <= this.#view.endedAt;
    const own = this.#forOwnTrouble(one);
    const ofNamespace = this.#forNamespace(one);
    const delay = own.until > ofNamespace.until ? own : ofNamespace;
    // A protection is recorded only in the mark. So only a longer hold may replace that mark.
    const mayBeProtected = this.#now >= delay.until || ownHold(instance)?.cause === "protection";
    const ofService = mayBeProtected ? this.#forService(one) : delay;
    const chosen = ofService.until >= delay.until ? ofService : delay;
    if (isLetGo || this.#now >= chosen.until || this.#newcomers.haveTakenAddressOf(provider, silence)) {
      const name = joinNames(instance.namespace, instance.service);
      if (isProtectable(one)) this.#expiries.set(name, (this.#expiries.get(name) ?? 0) + 1);
      return null;
    }
    const lockEnd = (): number =>
      Math.max(
        this.#locks.endOf(wait),
        chosen === own ? 0 : this.#locks.endInNamespace(instance, wait, silence),
      );
    const locksUntil = Math.min(chosen.until, one.mayHaveLocks ? lockEnd() : Infinity);
    const { cause, member, until, isGrowing = false } = chosen;
    if (isOfNamespace(cause)) this.#heldWithNamespace.push([cause, one]);
    const hold = { cause, member, heardAt: silence.heardAt, until, locksUntil };
    if (chosen.until < (this.#held.get(instance)?.hold.until ?? Infinity))
      this.#held.set(instance, { provider, hold, isGrowing });
    return hold;
  }

  get #newcomers(): Newcomers {
    return (this.#foundNewcomers ??= new Newcomers(
      this.#view,
      this.#overdue.flatMap(({ providers }) => providers),
      this.#now,
    ));
  }

  /** Thousands of connections need longer to move than a few. They keep their time while others are still arriving. */
  #forOwnTrouble({ provider: { instance, isConnection }, wait }: Case): Delay {
    const delay = this.#lost.delayOf(wait, isConnection);
    const failure = isConnection ? this.#lost.failureDuring(wait) : undefined;
    const movesBy = failure ? this.#census.nextReturnBy(failure, instance.namespace) : 0;
    const until = Math.min(Math.max(delay.until, movesBy), wait.dueAt + longestMs);
    return { ...delay, until, isGrowing: delay.isGrowing || movesBy > delay.until };
  }

  /** If much of the namespace fell silent together, the fault may be on the way to Rollcall. */
  #forNamespace(one: Case): Delay {
    const { provider, wait, silence, service } = one;
    const { instance } = provider;
    const cause = wait.kind === "probe" ? "probes" : wait.kind === "connection" ? "connections" : "silence";
    const until = (time: number): Delay => {
      const { protectionMaxExpiredPercent, protectionHoldMs } = service.settings;
      const longest = protectionMaxExpiredPercent === 100 ? 0 : wait.dueAt + protectionHoldMs;
      return { cause, member: null, until: Math.min(time, longest) };
    };
    if (!this.#view.mayHold || isStoppedAgent(instance)) return until(0);
    if (wait.kind === "probe") return until(this.#areProbesCutOff(one) ? this.#returnsBy(one) : 0);

    const { all, connected, firstHeardAt } = this.#census.ofNamespace(instance.namespace, silence);
    // The next leader may not know who fell silent with it.
    const wasMassSilence = isHeldWithNamespace(instance) || this.#isHeldAsVersion9(wait);
    const isExplained = this.#lost.failureBehind(silence) !== undefined && firstHeardAt < Infinity;
    const isMassSilence =
      wasMassSilence || (!isExplained && (all.haveFallenSilent || connected.haveFallenSilent));
    const retriesBy = all.areReturning || connected.areReturning ? nextAttemptOf(one) : 0;
    return until(Math.max(retriesBy, isMassSilence ? this.#returnsBy(one) : 0));
  }

  /**
   * Before the rule `leaderDecides` a hold marks no instance, and only then are these causes noted as trouble. Such a
   * note stands for the marks of the providers that fell silent by its beginning, or within their TTL of it. A
   * member needs that long to notice a silent connection.
   */
  #isHeldAsVersion9({ heardAt, dueAt, ttlMs }: Wait): boolean {
    this.#holdsOfVersion9 ??= this.#troubles.filter(
      ({ cause }) => cause === "silence" || cause === "connections",
    );
    return this.#holdsOfVersion9.some(({ since, lastAt }) => heardAt <= since + ttlMs && dueAt <= lastAt);
  }

  #causesOfCluster(): ReadonlySet<HoldCause> {
    const causes = new Set<HoldCause>();
    for (const [cause, one] of this.#heldWithNamespace)
      if (!causes.has(cause) && this.#isClusterSilent(one)) causes.add(cause);
    return causes;
  }

  /**
   * As in 1.1.0, a hold begins and goes on only while 40 % of the whole cluster are silent. Otherwise one small
   * namespace, or one provider that never returns, would keep all dead providers for five minutes.
   */
  #isClusterSilent({ wait, silence }: Case): boolean {
    // The voters have judged the cluster's probes already.
    if (wait.kind === "probe") return true;
    const { all, connected } = this.#census.ofCluster(silence, !this.#isHeldAsVersion9(wait));
    return all.haveFallenSilent || (wait.kind === "connection" && connected.haveFallenSilent);
  }

  /** Each voter probes a sample of the namespace before it reports a silence, and notes if most of that is silent. */
  #areProbesCutOff(one: Case): boolean {
    const notes = this.#notesOfProbes(one);
    const voters = one.provider.instance.checks.flatMap(({ result }) => result.silentFor);
    return voters.every((voter) => notes.some(({ member }) => member === voter));
  }

  #notesOfProbes({ provider: { instance }, silence }: Case): readonly TroubleSpan[] {
    return this.#troubles.filter(
      ({ cause, namespace, since, lastAt }) =>
        cause === "probes" &&
        (namespace ?? instance.namespace) === instance.namespace &&
        since <= silence.missedAt &&
        lastAt >= silence.heardAt,
    );
  }

  /** 0 if half of its service was heard without a break. */
  #returnsBy(one: Case): number {
    const count = this.#countOf(one);
    // Probes of one fault fail up to an interval apart, and would otherwise leave one by one.
    const interrupted = count.interrupted + (one.wait.kind === "probe" ? count.unknown : 0);
    const isFew = interrupted <= mostDown(interrupted + count.uninterrupted, one.service.settings);
    return isFew ? 0 : returnsBy(one, count);
  }

  /** Mass-expiry protection: only so many instances of a service may expire at once. */
  #forService(one: Case): Delay {
    const { provider, wait, silence, service } = one;
    const { instance } = provider;
    const { settings, window, sizeBefore, alive } = service;
    const until = (time: number): Delay => ({ cause: "protection", member: null, until: time });
    if (!isProtectable(one)) return until(0);
    const isKept = ownHold(instance)?.cause === "protection";
    // These only prevent a new protection. With a short TTL, a member's failure may have come after the deadline.
    if (!isKept) {
      if (this.#lost.failureBehind(silence) !== undefined) return until(0);
      const expired =
        window.removed + (this.#expiries.get(joinNames(instance.namespace, instance.service)) ?? 0);
      if (window.base < settings.protectionMinInstances || expired < mostDown(window.base, settings))
        return until(0);
    }
    const count = this.#countOf(one);
    const size = isKept ? Math.max(sizeBefore, window.base) : window.base;
    if (size - (alive - count.interrupted) <= mostDown(size, settings)) return until(0);
    const isOwnTime = settings.protectionHoldMs !== defaultServiceSettings.protectionHoldMs;
    return until(isOwnTime ? wait.dueAt + settings.protectionHoldMs : returnsBy(one, count));
  }

  /** A sibling counts as heard once the silence had begun. Other providers, or the voters' notes, may show that earlier. */
  #countOf(one: Case): ServiceCount {
    const { provider, wait, silence } = one;
    const shown =
      wait.kind === "probe"
        ? this.#notesOfProbes(one).map(({ since }) => since)
        : [this.#census.ofNamespace(provider.instance.namespace, silence).missedAt];
    const wasHeld = ownHold(provider.instance) !== null || this.#isHeldAsVersion9(wait);
    return this.#census.ofService(provider.instance, missedBy(silence, Math.min(...shown)), wasHeld);
  }
}

/** A lease has time for a second attempt. A TTL check and a closed connection do not. */
function nextAttemptOf({ wait, silence }: Case): number {
  if (silence.isClosed) return silence.heardAt + reconnectMs;
  return wait.kind === "heartbeat" ? wait.dueAt + wait.ttlMs : 0;
}

function returnsBy({ provider: { instance }, wait, silence }: Case, { firstHeardAt }: ServiceCount): number {
  const staysOpen = silence.isClosed && firstHeardAt <= silence.heardAt;
  const end = firstHeardAt + (staysOpen ? reconnectMs : Math.max(returnMs, wait.ttlMs));
  const latest = Math.max(silence.heardAt + longestMs, wait.dueAt + returnMs);
  return Math.min(notLaterThan(ownHold(instance), "until", end), latest);
}

function isHeldWithNamespace(instance: Instance): boolean {
  const cause = ownHold(instance)?.cause;
  return cause !== undefined && isOfNamespace(cause);
}

/** The end of a Nacos connection is a deregistration, and an instance that is down already serves nobody. */
function isProtectable({ provider: { instance }, wait }: Case): boolean {
  const isDisconnect = wait.kind === "connection" && !instance.suspect;
  return !isDisconnect && !isStoppedAgent(instance) && (instance.hasLease || !hasCriticalCheck(instance));
}
