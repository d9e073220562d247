// Leadership transfers that an operator asks for.

import { beforeEach, expect, test } from "vitest";
import type { RollcallError } from "../../../src/base/lib/errors.ts";
import { seededRandom } from "../../support/random.ts";
import { VirtualCluster } from "../../support/clusters/virtual-cluster.ts";

let cluster: VirtualCluster;
let leader: string;
let followers: readonly string[];

beforeEach(() => {
  cluster = new VirtualCluster({ members: 3, random: seededRandom(17) });
  leader = cluster.waitForLeader();
  followers = cluster.ids.filter((id) => id !== leader);
  cluster.time.runFor(1_000);
});

/** Asks the member `at`. Returns the error, or the leader that `at` knows then. */
function transfer(at: string, to: string | null, timeoutMs = 5_000): string {
  let ended: { readonly error: RollcallError | null; readonly leads: string | null } | null = null;
  cluster.replica(at).admin.transferLeadership(to, timeoutMs, (error) => {
    ended = { error, leads: cluster.replica(at).leader() };
  });
  cluster.time.runUntil(() => ended !== null, timeoutMs + 1_000, "the transfer is answered");
  const { error, leads } = ended!;
  return error === null ? `${leads} leads` : `${error.code} (${error.outcome})`;
}

test("a transfer is answered when the asked member knows the new leader", () => {
  const [one = "", other = ""] = followers;
  expect(transfer(leader, one)).toBe(`${one} leads`);
  expect(transfer(other, leader)).toBe(`${leader} leads`);
  expect(transfer(other, other)).toBe(`${other} leads`);
});

test("a transfer without a target ends when another member leads", () => {
  expect(followers.map((id) => `${id} leads`)).toContain(transfer(leader, null));
});

test("a transfer to the present leader succeeds at once", () => {
  expect(transfer(followers[0]!, leader, 1)).toBe(`${leader} leads`);
});

test.each([0, 1])(
  "a transfer to a member that is down fails, and the leader stays (asked at %i)",
  (asked) => {
    const [target = "", other = ""] = followers;
    cluster.crash(target);
    expect(transfer([leader, other][asked]!, target)).toBe("conflict (not_applied)");
    expect(cluster.replica(leader).isLeader).toBe(true);
  },
);

test("a transfer without an outcome ends in time as unknown", () => {
  const [target = ""] = followers;
  cluster.messageFilter = ({ type }) => type !== "timeoutNow";
  expect(transfer(leader, target, 300)).toBe("commit_timeout (unknown)");
});

test.each([0, 1])("a stopping leader passes over follower %i if the other one cannot dial it", (position) => {
  const [unreached, reached] = [followers[position], followers[1 - position]];
  cluster.canDial = (to, from) => to !== unreached || from !== reached;
  cluster.time.runFor(3_000);
  cluster.replica(leader).beginStop(() => {});
  cluster.time.runFor(500);
  expect(cluster.replica(leader).leader()).toBe(reached);
});

test.each([0, 1])("a transfer without a target passes over follower %i if it is not ready", (position) => {
  cluster
    .replica(followers[position]!)
    .setServingReport(() => ({ isReady: false, uptimeMs: 0, subscriptions: 0 }));
  cluster.time.runFor(3_000);
  expect(transfer(leader, null)).toBe(`${followers[1 - position]} leads`);
});
