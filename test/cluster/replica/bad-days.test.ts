// Living and dead providers in the simulator. For more seeds: SEED=$RANDOM FUZZ=20 npm run unit -- replica/bad-days

import { describe } from "vitest";
import { Fleet } from "../../simulation/fleet/fleet.ts";
import { property } from "../../simulation/fleet/property.ts";
import { kinds } from "../../simulation/fleet/provider.ts";
import type { SimMember } from "../../simulation/world/member.ts";

const machines = (count: number): string[] => Array.from({ length: count }, (_, i) => `10.0.0.${i + 1}`);
const oneMachine = (services: number): string[] => Array<string>(services).fill("10.0.1.1");

/** Begins a fault, and returns how to end it. */
type Fault = (fleet: Fleet) => () => void;

const cutClients: Fault = ({ providers }) => {
  for (const provider of providers) provider.isCutOff = true;
  return () => providers.forEach((provider) => (provider.isCutOff = false));
};

function stop({ world }: Fleet, members: readonly SimMember[]): () => void {
  for (const member of members) world.crash(member, true);
  return () => members.forEach((member) => member.start());
}

function freeze({ process }: SimMember): () => void {
  process!.pause();
  return () => process!.resume();
}

function disks(change: Partial<Pick<SimMember["diskQueue"], "slowness" | "isHung">>): Fault {
  return ({ world }) => {
    for (const { diskQueue } of world.members()) Object.assign(diskQueue, change);
    return () => world.members().forEach(({ diskQueue }) => diskQueue.heal());
  };
}

const cutFollower: Fault = ({ world, follower }) => {
  const others = world.members().flatMap(({ id }) => (id === follower.id ? [] : id));
  world.network.links.split([follower.id], others, "both");
  return () => world.network.links.heal();
};

/** New connections queue up at these members. */
function backlog(members: readonly SimMember[]): () => void {
  let hasBacklog = true;
  for (const { replica } of members)
    replica!.setServingReport(() => ({ isReady: true, uptimeMs: 0, subscriptions: 0, hasBacklog }));
  return () => (hasBacklog = false);
}

const faults: readonly (readonly [string, number, Fault])[] = [
  ["all clients are cut off", 100_000, cutClients],
  ["all members are down", 82_000, (fleet) => stop(fleet, fleet.world.members())],
  ["the leader is down", 30_000, (fleet) => stop(fleet, [fleet.leader])],
  ["all disks sync in 2 s", 40_000, disks({ slowness: 1_000 })],
  ["all disks hang", 25_000, disks({ isHung: true })],
  ["a follower is frozen", 40_000, ({ follower }) => freeze(follower)],
  ["the leader is frozen", 8_000, ({ leader }) => freeze(leader)],
  ["a follower is cut off", 40_000, cutFollower],
];

describe("the living stay", () => {
  for (const [name, lastsMs, fault] of faults)
    property(`while ${name}, and one that dies meanwhile leaves afterwards`, (seed) => {
      const fleet = new Fleet(seed, machines(60));
      const end = fault(fleet);
      fleet.random.pick(fleet.providers).die({ closes: false });
      // The time that was lost, a second TTL if its member had trouble too, and an election.
      fleet.lateMsMax = lastsMs + 90_000 + 3_000;
      fleet.pass(lastsMs);
      end();
      fleet.pass(65_000);
      fleet.passUntilTheDeadHaveLeft();
    });

  property("while a few wait to be accepted by overloaded members, and the others renew", (seed) => {
    const fleet = new Fleet(seed, machines(60));
    const [dead, ...waiting] = fleet.providers.slice(0, 10);
    const end = backlog([fleet.leader, fleet.follower]);
    dead!.die({ closes: false });
    for (const provider of waiting) provider.isCutOff = true;
    fleet.lateMsMax = 100_000 + 90_000;
    fleet.pass(100_000);
    end();
    for (const provider of waiting) provider.isCutOff = false;
    fleet.pass(65_000);
    fleet.passUntilTheDeadHaveLeft();
  });

  property("after a cut, when the first to return deregister and register again, as Curator does", (seed) => {
    const fleet = new Fleet(seed, machines(30), [kinds.zookeeper]);
    const end = cutClients(fleet);
    fleet.pass(60_000);
    const first = fleet.providers.filter((_, i) => i % 3 > 0);
    for (const provider of first) {
      provider.isCutOff = false;
      provider.reconnect();
    }
    fleet.pass(500);
    for (const provider of first) provider.registerAgain();
    fleet.pass(10_000);
    end();
    fleet.pass(65_000);
  });

  property("when a balancer restarts, and the followers report it late", (seed) => {
    const fleet = new Fleet(seed, machines(60), [kinds.nacos]);
    const end = cutClients(fleet);
    const { leader, providers } = fleet;
    for (const provider of providers)
      fleet.world.time.plan(provider.member === leader ? 0 : 900, () => provider.breakConnection());
    fleet.pass(2_000);
    end();
    fleet.pass(10_000);
  });

  for (const syncMs of [200, 400])
    property(`when a balancer restarts while disks sync in about ${syncMs} ms`, (seed) => {
      const fleet = new Fleet(seed, machines(60), [kinds.nacos]);
      const end = cutClients(fleet);
      fleet.pass(100);
      disks({ slowness: syncMs / 2 })(fleet);
      for (const provider of fleet.providers)
        fleet.world.time.plan(fleet.random.below(100), () => provider.breakConnection());
      fleet.pass(2_000);
      end();
      fleet.pass(10_000);
    });

  property("when a balancer restarts, and a dead provider expires before the disks have synced", (seed) => {
    const fleet = new Fleet(seed, machines(60), [kinds.nacos]);
    const [dead, ...living] = fleet.providers;
    dead!.die({ closes: false });
    fleet.lateMsMax = 90_000;
    fleet.pass(dead!.dueMs! - fleet.world.time.nowMs - 700);
    const reconnect = cutClients(fleet);
    fleet.pass(100);
    const sync = disks({ isHung: true })(fleet);
    for (const provider of living) provider.breakConnection();
    fleet.pass(1_000);
    sync();
    fleet.pass(1_000);
    reconnect();
    fleet.passUntilTheDeadHaveLeft();
    fleet.pass(5_000);
  });

  property("when a balancer restarts", (seed) => {
    const fleet = new Fleet(seed, machines(60), Object.values(kinds));
    for (const provider of fleet.providers) provider.breakConnection();
    const end = cutClients(fleet);
    fleet.pass(fleet.random.between(1_000, 8_000));
    end();
    fleet.pass(60_000);
  });

  property("when a balancer takes 1.5 s to close its connections", (seed) => {
    const fleet = new Fleet(seed, machines(60), [kinds.nacos]);
    const end = cutClients(fleet);
    for (const provider of fleet.providers) {
      provider.breakConnection();
      fleet.pass(25);
    }
    end();
    fleet.pass(10_000);
  });

  property("when a balancer restarts, and only most are back within their linger of 4 s", (seed) => {
    const fleet = new Fleet(seed, machines(60), [kinds.nacos]);
    const end = cutClients(fleet);
    for (const provider of fleet.providers) provider.breakConnection(4_000);
    fleet.pass(3_500);
    end();
    for (const provider of fleet.providers.slice(12)) provider.reconnect();
    fleet.pass(10_000);
  });

  property("when a balancer closes all connections every 45 s", (seed) => {
    const fleet = new Fleet(seed, machines(12), [kinds.nacos]);
    for (let round = 0; round < 8; round += 1) {
      for (const provider of fleet.providers) provider.breakConnection();
      fleet.pass(45_000);
    }
  });
});

describe("the dead leave", () => {
  const deaths: readonly (readonly [string, readonly string[], (position: number) => boolean])[] = [
    ["one process", machines(60), (i) => i === 7],
    ["a machine with 30 services", [...oneMachine(30), ...machines(9)], (i) => i < 30],
    ["a third of the fleet", machines(60), (i) => i % 3 === 0],
  ];
  for (const [name, hosts, dies] of deaths)
    property(`within 2 s of their deadline: ${name}`, (seed) => {
      const fleet = new Fleet(seed, hosts);
      fleet.lateMsMax = 2_000;
      const closes = fleet.random.chance(0.5);
      const dead = fleet.providers.filter((_, i) => dies(i));
      for (const provider of dead) provider.die({ closes });
      // A third may look like more while the TTL checks of the living are not due yet. The first to report settles it.
      for (const provider of dead.filter(
        ({ kind }) => kind === kinds.consul && name === "a third of the fleet",
      ))
        provider.leavesByMs = provider.dueMs! + kinds.consul.everyMs / 2 + fleet.lateMsMax;
      fleet.passUntilTheDeadHaveLeft();
    });

  property("on time while only another member has a backlog of new connections", (seed) => {
    const fleet = new Fleet(seed, machines(30), [kinds.nacos]);
    const { follower } = fleet;
    backlog([follower]);
    fleet.lateMsMax = 2_000;
    fleet.providers.find(({ member }) => member !== follower)!.die({ closes: false });
    fleet.passUntilTheDeadHaveLeft();
  });

  property("while disks are slow, and one connection breaks again and again", (seed) => {
    const fleet = new Fleet(seed, machines(12), [kinds.nacos]);
    const [dead, unsteady] = fleet.providers;
    disks({ slowness: 30 })(fleet);
    fleet.lateMsMax = 2_250;
    dead!.die({ closes: true });
    for (let ms = 0; ms < 3_000; ms += 10) {
      unsteady!.die({ closes: true });
      fleet.pass(10);
    }
  });

  property("after a minute if a balancer restarts, and all others are back in a second", (seed) => {
    const fleet = new Fleet(seed, machines(60), [kinds.nacos]);
    const [dead, ...living] = fleet.providers;
    dead!.dueMs = fleet.world.time.nowMs + 61_000;
    for (const provider of fleet.providers) provider.breakConnection(4_000);
    fleet.pass(1_000);
    for (const provider of living) provider.reconnect();
    fleet.passUntilTheDeadHaveLeft();
  });

  property("after five minutes if the whole fleet has died", (seed) => {
    const fleet = new Fleet(seed, machines(12));
    fleet.lateMsMax = 300_500;
    for (const provider of fleet.providers) provider.die({ closes: true });
    fleet.passUntilTheDeadHaveLeft();
  });

  for (const restarts of [false, true])
    property(
      `on time again while a member ${restarts ? "restarts again and again" : "stays dead"}`,
      (seed) => {
        const fleet = new Fleet(seed, machines(12), [kinds.zookeeper]);
        const { follower, providers } = fleet;
        const round = (): void => {
          const start = stop(fleet, [follower]);
          fleet.pass(5_000);
          if (restarts) start();
          fleet.pass(10_000);
        };
        fleet.lateMsMax = 300_500;
        for (const provider of providers.slice(0, 4)) provider.die({ closes: false });
        for (let i = 0; i < 21; i += 1) round();
        fleet.lateMsMax = 500;
        providers[4]!.die({ closes: false });
        for (let i = 0; i < 3; i += 1) round();
      },
    );
});
