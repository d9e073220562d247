/** The faults of `./scripts/torture bad-days`. No provider dies on any of these days. */

import type { MemberProcess } from "../../../../test/support/member-process.ts";
import { throttle } from "../../throttle.ts";
import type { Site } from "./site.ts";

type Roles = Readonly<Record<"leader" | "follower", MemberProcess>>;
type End = () => void | Promise<void>;

/** Begins a fault, and returns the function that ends it. */
type Fault = (site: Site, roles: Roles) => End | Promise<End>;

const cutClients: Fault = ({ balancer }) => {
  balancer.become("cut off");
  return () => balancer.become("up");
};

const stopBalancer: Fault = ({ balancer }) => {
  balancer.become("down");
  return () => balancer.become("up");
};

const killAll: Fault = async ({ members }) => {
  await Promise.all(members.map((member) => member.kill()));
  return () => members.forEach((member) => member.start());
};

const cutFollower: Fault = ({ members, links }, { follower }) => {
  for (const { id } of members) {
    links.cut(id, follower.id);
    links.cut(follower.id, id);
  }
  return () => links.heal("arrives");
};

function delayDisks(how: "slow" | "hang"): Fault {
  return ({ disks }) => {
    disks.fails(how);
    return () => disks.fails(null);
  };
}

function freeze(role: keyof Roles): Fault {
  return (_, roles) => {
    roles[role].pause();
    return () => roles[role].resume();
  };
}

function starve(role: keyof Roles): Fault {
  return (_, roles) => throttle([roles[role].pid], 0.01);
}

export interface Day {
  readonly title: string;
  readonly seconds: number;
  readonly begin: Fault;
}

function day(what: string, seconds: number, begin: Fault): Day {
  return { title: `${what}, ${seconds} s`, seconds, begin };
}

export const days: Readonly<Record<string, Day>> = {
  cut: day("Clients cut off", 60, cutClients),
  "long-cut": day("Clients cut off", 100, cutClients),
  restart: day("All members down", 82, killAll),
  balancer: day("Balancer down", 1, stopBalancer),
  "slow-disks": day("All disks sync in 2 s", 40, delayDisks("slow")),
  "hanging-disks": day("All disks hang", 25, delayDisks("hang")),
  "frozen-follower": day("Follower frozen", 40, freeze("follower")),
  "frozen-leader": day("Leader frozen", 8, freeze("leader")),
  "weak-leader": day("Leader at 1 % of its CPU", 35, starve("leader")),
  "weak-follower": day("Follower at 1 % of its CPU", 35, starve("follower")),
  "cut-follower": day("Follower cut from its peers", 40, cutFollower),
};
