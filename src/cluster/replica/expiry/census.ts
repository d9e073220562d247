/**
 * Compares a silent provider with the others of its service and of its namespace: which fell silent with it, and which
 * were heard meanwhile? One census serves one evaluation of the deadlines. All times are cluster times.
 */

import { joinNames } from "../../../base/lib/names.ts";
import type { ExpiryView, Provider } from "../../../state/machine/expiry-view.ts";
import type { Departure, Silence, TroubleSpan, PeerFacts } from "../../../state/registry/data/holds.ts";
import { statusOf, type Instance } from "../../../state/registry/model.ts";
import { reconnectMs, returnMs } from "./hold-times.ts";
import type { LostTime } from "./lost-time.ts";

/** A share among this many providers is within 5 points of the namespace's. */
const sampleSize = 1_000;

/** Above a dead zone of three, and below a lost balancer of two. */
const silentShare = 0.4;

/** More than the few that restart at once after a crash. */
const returnedShare = 0.2;

/** Silences that begin this close to each other have begun together. */
const togetherMs = 3_000;

export interface ServiceCount {
  /** Those that are silent, or have been since the provider fell silent. */
  readonly interrupted: number;
  readonly uninterrupted: number;
  /** Those that are up, and have been neither heard nor missed. */
  readonly unknown: number;
  /** Since when any of the service has been heard; Infinity if none has. */
  readonly firstHeardAt: number;
}

type Place = Pick<PeerFacts, "host" | "service">;

/** The machines of some providers. */
export class Machines {
  /** By host: how many of its providers are silent, and how many are uninterrupted. */
  readonly #silent = new Map<string, number>();
  readonly #uninterrupted = new Map<string, number>();
  /** The silent hosts that are back. */
  readonly #returned = new Set<string>();
  /** The services of the silent and of the uninterrupted. */
  readonly #silentServices = new Set<string>();
  readonly #uninterruptedServices = new Set<string>();
  /** Every overdue provider asks for this. Counting again each time doubles the cost of a large hold. */
  #haveFallenSilent: boolean | null = null;

  /** Whether the fault may be on the way to Rollcall. One machine fails by itself, and one service may shrink. */
  get haveFallenSilent(): boolean {
    return (this.#haveFallenSilent ??= this.#areEnoughSilent());
  }

  #areEnoughSilent(): boolean {
    const silent = this.#silent;
    let [silentMachines, machines] = [0, this.#uninterrupted.size];
    // A machine on which others were heard counts in proportion.
    for (const [host, count] of silent) {
      const heard = this.#uninterrupted.get(host) ?? 0;
      silentMachines += count / (count + heard);
      if (heard === 0) machines += 1;
    }
    const areMany = silentMachines > silentShare * machines;
    const [service, another] = this.#silentServices;
    return (
      areMany && silent.size > 1 && (another !== undefined || !this.#uninterruptedServices.has(service!))
    );
  }

  /** Whether it certainly was, because the dead do not return. */
  get areReturning(): boolean {
    return this.haveFallenSilent && this.#returned.size >= Math.max(2, returnedShare * this.#silent.size);
  }

  addSilent({ host, service }: Place, isBack = false): void {
    this.#haveFallenSilent = null;
    this.#silent.set(host, (this.#silent.get(host) ?? 0) + 1);
    this.#silentServices.add(service);
    if (isBack) this.#returned.add(host);
  }

  addUninterrupted({ host, service }: Place): void {
    this.#haveFallenSilent = null;
    this.#uninterrupted.set(host, (this.#uninterrupted.get(host) ?? 0) + 1);
    this.#uninterruptedServices.add(service);
  }
}

export interface NamespaceCount {
  readonly all: Machines;
  /** A balancer's restart shows only here, because the other providers hardly notice it. */
  readonly connected: Machines;
  /** Since when any of the namespace has been heard; Infinity if none has. */
  readonly firstHeardAt: number;
  /** When half of the silent had been missed. A fault that they share had begun by then. Infinity for none. */
  readonly missedAt: number;
}

export class Census {
  /** An estimate in µs: 3 for each provider that is read, and 1 each time that it is counted. */
  work = 0;
  readonly #view: ExpiryView;
  readonly #lost: LostTime;
  readonly #now: number;
  readonly #peers = new Map<string, readonly Provider[]>();
  readonly #returns = new Map<string, number>();
  readonly #services = new Map<string, ServiceCount>();
  readonly #namespaces = new Map<string, NamespaceCount>();
  #departures: ReadonlyMap<string, readonly Departure[]> | null = null;

  constructor(view: ExpiryView, lost: LostTime, now: number) {
    this.#view = view;
    this.#lost = lost;
    this.#now = now;
  }

  /** `wasHeld`: whether an earlier evaluation has held the instance. */
  ofService(instance: Instance, silence: Silence, wasHeld: boolean): ServiceCount {
    const name = `${joinNames(instance.namespace, instance.service)} ${silence.isOfCheck}`;
    // A member that has just started does not know since when a peer is back. The mark has the earlier leader's answer.
    const unknownSince = wasHeld ? this.#now : silence.heardAt;
    return this.#services.getOrInsertComputed(
      `${name} ${keyOf(silence)} ${unknownSince === this.#now}`,
      () => {
        const count = { interrupted: 0, uninterrupted: 0, unknown: 0, firstHeardAt: Infinity };
        const siblings = (): Provider[] =>
          this.#view.siblings(instance, silence.isOfCheck).filter(({ speaksFor }) => speaksFor !== "nothing");
        for (const peer of this.#peersOf(name, siblings)) {
          const own = this.#silenceOf(peer, silence);
          const isHeard = this.#isHeard(peer, own, silence);
          if (own !== null) count.interrupted += 1;
          // An instance that gets no calls cannot stand in for a silent one.
          else if (statusOf(peer.instance) === "up") count[isHeard ? "uninterrupted" : "unknown"] += 1;
          const since = peer.heardSince < 0 ? unknownSince : heardSince(peer, silence);
          if (isHeard) count.firstHeardAt = Math.min(count.firstHeardAt, since);
        }
        return count;
      },
    );
  }

  ofNamespace(namespace: string, silence: Silence): NamespaceCount {
    return this.#namespaces.getOrInsertComputed(`${namespace} ${keyOf(silence)}`, () => {
      const peers = this.#sampleOf(namespace, silence.isOfCheck).map(
        (peer) => [peer, this.#silenceOf(peer, silence)] as const,
      );
      const firstHeardAt = peers.reduce(
        (first, [peer, own]) =>
          this.#isHeard(peer, own, silence) ? Math.min(first, heardSince(peer, silence)) : first,
        Infinity,
      );
      const [all, connected] = [new Machines(), new Machines()];
      const missed: number[] = [];
      const groupsOf = ({ isConnection }: PeerFacts): Machines[] => (isConnection ? [all, connected] : [all]);
      const addSilent = (peer: PeerFacts, own: Silence, isBack: boolean): void => {
        if (!(peer.hasRenewed || peer.isConnection) || this.#lost.failureBehind(own) !== undefined) return;
        for (const machines of groupsOf(peer)) machines.addSilent(peer, isBack);
        if (areTogether(own, silence)) missed.push(own.missedAt);
      };
      for (const [peer, own] of peers)
        if (own !== null && (areTogether(own, silence) || firstHeardAt === Infinity))
          addSilent(peer, own, own.endedAt <= this.#now);
      for (const gone of this.#departedFrom(namespace))
        if (areTogether(gone.silence, silence)) addSilent(gone, gone.silence, false);
      const missedAt = missed.sort((left, right) => left - right)[missed.length >> 1] ?? Infinity;
      const shared = missedBy(silence, missedAt);
      for (const [peer, own] of peers)
        // A provider that has registered since says nothing about that time.
        if (own === null && wasHeard(peer, shared) && peer.heardSince <= silence.missedAt)
          for (const machines of groupsOf(peer)) machines.addUninterrupted(peer);
      return { all, connected, firstHeardAt, missedAt };
    });
  }

  /**
   * Until when another connection that the member lost in this failure may be expected; -Infinity if none is back. The
   * longer a storm of reconnects has lasted, the longer it may stall: members are overloaded, and clients back off.
   */
  nextReturnBy(failure: TroubleSpan, namespace: string): number {
    // A storm delays the clients of every namespace. But the cluster's sample may have none of a small one.
    return Math.max(this.#nextReturnIn(null, failure), this.#nextReturnIn(namespace, failure));
  }

  #nextReturnIn(namespace: string | null, { member, since, lastAt }: TroubleSpan): number {
    return this.#returns.getOrInsertComputed(`${namespace ?? ""} ${member} ${lastAt}`, () => {
      const returns = this.#sampleOf(namespace, false).flatMap(({ isConnection, lastSilence }) =>
        isConnection && lastSilence?.member === member && lastSilence.heardAt <= lastAt
          ? lastSilence.endedAt
          : [],
      );
      const last = Math.max(...returns);
      // A few stragglers are no storm. Each return in its second half counts for a second.
      const recent = returns.filter((time) => time >= (since + last) / 2).length;
      return last + Math.max(reconnectMs, Math.min(last - since, 1_000 * recent, returnMs));
    });
  }

  /** Null for the whole cluster. */
  #sampleOf(namespace: string | null, byChecks: boolean): readonly Provider[] {
    return this.#peersOf(`${namespace ?? ""} ${byChecks}`, () =>
      this.#view.sample(namespace, sampleSize, byChecks).filter(({ speaksFor }) => speaksFor === "machine"),
    );
  }

  /** They are thinned out like the sample. */
  #departedFrom(namespace: string): readonly Departure[] {
    const all = (this.#departures ??= this.#view.departures(this.#now)).get(namespace) ?? [];
    const step = Math.ceil(Math.max(1, this.#view.instancesIn(namespace) / sampleSize));
    this.work += all.length;
    return all.filter(({ speaksFor }, i) => speaksFor === "machine" && i % step === 0);
  }

  /** `own`: the peer's silence. */
  #isHeard(peer: Provider, own: Silence | null, silence: Silence): boolean {
    return own === null ? wasHeard(peer, silence) : own.endedAt <= this.#now;
  }

  #peersOf(name: string, find: () => readonly Provider[]): readonly Provider[] {
    const isRead = this.#peers.has(name);
    const peers = this.#peers.getOrInsertComputed(name, find);
    this.work += (isRead ? 1 : 4) * peers.length;
    return peers;
  }

  /** The peer's present silence, or else one that it has had since `other` began. */
  #silenceOf({ silence, lastSilence }: Provider, other: Silence): Silence | null {
    if (silence !== null && this.#counts(silence)) return silence;
    return lastSilence !== null && lastSilence.endedAt >= other.heardAt && this.#counts(lastSilence)
      ? lastSilence
      : null;
  }

  /** Everybody is late while the cluster is slow. */
  #counts({ heardAt, missedAt, endedAt, isClosed }: Silence): boolean {
    const end = Math.min(endedAt, this.#now);
    return isClosed || missedAt + this.#lost.between(heardAt, end) <= end;
  }
}

/** The same silence, if others show that its fault had begun by this time. */
export function missedBy(silence: Silence, time: number): Silence {
  return { ...silence, missedAt: Math.max(silence.heardAt, Math.min(silence.missedAt, time)) };
}

/** A member would have reported the end of a connection. */
function wasHeard({ heardAt, isConnection }: Provider, { missedAt, isClosed }: Silence): boolean {
  return heardAt > missedAt || (isClosed && isConnection);
}

function heardSince(peer: Provider, { heardAt }: Silence): number {
  return Math.max(peer.heardSince, heardAt);
}

function areTogether(left: Silence, right: Silence): boolean {
  return left.heardAt <= right.missedAt + togetherMs && right.heardAt <= left.missedAt + togetherMs;
}

/** Providers that fell silent within the same second share a count. */
function keyOf({ heardAt, missedAt, isClosed, isOfCheck }: Silence): string {
  return `${Math.floor(heardAt / 1_000)} ${Math.floor(missedAt / 1_000)} ${isClosed} ${isOfCheck}`;
}
