/** The rows about reads, for every route of the route tables. `every-read.ts` finds the routes. */

import { expect, test } from "vitest";
import { gateways } from "../../src/base/config/gateways.ts";
import { allDrivers } from "./all-drivers.ts";
import { everyRead, readsAboutMember, routesThatMayRead, team } from "./every-read.ts";
import { notAsked, readRows, showNoSample, type Asked } from "./read-rows.ts";
import { StatusError } from "./refusal.ts";
import { admin, aToken, aWorld } from "./world.ts";

const protocols = ["native", ...gateways.map(({ name }) => name)] as const;

const tokens = [
  team,
  aToken("other-team", { write: ["default/services:other", "default/configurations:other", "keys:other"] }),
  aToken("other-namespace", { write: ["staging/services", "staging/configurations"] }),
];

/** A leader with the sample data, and a follower that has just started. */
async function withSamples() {
  const world = await aWorld(protocols, tokens, { withoutLeaderMsMax: 600_000 });
  world.follower.member.starts();
  const all: Asked[] = [];
  for (const read of await everyRead(world.leader)) {
    const own = await read.send(world.leader.at(read.protocol, team.name));
    // Some routes are about the whole cluster.
    const token = own.status === 403 ? admin.name : team.name;
    const right = own.status === 403 ? await read.send(world.leader.at(read.protocol, token)) : own;
    const { refusalOf } = allDrivers.find(({ protocol }) => protocol === read.protocol)!.driver;
    all.push({
      name: read.name,
      right,
      at: async (side, asker = token) => {
        const reply = await read.send(side.at(read.protocol, asker));
        return { ...reply, refusal: refusalOf(reply.error ?? new StatusError(reply.status, reply.body)) };
      },
    });
  }
  return { world, all };
}

const namesOf = (reads: readonly Asked[]): readonly string[] =>
  [...new Set(reads.map(({ name }) => name))].toSorted();

test("every route that may read finds the sample data, or is listed with a reason", async () => {
  const { world, all } = await withSamples();
  const asked = namesOf(all);
  const withoutRoutes = protocols.filter(
    (protocol) => !asked.some((name) => name.startsWith(`${protocol} `)),
  );
  expect(
    [...new Set([...asked, ...routesThatMayRead(world.leader), ...withoutRoutes])].toSorted(),
    "all routes, and those that every-read.ts asks or read-rows.ts lists in notAsked",
  ).toEqual([...asked, ...Object.values(notAsked).flat()].toSorted());
  expect(all.length).toBeGreaterThan(100);
  const refused = all.filter(({ right }) => right.status !== 200);
  expect(refused.map(({ name, right }) => `${name}: ${right.body}`)).toEqual([]);
  expect(namesOf(all.filter(({ right }) => !right.showsData))).toEqual(showNoSample.toSorted());
});

test("a route about the member itself shows no data to a token for other names (long)", async () => {
  const { leader } = await aWorld(protocols, tokens);
  const reads = await readsAboutMember(leader);
  expect(reads.length).toBeGreaterThan(20);
  const showing = [];
  for (const read of reads)
    if ((await read.send(leader.at(read.protocol, "other-team"))).showsData) showing.push(read.name);
  expect(showing).toEqual([]);
});

test.for(Object.values(readRows).map((row) => [row.sentence, row] as const))(
  "every route: %s (long)",
  async ([, row]) => {
    const { world, all } = await withSamples();
    const excepted = Object.values(row.exceptions).flat();
    expect(namesOf(all), "the routes of the exceptions").toEqual(expect.arrayContaining(excepted));
    const wrong: Asked[] = [];
    for (const read of all)
      if (!excepted.includes(read.name) && !(await row.holds(read, world))) wrong.push(read);
    expect(namesOf(wrong), "failing routes").toEqual([]);
  },
);
