/**
 * Which instance gets the next request: first who may get it at all (weight, health, version, zone), then the policy
 * chooses.
 *
 * An instance that fails is ejected for a while. The registry can only know after its lease, and this client
 * knows now.
 */

import { partsOf, type TrafficSplit } from "../../base/lib/traffic-split.ts";
import type { Clock } from "../lib/clock.ts";
import {
  byHash,
  drawOf,
  Group,
  leastLoaded,
  roundRobin,
  type PickRequest,
  type Policy,
  type PolicyFunction,
} from "./policies.ts";
import { Target, urlOf, type RequestOutcome } from "./target.ts";
import type { Instance } from "../types.ts";

export interface BalancerOptions {
  readonly policy: Policy | PolicyFunction;
  /** Prefer the instances of this zone, while it has enough of them. */
  readonly preferZone?: string | undefined;
  /** An instance that has just been listed gets its full share after this time. */
  readonly slowStartMs: number;
}

const policies: readonly unknown[] = [
  "leastLoaded",
  "roundRobin",
  "random",
  "hash",
  "leastPending",
  "weighted",
] satisfies Policy[];

/**
 * At most this share of the targets is ejected. If more fail, the cause is the caller or the network, and the others
 * could not carry the load.
 */
const ejectedShareMax = 0.5;
/** A zone with two thirds of the average weight still takes all requests of its callers. */
const zoneCapacity = 1.5;
/** How often the weights of targets that warm up are computed again. */
const warmUpStepMs = 500;

/** The targets of a part of the traffic split that may be picked now. Without a split there is one part. */
interface Usable {
  /** Its share of the requests, compared with the other parts. */
  readonly percent: number;
  readonly near: Group<Target>;
  readonly far: Group<Target>;
  /** The share of its requests that stays in the zone, 0 to 1. */
  readonly nearShare: number;
}

/**
 * A suspect instance is used only if no other one has the same address. Most likely its process was restarted
 * there.
 */
function isNewer(a: Instance, b: Instance): boolean {
  if ((a.suspect === true) !== (b.suspect === true)) return b.suspect === true;
  return a.incarnation > b.incarnation;
}

export class Balancer {
  readonly #options: BalancerOptions;
  readonly #clock: Clock;
  readonly #random: () => number;
  #targets = new Map<string, Target>();
  #isFirstList = true;
  #split: TrafficSplit = [];
  /** Computed when something changes, so that a pick costs the same for any number of targets. */
  #usable: readonly Usable[] | undefined;
  #usableUntil = Number.NEGATIVE_INFINITY;

  constructor(options: BalancerOptions, clock: Clock, random: () => number) {
    if (typeof options.policy !== "function" && !policies.includes(options.policy)) {
      throw new TypeError(
        `there is no policy "${options.policy}": give a function, or ${policies.join(", ")}`,
      );
    }
    this.#options = options;
    this.#clock = clock;
    this.#random = random;
  }

  get targets(): readonly Target[] {
    return [...this.#targets.values()];
  }

  /** Targets that failed lately and get no requests for a while. */
  get ejected(): readonly Target[] {
    const now = this.#clock.now();
    return this.targets.filter((target) => target.isEjected(now));
  }

  /** Replaces the list. Targets that stay keep their statistics. */
  update(instances: readonly Instance[], split: TrafficSplit = []): void {
    this.#split = split;
    const byUrl = Map.groupBy(instances, urlOf);
    const targets = new Map<string, Target>();
    for (const [url, sameAddress] of byUrl) {
      const newest = sameAddress.reduce((a, b) => (isNewer(b, a) ? b : a));
      targets.set(url, this.#known(url, sameAddress, newest) ?? this.#listed(url, newest));
    }
    this.#targets = targets;
    this.#isFirstList = false;
    this.#usable = undefined;
  }

  /** @param loads By id, 0 to 1. */
  updateLoads(loads: ReadonlyMap<string, number>): void {
    for (const target of this.#targets.values()) target.load = loads.get(target.instance.id) ?? 0;
  }

  /** @param avoid Targets that were tried already. Returns undefined when no target may get a request. */
  pick(request: PickRequest = {}, avoid: ReadonlySet<Target> = new Set()): Target | undefined {
    const now = this.#clock.now();
    if (this.#usable === undefined || now >= this.#usableUntil) this.#count(now);
    const usable = avoid.size === 0 ? this.#usable : this.#among(this.#healthy(now, avoid));
    const part = this.#draw(usable ?? [], request);
    if (part === undefined) return undefined;
    return this.#choose(this.#random() < part.nearShare ? part.near : part.far, request, now);
  }

  /** Whether a target that is not among these is in good health. */
  hasOther(tried: ReadonlySet<Target>): boolean {
    const now = this.#clock.now();
    for (const target of this.#targets.values())
      if (!tried.has(target) && target.instance.weight > 0 && !target.isEjected(now)) return true;
    return false;
  }

  /** Returns for how long this ejects the target, milliseconds; 0 if it does not. */
  finished(target: Target, outcome: RequestOutcome, tookMs: number, status: number | null = null): number {
    const now = this.#clock.now();
    const wasEjected = target.isEjected(now);
    const isBad = target.finished(outcome, status, tookMs, now);
    if (wasEjected && !target.isEjected(now)) this.#usable = undefined;
    if (!isBad || this.ejected.length >= this.#targets.size * ejectedShareMax) return 0;
    this.#usable = undefined;
    return target.eject(now);
  }

  /** The same process, or other workers of it, at the same address. */
  #known(url: string, instances: readonly Instance[], newest: Instance): Target | undefined {
    const known = this.#targets.get(url);
    if (!instances.some(({ incarnation }) => incarnation === known?.instance.incarnation)) return undefined;
    if (known !== undefined) known.instance = newest;
    return known;
  }

  #listed(url: string, instance: Instance): Target {
    // The first list does not show which instances have just started.
    const target = new Target(
      url,
      instance,
      this.#isFirstList ? Number.NEGATIVE_INFINITY : this.#clock.now(),
    );
    // Clients that start together do not all begin with the same instance.
    target.credit = this.#random() * instance.weight;
    return target;
  }

  #count(now: number): void {
    const { slowStartMs } = this.#options;
    let changesAt = Number.POSITIVE_INFINITY;
    for (const target of this.#targets.values()) {
      target.weight = target.weightAt(now, slowStartMs);
      if (!target.isWarm(now, slowStartMs)) changesAt = Math.min(changesAt, now + warmUpStepMs);
      if (target.isEjected(now)) changesAt = Math.min(changesAt, target.ejectedUntil);
    }
    this.#usable = this.#among(this.#healthy(now, new Set()));
    this.#usableUntil = changesAt;
  }

  /** An instance with weight 0 never gets a request. Among the others, a doubtful one is better than none. */
  #healthy(now: number, avoid: ReadonlySet<Target>): readonly Target[] {
    const weighted = this.targets.filter((target) => target.instance.weight > 0 && !avoid.has(target));
    const working = weighted.filter((target) => !target.isEjected(now));
    const sure = working.filter(({ instance }) => instance.suspect !== true);
    // When most are suspect, a network or a proxy has broken their connections, and the few others could not
    // carry the load.
    if (sure.length >= weighted.length * ejectedShareMax && sure.length > 0) return sure;
    return working.length > 0 ? working : weighted;
  }

  #among(targets: readonly Target[]): readonly Usable[] {
    return partsOf(this.#split, targets, ({ instance }) => instance.version).map(
      ({ percent, instances }) => ({
        percent,
        ...this.#byZone(instances),
      }),
    );
  }

  /**
   * Splits them by zone. A zone that has fewer instances than the others sends some of its requests there, so
   * that the last one of a zone is not overloaded.
   */
  #byZone(targets: readonly Target[]): Omit<Usable, "percent"> {
    const zone = this.#options.preferZone;
    const all = new Group(targets);
    const near = new Group(
      zone === undefined ? [] : targets.filter(({ instance }) => instance.zone === zone),
    );
    if (near.weight === 0 || near.weight === all.weight) return { near: all, far: all, nearShare: 1 };
    const zones = new Set(targets.map(({ instance }) => instance.zone)).size;
    const far = new Group(targets.filter(({ instance }) => instance.zone !== zone));
    return { near, far, nearShare: Math.min(1, (zoneCapacity * near.weight * zones) / all.weight) };
  }

  /** One of the parts, by their shares. Requests with the same key go to the same version. */
  #draw(parts: readonly Usable[], { key }: PickRequest): Usable | undefined {
    if (parts.length < 2) return parts[0];
    const drawn = this.#options.policy === "hash" && key !== undefined ? drawOf(key) : this.#random();
    let left = drawn * parts.reduce((sum, { percent }) => sum + percent, 0);
    return parts.find(({ percent }) => (left -= percent) < 0) ?? parts.at(-1);
  }

  #choose(group: Group<Target>, request: PickRequest, now: number): Target | undefined {
    const { policy } = this.#options;
    if (typeof policy === "function") {
      const url = policy(group.candidates, request)?.url;
      return url === undefined ? undefined : this.#targets.get(url);
    }
    switch (policy) {
      case "leastLoaded":
      case "leastPending":
        return leastLoaded(group, this.#random, now);
      case "roundRobin":
        return roundRobin(group);
      case "hash":
        if (request.key !== undefined) return byHash(group, request.key);
        return group.candidates[group.draw(this.#random)];
      case "random":
      case "weighted":
        return group.candidates[group.draw(this.#random)];
    }
  }
}
