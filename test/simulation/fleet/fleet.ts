/**
 * A fleet of providers on simulated members with production's settings. Two properties are checked as time passes: the
 * living stay listed, and the dead leave within their bound. The seed decides the kinds of clients and all timing.
 */

import { defaultReplicaSettings } from "../../../src/cluster/replica/settings.ts";
import { optionsFor } from "../options.ts";
import { Random } from "../random.ts";
import { Simulation } from "../simulation.ts";
import type { SimMember } from "../world/member.ts";
import { kinds, Provider, type Kind, type Place } from "./provider.ts";

const lookEveryMs = 50;

export class Fleet {
  readonly world: Simulation;
  readonly random: Random;
  readonly providers: Provider[] = [];
  /** How much later than without holds a dead provider may leave. */
  lateMsMax = 500;
  #deployed = 0;

  /** `hosts`: one for each provider. Services have three instances, so their own protection plays no part. */
  constructor(seed: number, hosts: readonly string[], given?: readonly Kind[]) {
    this.random = new Random(seed);
    const drawn = optionsFor(seed, { members: this.random.pick([3, 3, 5]), noFaults: true });
    this.world = new Simulation({
      ...drawn,
      settings: defaultReplicaSettings,
      wal: {
        segmentBytesMax: 20_000,
        groupBytesMax: 2 ** 24,
        watermarkLagMs: 1_000,
        watermarkLagEntries: 1_024,
      },
      network: { ...drawn.network, latencyMs: 1, jitterMs: 1, lossChance: 0, stragglerChance: 0 },
      disk: { writeMs: 0.2, syncMs: 2 },
      clockDrift: 0,
      upgradedWithinStarts: 1,
    });
    this.world.startMembers();
    this.pass(5_000);
    const used = given ?? this.random.shuffled(Object.values(kinds)).slice(this.random.below(5));
    for (const [i, host] of hosts.entries()) {
      const group = Math.floor(i / 3);
      const place = {
        kind: used[group % used.length]!,
        namespace: "default",
        service: `s${group}`,
        host,
        port: 1_000 + i,
      };
      this.providers.push(new Provider(this.world, this.random.fork(), place));
    }
    for (const provider of this.providers) provider.start();
    this.world.time.runFor(500);
    this.pass(this.random.between(30_000, 40_000));
  }

  /** Starts the providers of one service, each on a machine of its own unless `place` names one. */
  deploy(count: number, place: Pick<Place, "kind" | "namespace" | "service"> & Partial<Place>): Provider[] {
    const started = Array.from({ length: count }, () => {
      const host = `10.1.${this.#deployed >> 8}.${this.#deployed++ & 255}`;
      return new Provider(this.world, this.random.fork(), { host, port: 80, ...place });
    });
    for (const provider of started) provider.start();
    this.world.time.runFor(200);
    this.providers.push(...started);
    return started;
  }

  /** `withinMs`: how long after now each may still be listed. */
  kill(providers: readonly Provider[], withinMs: (kind: Kind) => number, { closes = true } = {}): void {
    for (const provider of providers) {
      provider.die({ closes });
      provider.leavesByMs = this.world.time.nowMs + withinMs(provider.kind);
    }
  }

  get leader(): SimMember {
    return this.world.members().find(({ replica }) => replica?.isLeader)!;
  }

  get follower(): SimMember {
    return this.world.members().find((member) => member !== this.leader)!;
  }

  /** Throws when a property is violated. */
  pass(ms: number): void {
    for (let left = ms; left > 0; left -= lookEveryMs) {
      this.world.time.runFor(Math.min(left, lookEveryMs));
      this.#look();
    }
  }

  passUntilTheDeadHaveLeft(): void {
    while (this.providers.some((one) => one.dueMs !== null && this.isListed(one))) this.pass(1_000);
  }

  isListed(provider: Provider): boolean {
    return provider.isListed(this.world.checkers.state.registry);
  }

  #look(): void {
    const { violation, time } = this.world;
    if (violation !== null) throw new Error(`${violation.checker}: ${violation.message}`);
    for (const provider of this.providers) {
      const { key, kind, dueMs, leavesByMs } = provider;
      const isListed = this.isListed(provider);
      if (dueMs === null ? isListed : !isListed || time.nowMs <= (leavesByMs ?? dueMs + this.lateMsMax))
        continue;
      const what = isListed ? "a dead provider is still listed" : "a living provider was lost";
      throw new Error(
        `${what} at ${Math.round(time.nowMs)} ms: ${key.namespace}/${key.service}/${key.id} ${JSON.stringify(kind)}`,
      );
    }
  }
}
