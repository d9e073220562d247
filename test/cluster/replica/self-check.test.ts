// When a member judges that it cannot serve, and that another one is better off.

import { expect, test } from "vitest";
import { aKey, deregister, register } from "../../support/values/commands.ts";
import { seededRandom } from "../../support/random.ts";
import { VirtualCluster } from "../../support/clusters/virtual-cluster.ts";

function aCluster() {
  const cluster = new VirtualCluster({ members: 3, random: seededRandom(11) });
  const leader = cluster.waitForLeader();
  const [follower = "", other = ""] = cluster.ids.filter((id) => id !== leader);
  // While a lease exists, the leader writes every second.
  cluster.mustSubmit(leader, register("a", { ttlMs: 600_000 }));
  cluster.time.runFor(4_000);
  const member = cluster.replica(follower);
  const reported = (): unknown => {
    const report = { writeMs: null, isSpaceShort: false, lagMs: null, checkpoints: [] };
    let health: unknown;
    member.handleRequest(leader, { kind: "report", report }, (response) => {
      if (response.kind === "report") ({ health } = response.report);
    });
    return health;
  };
  /** All judgements of all members in the next minute. */
  const downReasons = () =>
    Array.from({ length: 600 }).flatMap(() => {
      cluster.time.runFor(100);
      return cluster.running.flatMap((id) => cluster.replica(id).downReason() ?? []);
    });
  return { cluster, leader, follower, other, member, reported, downReasons };
}

test("a follower whose disk hangs is behind and reports it, until it has caught up", () => {
  const { cluster, follower, member, reported } = aCluster();
  cluster.disks.get(follower)!.isHanging = true;
  cluster.time.runFor(7_000);
  expect([member.downReason(), reported()]).toEqual([{ kind: "behind", isOtherBetter: true }, "down"]);
  cluster.disks.get(follower)!.isHanging = false;
  cluster.time.runFor(1_000);
  expect([member.downReason(), reported()]).toEqual([null, "up"]);
});

test("a follower that hears the leader, but cannot dial it, is not ready", () => {
  const { cluster, leader, member } = aCluster();
  cluster.canDial = (to) => to !== leader;
  cluster.time.runFor(3_500);
  expect(member.downReason()).toEqual({ kind: "cannotForward", isOtherBetter: true });
  expect(member.readiness().filter(({ ok }) => !ok)).toMatchObject([
    { name: "serving", code: "member_cut_off" },
  ]);
  expect(cluster.replica(leader).downReason()).toBe(null);
});

test("a member that is cut off knows of a better one only while it reaches that one", () => {
  const { cluster, leader, follower, member } = aCluster();
  cluster.cut(leader, follower);
  cluster.time.runFor(6_000);
  expect(member.downReason()).toEqual({ kind: "cutOff", isOtherBetter: true });
  cluster.isolate(follower);
  cluster.time.runFor(3_000);
  expect(member.downReason()).toEqual({ kind: "cutOff", isOtherBetter: false });
});

test("a removed member knows that the others are better off", () => {
  const { cluster, leader, follower, member } = aCluster();
  cluster.replica(leader).admin.changeMembership({ kind: "remove", id: follower }, 5_000, () => {});
  cluster.time.runFor(8_000);
  expect(member.downReason()).toEqual({ kind: "removed", isOtherBetter: true });
});

test("neither an election nor a lack of disk space makes a member down", () => {
  const { cluster, leader, downReasons } = aCluster();
  cluster.freeBytes = () => 1;
  cluster.crash(leader);
  expect(downReasons()).toEqual([]);
});

test("when all disks are slow, no member is better off than the slowest", () => {
  const { cluster, follower, downReasons } = aCluster();
  for (const [id, disk] of cluster.disks) disk.syncMs = id === follower ? 7_000 : 3_000;
  expect(new Set(downReasons().map(({ isOtherBetter }) => isOtherBetter))).toEqual(new Set([false]));
});

test("a member that is behind for lack of CPU keeps its clients if the others are busy too", () => {
  const { cluster, follower, member } = aCluster();
  for (const id of cluster.ids) cluster.slowDown(id, id === follower ? 1_500 : 500);
  cluster.time.runFor(11_000);
  expect(member.downReason()).toEqual({ kind: "behind", isOtherBetter: false });
});

test("a busy member whose disk hangs knows that an idle one is better off", () => {
  const { cluster, follower, member } = aCluster();
  cluster.slowDown(follower, 1_500);
  cluster.time.runFor(8_000);
  cluster.disks.get(follower)!.isHanging = true;
  cluster.time.runFor(9_000);
  expect(member.downReason()).toEqual({ kind: "behind", isOtherBetter: true });
});

test("when no leader can be elected, no member is better off", () => {
  const { cluster, downReasons } = aCluster();
  cluster.messageFilter = () => false;
  expect(new Set(downReasons().map(({ isOtherBetter }) => isOtherBetter))).toEqual(new Set([false]));
});

test("the leader holds the leases of a member that cannot forward renewals", () => {
  const { cluster, leader, follower } = aCluster();
  cluster.mustSubmit(follower, register("b", { ttlMs: 10_000 }));
  cluster.canDial = (to, from) => to !== leader || from !== follower;
  cluster.time.runFor(15_000);
  expect(cluster.replica(leader).registry.instance(aKey("b"))).not.toBe(null);
});

test("a new leader does not count itself as failed for the time in which it had no leader", () => {
  const { cluster, leader, follower, other, member } = aCluster();
  // With a lease, the cluster time would stand still for some seconds after the election.
  cluster.mustSubmit(leader, deregister("a"));
  cluster.time.runFor(500);
  for (const id of [leader, other]) cluster.crash(id);
  cluster.time.runFor(6_000);
  for (const id of [leader, other]) cluster.start(id);
  expect(cluster.waitForLeader()).toBe(follower);
  cluster.time.runUntil(() => member.downReason() === null, 1_000, "the leader is up");
  cluster.time.runFor(100);
  cluster.mustSubmit(follower, register("b", { ttlMs: 10_000 }));
  cluster.time.runFor(15_000);
  expect(member.registry.instance(aKey("b"))).toBe(null);
});

test("a member has a peer for its clients until all others are down or stopping", () => {
  const { cluster, leader, other, member } = aCluster();
  cluster.crash(other);
  cluster.time.runFor(2_000);
  expect(member.hasServingPeer()).toBe(true);
  cluster.replica(leader).beginStop(() => {});
  cluster.time.runFor(2_000);
  expect(member.hasServingPeer()).toBe(false);
});
