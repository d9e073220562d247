// When a member that has restarted lets a rollout go on.

import { expect, test } from "vitest";
import { silentLogger } from "../../src/base/observability/logger.ts";
import { Rejoining, rejoiningMsMax } from "../../src/member/rejoining.ts";
import { seededRandom } from "../support/random.ts";
import { VirtualCluster } from "../support/virtual-cluster.ts";

function aCluster(members = 3) {
  const cluster = new VirtualCluster({ members, random: seededRandom(5) });
  const leader = cluster.waitForLeader();
  const [started = "", other = ""] = cluster.ids.filter((id) => id !== leader);
  cluster.time.runFor(1_000);
  const readinessOf = (self: string) => {
    const isConnectedBothWays = (id: string): boolean =>
      cluster.running.includes(id) && cluster.canDial(id, self) && cluster.canDial(self, id);
    const rejoining = new Rejoining(cluster.replica(self), { isConnectedBothWays }, silentLogger);
    return async (nowMs = 0): Promise<string> => {
      const ticked = rejoining.tick(nowMs);
      cluster.time.runFor(500);
      await ticked;
      return rejoining.checks()[0]?.detail ?? "ready";
    };
  };
  return { cluster, leader, started, other, readiness: readinessOf(started), readinessOf };
}

test.each([3, 5])(
  "one of %i members is ready once every voter has dialled it, and stays so",
  async (members) => {
    const { cluster, started, other, readiness } = aCluster(members);
    cluster.canDial = (to, from) => to !== started || from !== other;
    expect(await readiness()).toContain(`with ${other};`);
    cluster.canDial = () => true;
    expect(await readiness()).toBe("ready");
    cluster.canDial = () => false;
    expect(await readiness()).toBe("ready");
  },
);

test("two followers that both have the other's old address do not take each other for down", async () => {
  const { cluster, leader, other, readiness } = aCluster();
  cluster.canDial = (to) => to === leader;
  expect(await readiness()).toContain(other);
});

test("a member that cannot ask the leader takes no member for down", async () => {
  const { cluster, leader, readiness } = aCluster();
  cluster.canDial = (to) => to !== leader;
  expect(await readiness()).toContain(`with ${leader};`);
});

test("a voter that is down is not awaited", async () => {
  const { cluster, other, readiness } = aCluster();
  cluster.crash(other);
  cluster.time.runFor(3_000);
  expect(await readiness()).toBe("ready");
});

test("a lasting cut between two followers delays readiness only up to the limit", async () => {
  const { cluster, leader, readiness } = aCluster();
  cluster.canDial = (to, from) => to === leader || from === leader;
  expect([await readiness(0), await readiness(rejoiningMsMax - 1)]).not.toContain("ready");
  expect(await readiness(rejoiningMsMax)).toBe("ready");
});

test("after a restart of all members, the leader is ready at once", async () => {
  const { cluster, leader, readinessOf } = aCluster();
  cluster.canDial = (to) => to === leader;
  expect(await readinessOf(leader)()).toBe("ready");
});
