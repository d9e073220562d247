/** What goes wrong with the members, or on the way to them. */

import { setTimeout as sleep } from "node:timers/promises";
import { throttle } from "../../throttle.ts";
import { rolesOf, type Roles, type Site } from "./site.ts";

type End = () => void | Promise<void>;

/** Begins a fault, and returns the function that ends it. */
export type Fault = (site: Site, roles: Roles) => End | Promise<End>;

export const cutClients: Fault = ({ balancer }) => {
  balancer.become("cut off");
  return () => balancer.become("up");
};

export const stopBalancer: Fault = ({ balancer }) => {
  balancer.become("down");
  return () => balancer.become("up");
};

export const stopSecondBalancer: Fault = ({ secondBalancer }) => {
  secondBalancer.become("down");
  return () => secondBalancer.become("up");
};

export const freezeAll: Fault = ({ members }) => {
  for (const member of members) member.pause();
  return () => members.forEach((member) => member.resume());
};

export const killAll: Fault = async ({ members }) => {
  await Promise.all(members.map((member) => member.kill()));
  return () => members.forEach((member) => member.start());
};

export const cutFollower: Fault = ({ members, links }, { follower }) => {
  for (const { id } of members) {
    links.cut(id, follower.id);
    links.cut(follower.id, id);
  }
  return () => links.heal("arrives");
};

export function delayDisks(how: "slow" | "hang"): Fault {
  return ({ disks }) => {
    disks.fails(how);
    return () => disks.fails(null);
  };
}

export function freeze(role: keyof Roles): Fault {
  return (_, roles) => {
    roles[role].pause();
    return () => roles[role].resume();
  };
}

export function starve(role: keyof Roles): Fault {
  return (_, roles) => throttle([roles[role].pid], 0.01);
}

export async function suffer(site: Site, fault: Fault, seconds: number): Promise<void> {
  const end = await fault(site, await rolesOf(site));
  await sleep(seconds * 1_000);
  await end();
}
