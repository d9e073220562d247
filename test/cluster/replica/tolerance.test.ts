/**
 * "Tolerates N" means: if any N voters die now, and every connection must be opened again, writes go on. Members with
 * production's settings get faults that their open connections hide. Then as many die as the cluster says it can lose.
 */

import { expect, test } from "vitest";
import { canStop, failuresTolerated, type Weakness } from "../../../src/api/diagnosis/tolerance.ts";
import { register } from "../../support/values/commands.ts";
import { productionWorld } from "../../simulation/production-world.ts";
import { Random } from "../../simulation/random.ts";
import type { Simulation } from "../../simulation/simulation.ts";
import type { SimMember } from "../../simulation/world/member.ts";

/** Within this time a fault has to show. */
const noticedMs = 30_000;

class Cluster {
  readonly world: Simulation;
  readonly random: Random;
  #writes = 0;

  constructor(seed: number, members: number) {
    this.random = new Random(seed);
    this.world = productionWorld(seed, members);
    this.pass(this.random.between(5_000, 20_000));
  }

  get running(): readonly SimMember[] {
    return this.world.members().filter(({ replica }) => replica !== null);
  }

  get leader(): SimMember {
    return this.running.find(({ replica }) => replica!.isLeader)!;
  }

  pass(ms: number): void {
    this.world.time.runFor(ms);
    if (this.world.violation !== null) throw new Error(JSON.stringify(this.world.violation));
  }

  /** As `GET /v1/cluster` at that member has them. */
  weaknessesAt({ process, replica }: SimMember): readonly Weakness[] {
    let found: readonly Weakness[] | null = null;
    process!.run(() => replica!.admin.clusterStatus((_views, _isFromLeader, all) => (found = all)));
    this.world.time.runUntil(() => found !== null, 1_000, "the status of the cluster");
    return found!;
  }

  toleratedAt(member: SimMember): number {
    return failuresTolerated(this.world.membership(), this.weaknessesAt(member));
  }

  /** Whether some member acknowledges a write within 20 s. */
  takesWrites(): boolean {
    let isAcknowledged = false;
    for (let round = 0; round < 20 && !isAcknowledged; round += 1) {
      for (const { process, replica } of this.running) {
        const [command, options] = [
          register(`w${this.#writes++}`),
          { timeoutMs: 900, idempotencyKey: null, by: null },
        ];
        process!.run(() =>
          replica!.writes.submit(command, options, ({ kind }) => (isAcknowledged ||= kind === "result")),
        );
      }
      this.pass(1_000);
    }
    return isAcknowledged;
  }

  /** Faults between random pairs, and sometimes a follower that gets heartbeats and no entries. */
  hideFaults(): void {
    const { links } = this.world.network;
    for (let left = this.random.integer(0, this.running.length - 1); left > 0; left -= 1) {
      const [from, to] = this.random.shuffled(this.running);
      links.hideFault(from!.id, to!.id);
    }
    if (this.random.chance(0.3)) {
      const stuck = this.random.pick(this.running.filter((member) => member !== this.leader));
      this.world.network.holdUp(({ type, to }) => type === "append" && to === stuck.id);
    }
    if (!this.takesWrites()) throw new Error("the open connections do not hide the faults");
    this.pass(noticedMs);
  }

  lose(victims: readonly SimMember[]): void {
    for (const victim of victims) this.world.crash(victim, true);
    for (const { id } of this.running) this.world.network.resetConnections(id);
    this.world.network.links.revealFaults();
  }
}

function groupsOf(size: number, count: number): readonly (readonly number[])[] {
  if (size === 0) return [[]];
  return Array.from({ length: count }, (_, last) =>
    groupsOf(size - 1, last).map((one) => [...one, last]),
  ).flat();
}

const runs = (seeds: number) =>
  [3, 5].flatMap((members) => Array.from({ length: seeds }, (_, index) => ({ members, seed: index + 1 })));

/** A seed always plays the same, so each choice of victims gets a cluster of its own. */
function withFaults({ seed, members }: { readonly seed: number; readonly members: number }): Cluster {
  const cluster = new Cluster(seed, members);
  cluster.hideFaults();
  return cluster;
}

test.each(runs(12))(
  "writes go on after any failures that are said to be tolerated: $members members, seed $seed (long)",
  (run) => {
    const first = withFaults(run);
    const numbers = first.running.map((member) => first.toleratedAt(member));
    expect(new Set(numbers).size, "all members give one number").toBe(1);
    const [tolerated = 0] = numbers;
    const [membership, weaknesses] = [first.world.membership(), first.weaknessesAt(first.leader)];
    const stoppable = first.running.flatMap(({ id }, place) =>
      canStop(id, membership, weaknesses) ? [[place]] : [],
    );
    for (const places of [
      ...(tolerated > 0 ? groupsOf(tolerated, run.members) : []),
      ...(tolerated > 1 ? [] : stoppable),
    ]) {
      const cluster = withFaults(run);
      const victims = places.map((place) => cluster.running[place]!);
      cluster.lose(victims);
      expect(cluster.takesWrites(), `writes stop without ${victims.map(({ id }) => id).join(" and ")}`).toBe(
        true,
      );
    }
  },
);

test.each(runs(2))(
  "a healthy cluster reports its full number, also after restarts: $members members, seed $seed",
  ({ seed, members }) => {
    const cluster = new Cluster(seed, members);
    const mustBeFull = (): void => {
      for (const member of cluster.running)
        expect(cluster.toleratedAt(member), "the number of a healthy cluster").toBe((members - 1) / 2);
    };
    for (const member of cluster.random.shuffled(cluster.running)) {
      for (let round = 0; round < 4; round += 1) {
        expect(cluster.takesWrites()).toBe(true);
        mustBeFull();
      }
      cluster.world.crash(member, false);
      cluster.pass(cluster.random.between(3_000, 8_000));
      cluster.world.start(member);
      cluster.pass(500);
      mustBeFull();
    }
  },
);

test("a member that is asked to confirm its connections finds a fault of this moment, and no other", () => {
  const cluster = new Cluster(1, 3);
  const [n1, n2] = cluster.running as [SimMember, SimMember];
  const confirmed = async (): Promise<readonly Weakness[]> => {
    const found = n1.replica!.confirmWeaknesses();
    cluster.pass(1_500);
    return found;
  };
  const before = confirmed();
  cluster.world.network.links.hideFault(n1.id, n2.id);
  return expect(Promise.all([before, confirmed()])).resolves.toMatchObject([
    [],
    [{ peer: n2.id, cause: "connection" }],
  ]);
});

test("a follower that has died is called down before any of its connections is blamed", () => {
  const cluster = new Cluster(1, 3);
  const { leader } = cluster;
  const dead = cluster.running.find((member) => member !== leader)!;
  cluster.world.crash(dead, false);
  cluster.pass(700);
  const known = cluster.weaknessesAt(leader).filter(({ cause }) => cause !== "unknown");
  expect(known).toMatchObject([{ member: dead.id, cause: "down" }]);
});

test("a disk that hangs in an idle cluster lowers the number until it works again", () => {
  const cluster = new Cluster(1, 3);
  const follower = cluster.running.find((member) => member !== cluster.leader)!;
  follower.diskQueue.isHung = true;
  cluster.pass(noticedMs);
  expect(cluster.weaknessesAt(cluster.leader)).toMatchObject([{ member: follower.id, cause: "disk" }]);
  follower.diskQueue.heal();
  cluster.pass(2_000);
  expect(cluster.toleratedAt(cluster.leader)).toBe(1);
});

test.each([
  ["hangs", { isHung: true }, [{ peer: null, cause: "disk" }]],
  ["fails", { failsNext: true }, [{ peer: null, cause: "disk" }]],
  ["is full, which loses nothing,", { isFull: true }, []],
])("an idle member whose disk %s is judged by a write of this moment", async (_, fault, expected) => {
  const cluster = new Cluster(1, 3);
  const follower = cluster.running.find((member) => member !== cluster.leader)!;
  Object.assign(follower.diskQueue, fault);
  const found = follower.replica!.confirmWeaknesses();
  cluster.pass(2_500);
  expect(await found).toMatchObject(expected);
});
