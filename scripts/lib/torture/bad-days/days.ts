/**
 * The days of `./scripts/torture bad-days`. On a bad day the registry has trouble, and no provider dies. An ordinary day
 * names its groups of providers, and has a script that says what happens to them. Each death states its bound.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { held, untilReleased, untilReused, usual, withMember, withPauses } from "./bounds.ts";
import {
  cutClients,
  cutFollower,
  delayDisks,
  freeze,
  freezeAll,
  killAll,
  starve,
  stopBalancer,
  stopSecondBalancer,
  suffer,
  type Fault,
} from "./faults.ts";
import type { Group, Plan } from "./fleet.ts";
import { ask } from "./site.ts";
import type { Stage } from "./stage.ts";

export interface Day {
  readonly kind: "bad" | "ordinary";
  readonly title: string;
  /** Each provider is a machine with an agent. There are no other protocols. */
  readonly hasAgents?: boolean;
  readonly play: (stage: Stage) => Promise<void>;
}

function bad(
  what: string,
  seconds: number,
  fault: Fault,
  services: Plan["services"] = { one: 1, two: 2, three: 3, twenty: 20 },
): Day {
  return {
    kind: "bad",
    title: `${what}, ${seconds} s`,
    async play(stage) {
      await stage.begin({ all: { services } });
      await suffer(stage.site, fault, seconds);
      await stage.aftermath();
    },
  };
}

/** After its script, the day lasts until each dead provider has left or is late. */
function ordinary<Name extends string>(
  title: string,
  plans: Readonly<Record<Name, Plan>>,
  script: (groups: Record<Name, Group>, stage: Stage) => Promise<void> | void,
): Day {
  return { kind: "ordinary", title, play: async (stage) => script(await stage.begin(plans), stage) };
}

function withAgents(day: Day): Day {
  return { ...day, hasAgents: true };
}

/** The member is killed, so that no consumer waits for it. The day then lasts a TTL, in which living providers may be lost. */
async function dieWithMember(group: Group, { fleet }: Stage): Promise<void> {
  group.vanish(withMember);
  await group.member!.kill();
  await sleep(fleet.overdueMs);
}

const shop = { cart: 3, search: 3, stock: 3, users: 3 };
const loners = { dead: { services: { cart: 1, only: 1 } }, others: { services: shop } };

export const days: Readonly<Record<string, Day>> = {
  cut: bad("Clients cut off", 60, cutClients),
  "long-cut": bad("Clients cut off", 100, cutClients),
  restart: bad("All members down", 82, killAll),
  balancer: bad("Balancer down", 1, stopBalancer),
  "slow-disks": bad("All disks sync in 2 s", 40, delayDisks("slow")),
  "hanging-disks": bad("All disks hang", 25, delayDisks("hang")),
  "frozen-follower": bad("Follower frozen", 40, freeze("follower")),
  "frozen-leader": bad("Leader frozen", 8, freeze("leader")),
  "weak-leader": bad("Leader at 1 % of its CPU", 35, starve("leader")),
  "weak-follower": bad("Follower at 1 % of its CPU", 35, starve("follower")),
  "cut-follower": bad("Follower cut from its peers", 40, cutFollower),
  "cut-agents": withAgents(bad("Agents cut off", 40, cutClients, { one: 1, two: 2, three: 3 })),

  crash: ordinary("A lone provider is killed, also a service's only one", loners, ({ dead }) =>
    dead.kill(usual),
  ),
  vanish: ordinary("A lone provider vanishes, also a service's only one", loners, ({ dead }) =>
    dead.vanish(usual),
  ),
  replacement: ordinary(
    "A service's only instance is replaced after 5 s",
    { old: { services: { only: 1 } }, others: { services: { cart: 3, search: 3 } } },
    async ({ old }, { fleet }) => {
      old.kill(usual);
      await sleep(5_000);
      await fleet.start({ services: { only: 1 } });
    },
  ),
  "blue-green": ordinary(
    "Blue-green switch of four services",
    { blue: { services: shop }, others: { services: { pay: 2 } } },
    async ({ blue }, { fleet }) => {
      await fleet.start({ services: shop });
      await sleep(5_000);
      blue.kill(usual);
    },
  ),
  "scale-down": ordinary(
    "Scale-down from twelve to three",
    { surplus: { services: { cart: 9 } }, others: { services: { cart: 3, pay: 3 } } },
    ({ surplus }) => surplus.kill(held),
  ),
  staging: ordinary(
    "A production pod crashes 20 s after staging was scaled down",
    {
      staging: { services: shop, namespace: "staging", isMeasured: false },
      pod: { services: { pay: 1 } },
      others: { services: { pay: 3 } },
    },
    async ({ staging, pod }) => {
      staging.kill(held);
      await sleep(20_000);
      pod.kill(usual);
    },
  ),
  "reused-address": ordinary(
    "Another service gets the addresses of dead pods",
    { dead: { services: { cart: 3, search: 3 } }, others: { services: { pay: 2 } } },
    async ({ dead }, { fleet }) => {
      dead.vanish(untilReused);
      await sleep(fleet.overdueMs);
      await fleet.start({ services: { ledger: 6 }, addressesOf: dead });
    },
  ),
  machine: ordinary(
    "A machine dies with a follower and its local clients",
    { local: { services: { cart: 1 }, via: "follower" }, others: { services: { cart: 3, pay: 3 } } },
    ({ local }, stage) => dieWithMember(local, stage),
  ),
  zone: ordinary(
    "A zone dies with the leader and a third of the fleet",
    {
      zone: { services: { cart: 2, search: 2, only: 1 }, via: "leader" },
      others: { services: { cart: 4, search: 1, pay: 5 } },
    },
    ({ zone }, stage) => dieWithMember(zone, stage),
  ),
  "kubernetes-node": ordinary(
    "A Kubernetes node dies with most pods, which are replaced after 15 s",
    { node: { services: { cart: 2, search: 2, pay: 2 } }, others: { services: { cart: 1, search: 1 } } },
    async ({ node }, { fleet }) => {
      node.vanish(held);
      await sleep(15_000);
      await fleet.start({ services: { cart: 2, search: 2, pay: 2 } });
    },
  ),
  "agent-machine": withAgents(
    ordinary(
      "A machine dies with its agent",
      { machine: { services: { cart: 1 } }, others: { services: { cart: 2, pay: 2 } } },
      ({ machine }) => machine.vanish(usual),
    ),
  ),
  pauses: ordinary(
    "A provider vanishes, and the cluster pauses for 2 s in every 10 s",
    { dead: { services: { cart: 1 } }, others: { services: { cart: 3, pay: 3 } } },
    async ({ dead }, { site, fleet }) => {
      dead.vanish(withPauses(2_000, 8_000));
      for (await sleep(4_000); !fleet.areDeadDecided; await sleep(8_000)) await suffer(site, freezeAll, 2);
    },
  ),
  "second-balancer": ordinary(
    "One of two balancers is down for 1 s",
    {
      first: { services: { cart: 3, search: 2, pay: 1 } },
      second: { services: { cart: 3, search: 1, pay: 1, only: 1 }, via: "second balancer" },
    },
    async (_, stage) => {
      await suffer(stage.site, stopSecondBalancer, 1);
      await stage.aftermath();
    },
  ),
  "ended-hold": ordinary(
    "The balancer is down for 4 s, 10 s after `holds end`",
    { dead: { services: { cart: 6, search: 6 } }, others: { services: { cart: 2, search: 2, pay: 2 } } },
    async ({ dead }, stage) => {
      dead.kill(untilReleased(stage.fleet.overdueMs));
      await sleep(stage.fleet.overdueMs);
      await ask(stage.site, "POST", "/v1/holds/end");
      await sleep(10_000);
      await suffer(stage.site, stopBalancer, 4);
      await stage.aftermath();
    },
  ),
};
