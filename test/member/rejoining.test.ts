// When a member that has restarted lets a rollout go on.

import { expect, test } from "vitest";
import { silentLogger } from "../../src/base/observability/logger.ts";
import { Rejoining, rejoiningMsMax } from "../../src/member/rejoining.ts";
import { calmMs, fleetMin, returnMsMax } from "../../src/member/returning-clients.ts";
import { seededRandom } from "../support/random.ts";
import { VirtualCluster } from "../support/clusters/virtual-cluster.ts";

function aCluster(members = 3) {
  const cluster = new VirtualCluster({ members, random: seededRandom(5) });
  const leader = cluster.waitForLeader();
  const [started = "", other = ""] = cluster.ids.filter((id) => id !== leader);
  cluster.time.runFor(1_000);
  const readinessOf = (self: string) => {
    const isConnectedBothWays = (id: string): boolean =>
      cluster.running.includes(id) && cluster.canDial(id, self) && cluster.canDial(self, id);
    let nowMs = 0;
    const clock = { monotonicMs: () => nowMs };
    const rejoining = new Rejoining(cluster.replica(self), { isConnectedBothWays }, clock, silentLogger);
    return async (atMs = 0): Promise<string> => {
      nowMs = atMs;
      const ticked = rejoining.tick();
      cluster.time.runFor(1_100);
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

/** The two members that have not restarted serve clients. A test may change what they report. */
function aFleet(given: {
  subscriptions: number;
  isReady?: boolean;
  hasBacklog?: boolean;
  requestWaitMs?: number;
}) {
  const { cluster, leader, other, started, readiness } = aCluster();
  const serving = { isReady: true, uptimeMs: 0, hasBacklog: false, ...given };
  for (const id of [leader, other]) cluster.replica(id).setServingReport(() => ({ ...serving }));
  cluster.replica(started).setServingReport(() => ({ isReady: false, uptimeMs: 0, subscriptions: 0 }));
  cluster.time.runFor(1_100);
  return { serving, readiness };
}

const waitsForClients = "waits until the clients of the cluster have connected again";

test("beside a fleet, a member is ready when clients have stopped arriving for some seconds, and stays so", async () => {
  const { serving, readiness } = aFleet({ subscriptions: 1_000 });
  expect(await readiness(0)).toContain(waitsForClients);
  serving.subscriptions = 1_500;
  expect(await readiness(calmMs - 1)).toContain(waitsForClients);
  serving.hasBacklog = true;
  expect(await readiness(2 * calmMs - 2)).toContain(waitsForClients);
  serving.hasBacklog = false;
  serving.subscriptions += 10;
  expect(await readiness(2 * calmMs)).toContain(waitsForClients);
  expect(await readiness(3 * calmMs - 1)).toContain(waitsForClients);
  expect(await readiness(3 * calmMs)).toBe("ready");
  serving.hasBacklog = true;
  expect(await readiness(4 * calmMs)).toBe("ready");
});

test("a member is not ready while requests queue up at the others, although they accept every connection", async () => {
  const { readiness } = aFleet({ subscriptions: 1_000, requestWaitMs: 5_000 });
  expect([await readiness(0), await readiness(2 * calmMs)]).not.toContain("ready");
});

test("in a cluster whose clients never stop arriving, a member is ready after the limit", async () => {
  const { readiness } = aFleet({ subscriptions: 1_000, hasBacklog: true });
  expect([await readiness(0), await readiness(returnMsMax - 1)]).not.toContain("ready");
  expect(await readiness(returnMsMax)).toBe("ready");
});

test.for([
  { when: "the cluster has few clients", subscriptions: fleetMin / 2 - 1, isReady: true },
  { when: "the others are not ready, as after a power failure", subscriptions: 1_000, isReady: false },
])("a member does not wait for clients if $when", async ({ subscriptions, isReady }) => {
  expect(await aFleet({ subscriptions, isReady, hasBacklog: true }).readiness()).toBe("ready");
});
