/** No membership change may leave a cluster that cannot decide. */

import { expect, test } from "vitest";
import type { RollcallError } from "../../../src/base/lib/errors.ts";
import type { MembershipChange } from "../../../src/cluster/raft/io.ts";
import { register } from "../../support/values/commands.ts";
import { seededRandom } from "../../support/random.ts";
import { VirtualCluster } from "../../support/clusters/virtual-cluster.ts";

function aCluster(members = 3): { cluster: VirtualCluster; leader: string; followers: string[] } {
  const cluster = new VirtualCluster({ members, random: seededRandom(7) });
  const leader = cluster.waitForLeader();
  cluster.time.runFor(2_000);
  return { cluster, leader, followers: cluster.ids.filter((id) => id !== leader) };
}

function change(cluster: VirtualCluster, at: string, wanted: MembershipChange): RollcallError | null {
  let answer: RollcallError | null | undefined;
  cluster.replica(at).admin.changeMembership(wanted, 5_000, (error) => (answer = error));
  cluster.time.runUntil(() => answer !== undefined, 6_000, "an answer to the change");
  return answer!;
}

test("a live voter cannot be removed while the voters that remain do not answer, and the cluster goes on", () => {
  const { cluster, leader, followers } = aCluster();
  const [lost, live] = followers as [string, string];
  cluster.crash(lost);
  for (const id of [live, leader]) {
    const refused = change(cluster, live, { kind: "remove", id });
    expect(refused).toMatchObject({ code: "conflict", outcome: "not_applied" });
    expect(refused?.message).toContain(`The trouble is with ${lost}.`);
  }
  cluster.mustSubmit(live, register("a"));
  expect(change(cluster, live, { kind: "remove", id: lost })).toBeNull();
  cluster.mustSubmit(live, register("b"));
});

test("a voter that was cut off just now counts as silent", () => {
  const { cluster, leader, followers } = aCluster();
  const [lost, live] = followers as [string, string];
  cluster.isolate(lost);
  expect(change(cluster, leader, { kind: "remove", id: live })?.message).toContain(
    `The trouble is with ${lost}.`,
  );
  cluster.heal();
  cluster.time.runFor(2_000);
  expect(change(cluster, cluster.waitForLeader(), { kind: "remove", id: live })).toBeNull();
});

test("a learner that does not answer is not promoted", () => {
  const { cluster, leader } = aCluster(1);
  const n2 = { id: "n2", incarnation: "n2-1", peerUrl: "http://n2:7501", clientUrl: "http://n2:7401" };
  expect(change(cluster, leader, { kind: "addLearner", ...n2 })).toBeNull();
  cluster.start("n2");
  cluster.time.runFor(5_000);
  cluster.crash("n2");
  expect(change(cluster, leader, { kind: "promote", id: "n2" })).toMatchObject({ code: "conflict" });
  cluster.mustSubmit(leader, register("a"));
  cluster.start("n2");
  cluster.time.runFor(2_000);
  expect(change(cluster, leader, { kind: "promote", id: "n2" })).toBeNull();
  cluster.mustSubmit("n2", register("b"));
});
