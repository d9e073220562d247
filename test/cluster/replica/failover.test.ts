/**
 * A write at a member that stays up, and finds a majority before the write's deadline, gets its result and takes effect
 * exactly once. No write here has an idempotency key. The simulator's checkers compare each result with the log.
 */

import { describe, expect, test } from "vitest";
import type { WriteResponse } from "../../../src/cluster/replica/writes/write-queue.ts";
import type { Command } from "../../../src/state/machine/commands.ts";
import { productionWorld } from "../../simulation/production-world.ts";
import { Random } from "../../simulation/random.ts";
import type { Simulation } from "../../simulation/simulation.ts";
import type { SimMember } from "../../simulation/world/member.ts";
import { isMissing, put, transaction } from "../../state/keyspace/keys.ts";
import { deregister, register } from "../../support/values/commands.ts";
import { seedsFor } from "../../support/property.ts";

/** Enough for two elections with a split vote each. */
const timeoutMs = 10_000;

class Cluster {
  readonly world: Simulation;
  readonly random: Random;
  readonly #writes: { readonly member: SimMember; response: WriteResponse | null }[] = [];

  constructor(seed: number, members: number) {
    this.random = new Random(seed);
    this.world = productionWorld(seed, members);
    this.world.time.runFor(5_000);
    this.writeFor(this.random.between(50, 150));
  }

  get up(): readonly SimMember[] {
    return this.world.members().filter(({ process }) => process?.isPaused === false);
  }

  /** Goes on writing until there is one. */
  leader(): SimMember {
    for (let waitedMs = 0; waitedMs < timeoutMs; waitedMs += 2) {
      const leader = this.up.find(({ replica }) => replica!.isLeader);
      if (leader !== undefined) return leader;
      this.writeFor(2);
    }
    throw new Error("no leader was elected");
  }

  /** Ends with writes at every stage of their path. */
  writeFor(ms: number): void {
    for (let leftMs = ms; leftMs > 0;) {
      this.#write(this.random.pick(this.up));
      const pauseMs = Math.min(leftMs, this.random.between(0, leftMs < 40 ? 2 : 30));
      this.world.time.runFor(pauseMs);
      leftMs -= pauseMs;
    }
  }

  /** Why writes at the members that are still up have no result. */
  failures(): readonly string[] {
    this.world.time.runFor(timeoutMs + 1_000);
    if (this.world.violation !== null) throw new Error(this.world.violation.message);
    return this.#writes
      .filter(({ member }) => this.up.includes(member))
      .flatMap(({ response }) => (response?.kind === "result" ? [] : (response?.error.message ?? "none")));
  }

  #write(member: SimMember): void {
    const write = { member, response: null as WriteResponse | null };
    const by = `w${this.#writes.push(write)}`;
    const id = `i${this.random.integer(10, 30)}`;
    const command = this.random.pick<Command>([
      register(id, { ttlMs: 600_000 }),
      deregister(id),
      transaction([put("etcd/counter", "")]),
      transaction([put(`etcd/${id}`, by)], [isMissing(`etcd/${id}`)]),
    ]);
    const { outcomes } = this.world.checkers;
    outcomes.begun(by, false);
    member.process!.run(() =>
      member.replica!.writes.submit(command, { timeoutMs, idempotencyKey: null, by }, (response) => {
        write.response = response;
        if (response.kind === "result") this.world.time.plan(0, () => outcomes.answered(by, response.result));
      }),
    );
  }
}

const deaths: Record<string, (cluster: Cluster, member: SimMember) => void> = {
  "is killed": ({ world }, member) => world.crash(member, true),
  "falls silent": (_cluster, { process }) => process!.pause(),
};

function holds(name: string, members: number, fault: (cluster: Cluster) => void): void {
  const seeds = [1, 2, 3].flatMap((round) => seedsFor(`${name} ${members} ${round}`));
  test.for(seeds)(`no write fails when ${name} (${members} members, seed %i) (long)`, (seed) => {
    const cluster = new Cluster(seed, members);
    fault(cluster);
    cluster.writeFor(2_500);
    expect(cluster.failures()).toEqual([]);
  });
}

describe("the leader changes", () => {
  for (const [dies, die] of Object.entries(deaths)) {
    holds(`the leader ${dies}`, 3, (cluster) => die(cluster, cluster.leader()));

    holds(`the leader ${dies} together with a follower`, 5, (cluster) => {
      die(cluster, cluster.leader());
      die(cluster, cluster.random.pick(cluster.up));
    });

    holds(`the next leader ${dies} too`, 5, (cluster) => {
      die(cluster, cluster.leader());
      const next = cluster.leader();
      cluster.writeFor(cluster.random.between(0, 50));
      die(cluster, next);
    });
  }

  holds("the leader is paused, and wakes up deposed", 3, (cluster) => {
    const { process } = cluster.leader();
    process!.pause();
    cluster.leader();
    cluster.writeFor(cluster.random.between(0, 100));
    process!.resume();
  });

  holds("the leader is cut off, and takes writes meanwhile", 3, (cluster) => {
    const { links } = cluster.world.network;
    const leader = cluster.leader();
    const others = cluster.up.filter((member) => member !== leader).map(({ id }) => id);
    links.split([leader.id], others, cluster.random.pick(["both", "in", "out"] as const));
    cluster.writeFor(3_000);
    links.heal();
  });
});

describe("connections break", () => {
  holds("the leader stays", 3, (cluster) => {
    const { replica } = cluster.leader();
    const term = replica!.term();
    cluster.world.network.extraBreaks = 0.2;
    cluster.writeFor(1_000);
    if (replica!.term() !== term) throw new Error("the leader has not stayed");
  });

  holds("the leader is killed meanwhile", 3, (cluster) => {
    cluster.world.network.extraBreaks = 0.2;
    cluster.writeFor(300);
    cluster.world.crash(cluster.leader(), true);
  });
});
