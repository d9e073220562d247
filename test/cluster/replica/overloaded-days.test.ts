// Providers while members are overloaded. For more seeds: SEED=$RANDOM FUZZ=20 npm run unit -- replica/overloaded-days

import { Fleet } from "../../simulation/fleet/fleet.ts";
import { property } from "../../simulation/fleet/property.ts";
import { kinds, type Provider } from "../../simulation/fleet/provider.ts";
import type { SimMember } from "../../simulation/world/member.ts";

const machines = Array.from({ length: 30 }, (_, i) => `10.0.0.${i + 1}`);

/** The time to return after a long overload, and the five seconds in which a member still counts as short of CPU. */
const afterwardsMs = 30_000 + 10_000;

/**
 * Each turn of the member takes `turnMs`, and the clients that come to it wait. With short turns they wait in the accept
 * queue. With long ones they may also wait on open connections, which only the lag shows. Returns how to end it.
 */
function overload({ random }: Fleet, member: SimMember, turnMs: number): () => void {
  let hasBacklog = turnMs < 600 || random.chance(0.5);
  member.replica!.setServingReport(() => ({ isReady: true, uptimeMs: 0, subscriptions: 0, hasBacklog }));
  member.process!.slowDown(turnMs);
  return () => {
    hasBacklog = false;
    member.process!.slowDown(0);
  };
}

/** The provider keeps trying, and is first heard after `ms`. */
function keepWaiting({ world }: Fleet, provider: Provider, ms: number): void {
  provider.isCutOff = true;
  world.time.plan(ms, () => (provider.isCutOff = false));
}

property("no provider that keeps trying expires while members are overloaded after a restart", (seed) => {
  const fleet = new Fleet(seed, machines, [kinds.etcd, kinds.zookeeper, kinds.nacos]);
  const { world, random, follower: restarted } = fleet;
  const lastsMs = random.between(40_000, 120_000);
  // Too few for a hold of the namespace.
  const [dead, ...moving] = fleet.providers.filter(({ member }) => member === restarted).slice(0, 6);
  dead?.die({ closes: false });
  for (const provider of moving) keepWaiting(fleet, provider, random.between(lastsMs / 2, lastsMs));
  fleet.lateMsMax = 5_000 + lastsMs + afterwardsMs + 30_000;
  world.crash(restarted, true);
  fleet.pass(3_000);
  restarted.start();
  fleet.pass(2_000);

  const slow = random.shuffled(world.members()).slice(0, random.pick([1, 1, 2]));
  const ends = slow.map((member) => overload(fleet, member, random.pick([5, 20, 150, 600, 900, 1_400])));
  fleet.pass(lastsMs);
  for (const end of ends) end();
  fleet.passUntilTheDeadHaveLeft();
  fleet.pass(afterwardsMs);

  fleet.lateMsMax = 500;
  random.pick(fleet.providers.filter(({ dueMs }) => dueMs === null)).die({ closes: false });
  fleet.passUntilTheDeadHaveLeft();
});

property(
  "a provider of another member keeps its place too, if the restart's overload makes it give up",
  (seed) => {
    const fleet = new Fleet(seed, machines, [kinds.etcd]);
    const { world, random, follower: restarted } = fleet;
    const other = world.members().find((member) => member !== restarted && member !== fleet.leader)!;
    world.crash(restarted, true);
    fleet.pass(3_000);
    restarted.start();
    // Short of CPU, and yet quick enough not to count as failed.
    other.process!.slowDown(120);
    fleet.pass(15_000);
    keepWaiting(fleet, random.pick(fleet.providers.filter(({ member }) => member === other)), 25_000);
    fleet.pass(30_000);
    other.process!.slowDown(0);
    fleet.pass(afterwardsMs);
  },
);

property("the dead leave on time while all members are short of CPU, also after a short stall", (seed) => {
  const fleet = new Fleet(seed, machines, [kinds.etcd, kinds.zookeeper, kinds.nacos]);
  for (const { process } of fleet.world.members()) process!.slowDown(120);
  fleet.pass(20_000);
  if (!fleet.leader.replica!.condition.includes("short_of_cpu")) throw new Error("the leader has enough CPU");
  // The last renewal and the expiry take up to 3 s in such turns. The stall is given back, with the commits that it delays.
  fleet.lateMsMax = 3_000 + 3_500;
  fleet.random.pick(fleet.providers).die({ closes: false });
  fleet.pass(2_000);
  for (const { diskQueue } of fleet.world.members()) diskQueue.isHung = true;
  fleet.pass(1_800);
  for (const { diskQueue } of fleet.world.members()) diskQueue.heal();
  fleet.passUntilTheDeadHaveLeft();
});

property("the dead leave on time at a busy member, once another has been down for a minute", (seed) => {
  const fleet = new Fleet(seed, machines, [kinds.etcd]);
  const { world, follower: down } = fleet;
  const busy = fleet.providers.find(({ member }) => member !== down && member !== fleet.leader)!.member;
  world.crash(down, true);
  busy.process!.slowDown(120);
  fleet.pass(70_000);
  if (!busy.replica!.condition.includes("short_of_cpu")) throw new Error("the member has enough CPU");
  fleet.lateMsMax = 3_000;
  fleet.providers.find(({ member }) => member === busy)!.die({ closes: false });
  fleet.passUntilTheDeadHaveLeft();
});

property("the dead leave after five minutes if their member stays overloaded", (seed) => {
  const fleet = new Fleet(seed, machines.slice(0, 12), [kinds.etcd]);
  const dead = fleet.providers.find(({ member }) => member !== fleet.leader)!;
  overload(fleet, dead.member, 5);
  fleet.lateMsMax = 300_500;
  dead.die({ closes: false });
  fleet.passUntilTheDeadHaveLeft();
});
