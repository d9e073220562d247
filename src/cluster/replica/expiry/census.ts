/**
 * Compares a silent provider with the others of its service and of its namespace: which fell silent with it, and which
 * were heard meanwhile? One census serves one look at the deadlines. All times are cluster times.
 */

import { isCopy } from "../../../base/lib/link-marks.ts";
import { joinNames } from "../../../base/lib/names.ts";
import { permanentMark } from "../../../base/lib/reserved.ts";
import type { ExpiryView, Provider } from "../../../state/machine/expiry-view.ts";
import { isStoppedAgent } from "../../../state/registry/agents.ts";
import type { Silence } from "../../../state/registry/data/holds.ts";
import { isNode, type Instance } from "../../../state/registry/model.ts";
import { addressOf } from "../../../state/registry/silence.ts";
import type { LostTime } from "./lost-time.ts";

/** A share among this many providers is within 5 points of the namespace's. */
const sampleSize = 1_000;

/** Above a dead zone of three, and below a lost balancer of two. */
const wideShare = 0.4;

/** Silences that begin this close to each other have begun together. */
const togetherMs = 3_000;

export interface ServiceCount {
  /** Those that are silent, or have been since the provider fell silent. */
  readonly interrupted: number;
  readonly unbroken: number;
  /** Since when any of the service has been heard; Infinity if none has. */
  readonly firstHeardAt: number;
}

/** The machines of some providers. */
export class Machines {
  readonly silent = new Set<string>();
  /** Those of `silent` that are back. */
  readonly returned = new Set<string>();
  readonly unbroken = new Set<string>();
  /** The services of `silent`. Each agent counts as one. */
  readonly services = new Set<string>();

  /** Whether the fault is probably on the way to Rollcall. One machine or one service fails by itself. */
  get haveFallenSilent(): boolean {
    const { silent, services, unbroken } = this;
    return this.areWide(silent) && silent.size > 1 && (services.size > 1 || unbroken.size === 0);
  }

  addSilent(instance: Instance): void {
    this.silent.add(instance.declared.host);
    this.services.add(isNode(instance) ? instance.id : instance.service);
  }

  /** Whether `some` of them are too many for a few failures. */
  areWide(some: ReadonlySet<string>): boolean {
    return some.size > wideShare * (this.silent.size + this.unbroken.size);
  }
}

export interface NamespaceCount {
  readonly all: Machines;
  /** A balancer's restart shows only here, because the other providers hardly notice it. */
  readonly connected: Machines;
  /** Since when any of the namespace has been heard; Infinity if none has. */
  readonly firstHeardAt: number;
}

export class Census {
  /** How many providers were looked at. */
  work = 0;
  readonly #view: ExpiryView;
  readonly #lost: LostTime;
  readonly #now: number;
  readonly #peers = new Map<string, readonly Provider[]>();
  readonly #services = new Map<string, ServiceCount>();
  readonly #namespaces = new Map<string, NamespaceCount>();
  #newcomers: ReadonlyMap<string, readonly Provider[]> | null = null;

  constructor(view: ExpiryView, lost: LostTime, now: number) {
    this.#view = view;
    this.#lost = lost;
    this.#now = now;
  }

  ofService(instance: Instance, silence: Silence): ServiceCount {
    const name = joinNames(instance.namespace, instance.service);
    return once(this.#services, `${name} ${keyOf(silence)}`, () => {
      const count = { interrupted: 0, unbroken: 0, firstHeardAt: Infinity };
      for (const peer of this.#peersOf(name, () => this.#view.siblings(instance).filter(speaksForItself))) {
        const own = this.#silenceOf(peer, silence);
        const isHeard = own === null ? wasHeard(peer, silence) : own.endedAt <= this.#now;
        if (own !== null) count.interrupted += 1;
        else if (isHeard) count.unbroken += 1;
        if (isHeard) count.firstHeardAt = Math.min(count.firstHeardAt, heardSince(peer, silence));
      }
      return count;
    });
  }

  ofNamespace(namespace: string, silence: Silence): NamespaceCount {
    return once(this.#namespaces, `${namespace} ${keyOf(silence)}`, () => {
      const count = { all: new Machines(), connected: new Machines(), firstHeardAt: Infinity };
      const sample = (): Provider[] => this.#view.sample(namespace, sampleSize).filter(speaksForItsMachine);
      const peers = this.#peersOf(namespace, sample).map(
        (peer) => [peer, this.#silenceOf(peer, silence)] as const,
      );
      for (const [peer, own] of peers)
        if (own === null ? wasHeard(peer, silence) : own.endedAt <= this.#now)
          count.firstHeardAt = Math.min(count.firstHeardAt, heardSince(peer, silence));
      for (const [peer, own] of peers) {
        const { declared } = peer.instance;
        const isUnbroken = own === null && wasHeard(peer, silence) && peer.heardSince <= silence.missedAt;
        const isSilent =
          own !== null &&
          (peer.hasRenewed || peer.isConnection) &&
          this.#lost.failureBehind(own) === undefined &&
          (areTogether(own, silence) || count.firstHeardAt === Infinity);
        for (const machines of peer.isConnection ? [count.all, count.connected] : [count.all]) {
          if (isUnbroken) machines.unbroken.add(declared.host);
          if (!isSilent) continue;
          machines.addSilent(peer.instance);
          if (own.endedAt <= this.#now) machines.returned.add(declared.host);
        }
      }
      return count;
    });
  }

  /**
   * Whether another program runs at the provider's address now. A process that returns under new ids replaces only its
   * instances of the same service, so that its other services stay until they return too.
   *
   * `earliest`: the last sign of life of the provider that has been silent for longest.
   */
  isAddressTaken({ instance }: Provider, silence: Silence, earliest: number): boolean {
    if (instance.declared.port === 0) return false;
    const address = addressOf(instance.declared);
    this.#newcomers ??= Map.groupBy(this.#view.registeredSince(earliest), (one) =>
      addressOf(one.instance.declared),
    );
    return (this.#newcomers.get(address) ?? []).some((other) => {
      const { namespace, service, incarnation } = other.instance;
      if (incarnation <= instance.incarnation || other.heardSince < silence.heardAt) return false;
      if (other.heardAt <= silence.missedAt) return false;
      if (namespace === instance.namespace && service === instance.service) return true;
      const wasThere = (one: Provider): boolean =>
        one.instance.incarnation < incarnation && addressOf(one.instance.declared) === address;
      return other.lastSilence === null && !this.#view.siblings(other.instance).some(wasThere);
    });
  }

  #peersOf(name: string, find: () => readonly Provider[]): readonly Provider[] {
    const peers = once(this.#peers, name, find);
    this.work += peers.length;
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

/** The members renew a permanent instance, and an agent that was stopped is expected to be silent. */
function speaksForItself({ instance }: Provider): boolean {
  return !isStoppedAgent(instance) && !instance.declared.metadata.some(([key]) => key === permanentMark[0]);
}

/** One link renews the copies of many machines. */
function speaksForItsMachine(provider: Provider): boolean {
  return speaksForItself(provider) && !isCopy(provider.instance.declared.metadata);
}

/** Providers that fell silent within the same second share a count. */
function keyOf({ heardAt, missedAt, isClosed }: Silence): string {
  return `${Math.floor(heardAt / 1_000)} ${Math.floor(missedAt / 1_000)} ${isClosed}`;
}

export function once<Value>(known: Map<string, Value>, key: string, find: () => Value): Value {
  if (!known.has(key)) known.set(key, find());
  return known.get(key)!;
}
