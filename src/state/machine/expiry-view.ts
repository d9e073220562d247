/** The facts about expiry, for the leader's decisions and for the diagnosis. All times are cluster times. */

import { holdCauses } from "../../base/lib/hold-causes.ts";
import { mix } from "../common/record-format.ts";
import { isInForce } from "../common/versions.ts";
import { KeyLease } from "../keyspace/key-lease.ts";
import { currentWindow } from "../registry/data/expiry-window.ts";
import type {
  Departure,
  HoldInEffect,
  Silence,
  TroubleSpan,
  Wait,
  PeerFacts,
} from "../registry/data/holds.ts";
import { heldWith } from "../registry/data/nodes.ts";
import { Registration } from "../registry/data/registration.ts";
import type { ProtectionWindow } from "../registry/data/service.ts";
import {
  channelOf,
  hearingOf,
  isRecent,
  lastSilenceOf,
  providerWait,
  silenceBefore,
  peerFactsOf,
  type Channel,
} from "../registry/hearing.ts";
import { isNode, ownHold, type Instance, type ServiceSettings } from "../registry/model.ts";
import { mayReplace } from "../registry/silence.ts";
import type { End, Mark } from "./commands.ts";
import { expiring, holdsInEffect } from "../legacy/machine/due-before-10.ts";
import { dueBy, followsKeys, incarnationOf, providersOf, waitOf, type Due, type Stores } from "./due.ts";

export interface Provider extends PeerFacts {
  readonly instance: Instance;
  /** The first of its deadlines. */
  readonly dueAt: number;
  /** Its last sign of life; -1 if unknown. */
  readonly heardAt: number;
  /** Its registration, or the end of `lastSilence`; -1 if unknown. */
  readonly heardSince: number;
  /** The silence that has begun or will begin without another sign of life. Null if none is expected. */
  readonly silence: Silence | null;
  /** The last one from which it returned. */
  readonly lastSilence: Silence | null;
}

/** A deadline that has passed. */
export interface Overdue extends Omit<End, "keepsInstances" | "replacedBy"> {
  /** Null if no sign of life would have moved the deadline. */
  readonly wait: Wait | null;
  /** The instances that end with it. */
  readonly providers: readonly Provider[];
  /** Whether it is a lease with keys that announce nothing. */
  readonly hasLocks: boolean;
}

/** One of `parts` parts, which together have all deadlines that have passed. */
interface Part<Deadline> {
  readonly deadlines: readonly Deadline[];
  readonly parts: number;
}

export interface ServiceFacts {
  readonly settings: ServiceSettings;
  /** The window in which an expiry would count now. */
  readonly window: ProtectionWindow;
  /** How many instances the service had at the start of its latest window. */
  readonly sizeBefore: number;
  /** Instances that are not down for a check or a lease. */
  readonly alive: number;
}

/** The leader needs about 15 µs for each deadline, and a whole fleet may be silent. */
const partSize = 2_000;
/** A deadline is in every part for this long after it has passed. */
export const freshMs = 1_000;

export class ExpiryView {
  readonly #stores: Stores;

  constructor(stores: Stores) {
    this.#stores = stores;
  }

  /** False if an operator has turned holds off. */
  get mayHold(): boolean {
    return this.#stores.state.holds.isOn;
  }

  /** When an operator last ended the holds; -1 for never. */
  get endedAt(): number {
    return this.#stores.state.holds.endedAt;
  }

  get troubles(): readonly TroubleSpan[] {
    return this.#stores.state.holds.all;
  }

  /** Whether `expire` entries have other work than deadlines. A cluster whose memory is full may have no other entries. */
  get hasUnfinishedWork(): boolean {
    const { histories, backlog } = this.#stores.state;
    return histories.isExceeded || !backlog.isEmpty;
  }

  get markCount(): number {
    return this.#stores.state.held.size;
  }

  /** Before the rule `leaderDecides`: whether an `expire` would act on a deadline. */
  isAnythingExpiring(now: number): boolean {
    return expiring(this.#stores, now).next().value !== undefined;
  }

  /** The earliest comes first. Beyond `partSize`, this is the part with this number, and those that have just passed. */
  overdue(now: number, part = 0): Part<Overdue> {
    const { deadlines: ofPart, parts } = this.#partOf(dueBy(this.#stores, now), now, part);
    const dues = ofPart
      .filter((due) => !followsKeys(this.#stores, due))
      .sort((left, right) => left.at - right.at || incarnationOf(left) - incarnationOf(right));
    const deadlines = dues.map((due) => {
      const wait = waitOf(this.#stores, due);
      const providers = this.#endingWith(due, now).map((one) =>
        this.#provider(one, wait === null ? "lease" : channelOf(wait), wait),
      );
      const hasLocks = due.kind === "keyLease" && due.lease.keys.size > due.lease.describing.size;
      return { kind: due.kind, incarnation: incarnationOf(due), dueAt: due.at, wait, providers, hasLocks };
    });
    return { deadlines, parts };
  }

  /** Every part has the namespaces with the fewest deadlines, so that a silent fleet does not delay the others. */
  #partOf(all: readonly Due[], now: number, part: number): Part<Due> {
    if (all.length <= partSize) return { deadlines: all, parts: 1 };
    const namespaces = Map.groupBy(all, (due) => providersOf(this.#stores, due)[0]?.instance.namespace);
    const sorted = [...namespaces.values()].sort((left, right) => left.length - right.length);
    let size = 0;
    const cut = sorted.findIndex(({ length }) => (size += length) > partSize / 2);
    const { deadlines, parts } = this.#inTurn(sorted.slice(cut).flat(), now, part);
    return { deadlines: [...sorted.slice(0, cut).flat(), ...deadlines], parts };
  }

  /** A service stays in one part if it fits, so that a part needs few siblings. */
  #inTurn(all: readonly Due[], now: number, part: number): Part<Due> {
    const parts = Math.ceil(all.length / partSize);
    let fresh = 0;
    const deadlines = all.filter((due) => {
      if (now - due.at < freshMs && (fresh += 1) <= partSize / 2) return true;
      const [provider] = providersOf(this.#stores, due);
      const service = provider && this.#stores.state.catalog.serviceOf(provider.instance);
      const number = Math.abs(incarnationOf(due));
      const place = service
        ? (mix(service.firstRevision) >>> 0) + (number % Math.ceil(service.instanceCount / partSize))
        : number;
      return place % parts === part % parts;
    });
    return { deadlines, parts };
  }

  /** An instance stays while any of its keys has a lease that is not over. */
  #endingWith(due: Due, now: number): readonly Registration[] {
    const { keyspace } = this.#stores;
    const all = providersOf(this.#stores, due);
    if (due.kind !== "keyLease") return all;
    return all.filter(({ incarnation }) =>
      keyspace.keysOf(incarnation).every(({ lease }) => (keyspace.lease(lease)?.dueAt ?? 0) <= now),
    );
  }

  namespacesWithMarks(): ReadonlySet<string> {
    return new Set(this.#stores.state.held.values().map(({ instance }) => instance.namespace));
  }

  /** The marked instances that owe no sign of life any more, as after a patch of their TTL. */
  needlessMarks(now: number): readonly Mark[] {
    const { state, keyspace } = this.#stores;
    const found: Mark[] = [];
    for (const { instance, incarnation, firstDeadline, suspicion } of state.held) {
      if (firstDeadline <= now || ownHold(instance) === null || suspicion?.brokeAt !== undefined) continue;
      if (keyspace.keysOf(incarnation).some(({ lease }) => (keyspace.lease(lease)?.dueAt ?? Infinity) <= now))
        continue;
      found.push({ incarnation, dueAt: firstDeadline, hold: null });
    }
    return found;
  }

  service(instance: Instance, now: number): ServiceFacts {
    const { catalog, counters } = this.#stores.state;
    const service = catalog.serviceOf(instance);
    return {
      settings: service.effectiveSettings,
      window: currentWindow(service, { now, counters }),
      sizeBefore: service.window?.base ?? 0,
      alive: service.aliveCount,
    };
  }

  /** All instances of its service, in no order. `byChecks`: as their checks hear them, and not their leases. */
  siblings(instance: Instance, byChecks: boolean): readonly Provider[] {
    const service = this.#stores.state.catalog.serviceOf(instance);
    return Array.from(service.registrations(), (one) => this.#provider(one, byChecks ? "checks" : "lease"));
  }

  instancesIn(namespace: string): number {
    return this.#stores.state.usage.of("namespace", namespace).instances;
  }

  /** All instances of the namespace, or an even sample of this size. Null stands for all namespaces. */
  sample(namespace: string | null, size: number, byChecks: boolean): readonly Provider[] {
    const { catalog, leases } = this.#stores.state;
    const all =
      namespace !== null && this.instancesIn(namespace) <= size
        ? catalog.servicesFrom(namespace, "").flatMap((service) => service.registrations())
        : scattered(leases.slots)
            .map((slot) => leases.holderOf(slot))
            .filter((holder) => holder instanceof Registration)
            .filter(({ instance }) => namespace === null || instance.namespace === namespace);
    return all
      .take(size)
      .map((one) => this.#provider(one, byChecks ? "checks" : "lease"))
      .toArray();
  }

  /** The providers that have lately left in silence, by namespace. */
  departures(now: number): ReadonlyMap<string, readonly Departure[]> {
    const recent = this.#stores.state.departures.values().filter((one) => isRecent(one, now));
    return Map.groupBy(recent, ({ namespace }) => namespace);
  }

  /** The instance, and if it is a node, those that are held with it. */
  withThoseOnIt(instance: Instance): readonly Instance[] {
    if (!isNode(instance)) return [instance];
    const onIt = this.#stores.state.byNode.on(instance.id).map((one) => one.instance);
    return [instance, ...onIt.filter((one) => heldWith(instance, one) !== null)];
  }

  get leaseSlots(): number {
    return this.#stores.state.leases.slots;
  }

  /** The instances that have registered on these hosts since this time, and are not overdue. This looks at every lease. */
  registeredSince(time: number, hosts: ReadonlySet<string>, now: number): readonly Provider[] {
    const { leases } = this.#stores.state;
    const found: Provider[] = [];
    for (let slot = 0; slot < leases.slots; slot += 1) {
      const holder = leases.holderOf(slot);
      if (!(holder instanceof Registration) || holder.heardSince < time || holder.lastSilence !== null)
        continue;
      if (holder.firstDeadline > now && hosts.has(holder.instance.declared.host))
        found.push(this.#provider(holder, "lease"));
    }
    return found;
  }

  /** Whether the token of the newcomer may remove the instance at its address. */
  mayReplace(newcomer: Instance, instance: Instance): boolean {
    const { catalog, senders } = this.#stores.state;
    const arrived = catalog.find(newcomer)!;
    return mayReplace(catalog.find(instance)!, arrived.owner, senders.get(arrived));
  }

  /** When any lease of keys was last renewed; -1 if there is none. This looks at every lease. */
  get keysHeardAt(): number {
    const { leases } = this.#stores.state;
    let last = -1;
    for (let slot = 0; slot < leases.slots; slot += 1) {
      const holder = leases.holderOf(slot);
      if (holder instanceof KeyLease) last = Math.max(last, holder.dueAt - holder.lease.ttlMs);
    }
    return last;
  }

  #provider(
    registration: Registration,
    channel: Channel,
    wait = providerWait(this.#stores.state, registration, channel),
  ): Provider {
    const { instance, firstDeadline } = registration;
    const hearing = hearingOf(registration, channel);
    const isRenewed = wait?.kind === "lease" || wait?.kind === "heartbeat";
    // Spreading objects, here and in `hearing.ts`, would make the evaluation of a large hold a quarter slower.
    const { host, service, speaksFor, hasRenewed, isConnection } = peerFactsOf(registration);
    return {
      instance,
      dueAt: firstDeadline,
      heardAt: isRenewed ? wait.heardAt : hearing.heardAt,
      heardSince: hearing.heardSince,
      silence: wait && silenceBefore(wait, registration),
      lastSilence: lastSilenceOf(this.#stores.state, instance, hearing),
      host,
      service,
      speaksFor,
      hasRenewed,
      isConnection,
    };
  }

  /** The held instances by their cause and their namespace. Mass-expiry protection is a matter of each service. */
  holdsInEffect(now: number): readonly HoldInEffect[] {
    const { state } = this.#stores;
    if (!isInForce("leaderDecides", state.counters)) return holdsInEffect(this.#stores, now);
    const found = new Map<string, HoldInEffect>();
    for (const { instance } of state.held) {
      const { cause, member, heardAt, until } = instance.held!;
      if (cause === "protection" || isNode(instance)) continue;
      const { namespace } = instance;
      const name = `${holdCauses.indexOf(cause)} ${member} ${namespace}`;
      const known = found.get(name) ?? { since: 0, instances: 0, until: 0 };
      const [since, last] = [Math.max(known.since, heardAt), Math.max(known.until, until)];
      found.set(name, {
        cause,
        member,
        namespace,
        since,
        instances: known.instances + 1,
        until: last,
        latestEnd: last,
      });
    }
    return [...found.keys()].sort().map((name) => found.get(name)!);
  }
}

/** Each number below `count` once. Steps of the golden ratio spread every prefix evenly, whatever pattern the fleet has. */
export function* scattered(count: number): Generator<number> {
  const gcd = (a: number, b: number): number => (b === 0 ? a : gcd(b, a % b));
  let step = Math.ceil(count * 0.618_034);
  while (gcd(count, step) > 1) step += 1;
  for (let i = 0; i < count; i += 1) yield (i * step) % count;
}
