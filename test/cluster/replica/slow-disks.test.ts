import { expect, test } from "vitest";
import { aKey, register } from "../../support/values/commands.ts";
import { seededRandom } from "../../support/random.ts";
import { VirtualCluster } from "../../support/clusters/virtual-cluster.ts";

test("among many renewals on slow disks, none waits for an earlier commit (long)", () => {
  const syncMs = 2_000;
  const cluster = new VirtualCluster({ members: 3, random: seededRandom(11) });
  cluster.mustSubmit(cluster.waitForLeader(), register("a", { ttlMs: 60_000 }));
  for (const [n, disk] of [...cluster.disks.values()].entries()) disk.syncMs = syncMs - 130 * n;
  const timesMs: number[] = [];
  for (let n = 0; n < 600; n += 1) {
    const sentMs = cluster.time.nowMs;
    cluster
      .replica(`n${1 + (n % 3)}`)
      .renewals.renew({ key: aKey("a"), incarnation: null, status: null }, 20_000, ({ ok }) => {
        timesMs.push(ok ? cluster.time.nowMs - sentMs : Infinity);
      });
    cluster.time.runFor(50);
  }
  cluster.time.runUntil(() => timesMs.length === 600, 21_000, "all renewals end");
  // On a virtual disk, a write joins the sync that is under way.
  expect(Math.max(...timesMs)).toBeLessThan(syncMs + 400);
});

test.each([500, 1_000, 2_000])("when all disks begin to take %i ms, the leader stays (long)", (syncMs) => {
  for (let seed = 0; seed < 10; seed += 1) {
    const cluster = new VirtualCluster({ members: 3, random: seededRandom(seed) });
    const leader = cluster.waitForLeader();
    for (let n = 0; n < 10; n += 1) cluster.mustSubmit(leader, register("a", { ttlMs: 60_000 }));
    cluster.time.runFor(3_000 + 100 * seed);
    const before = cluster.events.length;
    for (const disk of cluster.disks.values()) disk.syncMs = syncMs;
    cluster.time.runFor(20_000);
    expect(
      cluster.events.slice(before).map(({ event }) => event.kind),
      `seed ${seed}`,
    ).toEqual([]);
  }
});
