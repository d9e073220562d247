/** The members' health in Consul's blocking queries. `test/guarantees/` has it for plain reads. */

import { afterEach, beforeEach, expect, test } from "vitest";
import { onThreeMachines } from "../../../support/clusters/member-health.ts";
import { serveConsul } from "../serve-consul.ts";
import { advanceDuring, restoreClock, stopClock } from "../../../support/time/fake-clock.ts";

beforeEach(stopClock);
afterEach(restoreClock);

async function serveCluster() {
  const served = await serveConsul();
  const dead = new Set<string>();
  onThreeMachines(served.member, dead);
  const read = async (path: string) => {
    const { json, index } = await advanceDuring(served.ask("GET", path));
    return { json, index: Number(index) };
  };
  return { ...served, dead, read };
}

test.for(["service/consul?passing", "state/critical?", "node/10.0.9.3?"])(
  "a blocking query for health/%s ends with a higher index when a member fails, and when it returns",
  async (path) => {
    const { member, dead, read } = await serveCluster();
    const first = await read(`/health/${path}`);
    expect(await read(`/health/${path}&index=${first.index}&wait=10ms`)).toEqual(first);
    expect(member.submitted, "a healthy cluster writes nothing").toEqual([]);
    dead.add("n3");
    const second = await read(`/health/${path}&index=${first.index}`);
    expect(second.json).not.toEqual(first.json);
    dead.clear();
    const third = await read(`/health/${path}&index=${second.index}`);
    expect(third.json).toEqual(first.json);
    expect([second.index, third.index]).toEqual([first.index + 1, first.index + 2]);
  },
);

test("a client that read without a leader gets the members' health as soon as there is one", async () => {
  const { member, ask, read } = await serveCluster();
  await ask("PUT", "/agent/service/register", { Name: "web" });
  const path = "/health/state/warning?stale";
  const before = await read(path);
  member.leaderId = null;
  const unsure = await read(path);
  expect(unsure.json).toHaveLength(3);
  expect(unsure.index).toBeLessThan(before.index);
  member.leaderId = member.id;
  expect(await read(`${path}&index=${unsure.index}`)).toEqual(before);
});

test("a failed member does not take down the services on its machine", async () => {
  const { dead, ask, read, moveTo } = await serveCluster();
  dead.add("n3");
  const serfHealth = async () => (await read("/health/node/10.0.9.3")).json[0].Status;
  expect(await serfHealth()).toBe("critical");
  moveTo("10.0.9.3");
  await ask("PUT", "/agent/service/register", { Name: "web" });
  expect(await serfHealth()).toBe("warning");
  expect((await read("/health/service/web?passing")).json).toHaveLength(1);
  expect((await read("/health/service/consul")).json[2].Checks).toMatchObject([{ Status: "critical" }]);
});
