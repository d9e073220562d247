/**
 * Two registries that fail in every way we know of, providers that move between them, and a link made of the real
 * listings and reconcilers. A seed decides everything. It throws at the first broken rule. `key-simulation.ts` does the
 * same for persistent keys.
 */

import { instanceRules, type InstanceEntry, type LinkedInstance } from "../../src/links/instances.ts";
import { Listing } from "../../src/links/listing.ts";
import { Reconciler } from "../../src/links/reconciler.ts";
import { digestOf, type Durability } from "../../src/links/side.ts";
import { seededRandom } from "../support/random.ts";

const tickMs = 1_000;
/** After a restart, all providers have registered again within this time. It is less than the hold. */
const comebackMs = 120_000;
const faultyMs = 1_800_000;
const calmMs = 900_000;

interface Provider {
  value: LinkedInstance;
  /** Where it runs; null while it is stopped. */
  at: Registry | null;
  /** It never stops or moves, so its copy must never go. */
  readonly isSteady: boolean;
}

class Registry {
  readonly name: string;
  /** It sends changes. Otherwise it is polled. */
  readonly pushes: boolean;
  readonly durability: Durability;
  readonly entries = new Map<string, InstanceEntry>();
  /** It has neither lost nor hidden its data so far. */
  isIntact = true;
  downUntil = 0;
  /** It lists nothing, as Consul does for a token without rights. */
  blindUntil = 0;
  /** The connection of the link, with what is on its way. Null while there is none. */
  stream: ((listing: Listing<LinkedInstance>, now: number) => void)[] | null = null;
  #version = 0;

  constructor(name: string, pushes: boolean, durability: Durability) {
    this.name = name;
    this.durability = durability;
    this.pushes = pushes;
  }

  set(id: string, value: LinkedInstance, owner: InstanceEntry["owner"], digest = ""): void {
    const entry = { id, value, owner, digest, version: String((this.#version += 1)) };
    this.entries.set(id, entry);
    if (this.pushes) this.stream?.push((listing, now) => listing.changed([entry], [], now));
  }

  delete(id: string): void {
    if (this.entries.delete(id) && this.pushes)
      this.stream?.push((listing, now) => listing.changed([], [id], now));
  }

  sendList(now: number): void {
    const entries = now < this.blindUntil ? [] : [...this.entries.values()];
    this.stream?.push((listing, at) => listing.listed(entries, at));
  }
}

export interface Outcome {
  readonly writes: number;
  /** The most copies that were kept at once. */
  readonly keptMax: number;
}

/** `doubtsAll`: the link takes every registry for volatile. */
export function simulate(seed: number, { keepMs = 300_000, doubtsAll = false } = {}): Outcome {
  const random = seededRandom(seed);
  const happens = (chance: number): boolean => random() < chance;
  const pick = <Item>(items: readonly Item[]): Item => items[Math.floor(random() * items.length)]!;
  let now = 0;
  const fail = (rule: string): never => {
    throw new Error(`seed ${seed}, after ${now / 1_000} s: ${rule}`);
  };

  const durabilities = ["volatile", "durable"] as const;
  const registries = [
    new Registry("old", happens(0.5), pick(durabilities)),
    new Registry("new", true, pick(durabilities)),
  ] as const;
  const providers: Provider[] = Array.from({ length: 2 + Math.floor(random() * 14) }, (_, i) => ({
    value: {
      service: `s${i % 3}`,
      id: `p${i}`,
      host: "10.0.0.1",
      port: i,
      weight: 1,
      tags: [],
      metadata: {},
      status: "up",
    },
    at: pick(registries),
    isSteady: i % 2 === 0,
  }));
  const register = ({ at, value }: Provider): void => at?.set(value.id, value, "original");
  providers.forEach(register);
  for (const registry of registries)
    registry.set("foreign", { ...providers[0]!.value, id: "foreign", port: 999 }, "another link");

  // Some registries give a copy the id of its original, and some another one.
  const prefix = pick(["", "copy of "]);
  const fit = (value: LinkedInstance) => ({ id: prefix + value.id, value, digest: digestOf(value) });
  const startLink = () => {
    const listings = registries.map(
      ({ durability }) =>
        new Listing<LinkedInstance>(
          { keepMs, isHome: false, durability: doubtsAll ? "volatile" : durability },
          now,
        ),
    );
    for (const registry of registries) registry.stream = null;
    const rules = () => instanceRules({ fit }, ({ owner, value }) => (owner === "original" ? value : null));
    return {
      listings,
      reconcilers: [0, 1].map((to) => new Reconciler(listings[1 - to]!, listings[to]!, rules())),
    };
  };
  let link = startLink();
  let [writes, keptMax, lastWriteAt] = [0, 0, 0];
  const comebacks = new Map<Provider, number>();
  /**
   * A durable registry that has lost its data may look intact if some providers are back before the link is. The copies
   * of the others may then go for a while, as their originals have.
   */
  const unprotectedUntil = new Map<Registry, number>();

  const disturb = (): void => {
    const provider = pick(providers);
    if (happens(0.05) && !comebacks.has(provider)) {
      provider.value = { ...provider.value, metadata: { at: String(now) } };
      register(provider);
    }
    if (happens(0.05) && !provider.isSteady) {
      provider.at?.delete(provider.value.id);
      provider.at = pick([...registries, null]);
      register(provider);
    }
    if (happens(0.002)) link = startLink();
    const registry = pick(registries);
    if (happens(0.004)) registry.downUntil = now + random() * 400_000;
    if (happens(0.002) && !registry.pushes && now >= registry.blindUntil + keepMs)
      [registry.blindUntil, registry.isIntact] = [now + random() * comebackMs, false];
    if (happens(0.002)) {
      registry.entries.clear();
      registry.isIntact = false;
      // Behind a load balancer, a poll may not notice the restart.
      if (registry.pushes || happens(0.5)) registry.downUntil = now + 1;
      else registry.sendList(now);
      for (const one of providers)
        if (one.at === registry && !comebacks.has(one))
          comebacks.set(one, now + tickMs + random() * comebackMs);
    }
  };

  const follow = (registry: Registry, listing: Listing<LinkedInstance>): void => {
    if (now < registry.downUntil) {
      registry.stream = null;
      return listing.failed("down", now);
    }
    if (registry.stream === null) {
      registry.stream = [];
      const isRefilling = registry.entries.size > 0 && comebacks.keys().some(({ at }) => at === registry);
      if (isRefilling && registry.durability === "durable")
        unprotectedUntil.set(registry, now + comebackMs + 30_000);
      registry.sendList(now);
    } else if (!registry.pushes && happens(0.3)) registry.sendList(now);
    if (happens(0.7)) for (const deliver of registry.stream.splice(0)) deliver(listing, now);
  };

  const write = (target: Registry, reconciler: Reconciler<LinkedInstance>, isFaulty: boolean): void => {
    const plan = reconciler.plan(now);
    if (plan === null || now < target.downUntil) return;
    keptMax = Math.max(keptMax, plan.kept.length);
    const from = 1 - registries.indexOf(target);
    const source = registries[from]!;
    const isReliable =
      source.durability === "durable" && source.isIntact && link.listings[from]!.outage === null;
    // With this many steady providers, no list of it can lose over half of its originals.
    const steady = providers.filter(({ at, isSteady }) => at === source && isSteady).length;
    if (isReliable && plan.kept.length > 0 && steady >= providers.filter(({ isSteady }) => !isSteady).length)
      fail(`the copy of ${plan.kept[0]!.value.id} is kept, although ${source.name} has lost nothing`);
    /** A conditional write. One that fails may have been applied. */
    const attempt = (
      id: string,
      present: InstanceEntry | undefined,
      apply: () => void,
      done: (refusal: string | null) => void,
    ): void => {
      if (present !== undefined && present.owner !== "this link")
        fail(`the link wrote over ${id}, which is not its copy`);
      [writes, lastWriteAt] = [writes + 1, now];
      const result = isFaulty ? pick(["done", "done", "done", "refused", "lost", "unknown"]) : "done";
      if (["done", "unknown"].includes(result) && target.entries.get(id)?.version === present?.version)
        apply();
      if (result === "done" || result === "refused") done(result === "done" ? null : result);
    };
    for (const put of plan.puts) {
      const { id, value, digest } = put.copy;
      const provider =
        providers.find((one) => one.value.id === value.id) ?? fail(`${value.id} is a copy, and was copied`);
      if (provider.isSteady && provider.at === target) fail(`${value.id} has returned to ${target.name}`);
      attempt(
        id,
        put.present,
        () => target.set(id, value, "this link", digest),
        (refusal) => reconciler.putDone(put, refusal, now),
      );
    }
    for (const copy of plan.removals) {
      const isProtected = now >= (unprotectedUntil.get(source) ?? 0);
      if (isProtected && providers.some(({ value, isSteady }) => isSteady && value.id === copy.value.id))
        fail(`the copy of ${copy.value.id} was removed from ${target.name} while its provider runs`);
      attempt(
        copy.id,
        copy,
        () => target.delete(copy.id),
        (refusal) => reconciler.removalDone(copy, refusal, now),
      );
    }
  };

  for (; now < faultyMs + calmMs; now += tickMs) {
    if (now < faultyMs) disturb();
    for (const [provider, dueAt] of comebacks) {
      if (now < dueAt) continue;
      comebacks.delete(provider);
      register(provider);
    }
    for (const [i, registry] of registries.entries()) follow(registry, link.listings[i]!);
    for (const [i, registry] of registries.entries()) write(registry, link.reconcilers[i]!, now < faultyMs);
  }

  if (now - lastWriteAt < 60_000) fail("the link still writes while nothing changes");
  for (const registry of registries) {
    const listed = [...registry.entries.values()].filter(({ owner }) => owner !== "another link");
    const [found, expected] = [listed, providers.filter(({ at }) => at !== null)].map((all) =>
      all
        .map(({ value }) => JSON.stringify(value))
        .sort()
        .join("\n"),
    );
    if (found !== expected) fail(`${registry.name} lists\n${found}\ninstead of\n${expected}`);
  }
  return { writes, keptMax };
}
