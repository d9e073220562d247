import { expect, test } from "vitest";
import type { Cluster, ClusterMember } from "../../../src/api/types.ts";
import { forBanner, oldDataInWords, problemsOfCluster } from "../../../src/console/cluster/cluster-state.ts";
import { verdict, type Code } from "../../../src/api/diagnosis/verdict.ts";
import { headline } from "../../../src/api/diagnosis/cluster.ts";
import { ifStopped } from "../../../src/api/diagnosis/weaknesses.ts";

function member(id: string, changes: Partial<ClusterMember> = {}): ClusterMember {
  const urls = { clientUrl: `http://${id}:7401`, peerUrl: `http://${id}:7501` };
  const progress = { lastContactMs: 20, matchIndex: 9, appliedIndex: 9, version: "1.4.0" };
  const health = { canStop: true, diskWriteMs: null, eventLoopLagMs: null, peerTls: null };
  return { id, role: "follower", voter: true, reachable: true, ...urls, ...progress, ...health, ...changes };
}

function cluster(members: readonly ClusterMember[], changes: Partial<Cluster> = {}): Cluster {
  const indexes = { term: 3, commitIndex: 9, appliedIndex: 9, revision: 5 };
  const tolerance = { quorum: 2, failuresTolerated: 1, weaknesses: [], checks: [] };
  return { clusterId: "c", member: "n1", leader: "n1", ...indexes, ...tolerance, members, ...changes };
}

/** What the page knows of this cluster. */
function known(
  picture: Cluster,
  more: Partial<Parameters<typeof problemsOfCluster>[0]> = {},
): Parameters<typeof problemsOfCluster>[0] {
  return { cluster: picture, staleMs: 0, memberFailure: null, ...more };
}

test("a healthy cluster says what it can lose, and what happens when one member stops", () => {
  const healthy = cluster([member("n1", { role: "leader" }), member("n2"), member("n3")]);
  expect(problemsOfCluster(known(healthy))).toEqual([]);
  expect(headline(healthy, [])).toBe("Healthy. Tolerates 1 failure");
  const [leader, follower] = healthy.members;
  if (leader === undefined || follower === undefined) throw new Error("there are three members");
  expect(ifStopped(leader, healthy)).toBe(
    "Another member becomes leader. Writes go on; until it is back, one more failure stops them.",
  );
  expect(ifStopped(follower, healthy)).toBe("Writes go on; until it is back, one more failure stops them.");
});

test("with one member down, the next one stops writes", () => {
  const members = [member("n1", { role: "leader" }), member("n2"), member("n3", { reachable: false })];
  const weaknesses = [{ member: "n3", peer: null, cause: "down", detail: "n3 does not respond" }] as const;
  const weak = cluster(members, { failuresTolerated: 0, weaknesses });
  const problems = problemsOfCluster(known(weak));
  expect(problems.map(({ member: id, state }) => [id, state])).toEqual([
    [undefined, undefined],
    ["n3", "down"],
  ]);
  expect(headline(weak, problems)).toBe("One more failure stops writes");
  expect(members.slice(0, 2).map((one) => ifStopped(one, weak))).toEqual([
    "Writes may stop until it is back: n3 does not respond.",
    "Writes may stop until it is back: n3 does not respond.",
  ]);
});

test("a member that is cut off says so, and does not claim that the others are down", () => {
  const others = [member("n2", { reachable: false }), member("n3", { reachable: false })];
  const alone = cluster([member("n1"), ...others], { leader: null });
  const problems = problemsOfCluster(known(alone, { staleMs: 9_000 }));
  expect(problems).toMatchObject([{ code: "no_leader", member: "n1", state: "cut off" }]);
  expect(problems[0]?.problem).toBe(
    "n1 is cut off. It reaches 1 of 3 voters, and 2 are needed. It takes no writes, and its data is 9 s old.",
  );
});

test("a page whose member died does not call the cluster healthy", () => {
  const healthy = cluster([member("n1", { role: "leader" }), member("n2"), member("n3")]);
  const memberFailure = {
    dataMs: Date.now() - 10_000,
    error: { status: 0, message: "The member does not answer." },
  };
  const problems = problemsOfCluster(known(healthy, { memberFailure }));
  expect(problems).toMatchObject([{ code: "no_answer", member: "n1", state: "no answer" }]);
  expect(headline(healthy, problems)).toBe("n1 does not answer");
});

test("the banner has each kind of critical problem once, keeps the hold of its namespace, and has no other warning", () => {
  const one = (code: Code, problem: string, more = {}) => verdict(code, { problem, advice: "", ...more });
  const problems = [
    one("expiry_held", "pay is held", { namespace: "pay" }),
    one("expiry_held", "shop is held", { namespace: "shop" }),
    one("member_down", "n3 is down"),
    one("one_failure_left", "one is left"),
    one("disk_full", "n1 is full"),
    one("disk_full", "n2 is full"),
  ];
  expect(forBanner(problems, "shop").map(({ problem }) => problem)).toEqual([
    "one is left",
    "n1 is full",
    "shop is held",
  ]);
});

test("old data is dated by the source that has been silent for the longest", () => {
  const nowMs = Date.parse("2026-05-04T10:00:00Z");
  const failure = (dataMs: number | null, message: string) => ({ dataMs, error: { status: 503, message } });
  const [list, watch] = [failure(nowMs - 5_000, "Busy."), failure(nowMs - 30_000, "No room for a watch.")];
  expect(oldDataInWords([failure(null, "Busy."), list, watch], 0, nowMs)).toBe(
    `Old data: what you see is from ${new Date(nowMs - 30_000).toLocaleTimeString()}. No room for a watch.`,
  );
  expect(oldDataInWords([failure(null, "Busy.")], 0, nowMs)).toBe(
    "A part of this page could not be loaded. Busy.",
  );
});

test("a member without a leader has old data although it responds, and a healthy one has none", () => {
  expect(oldDataInWords([], 24_000, 0)).toBe("Old data: this member's data is 24 s old.");
  expect(oldDataInWords([], 100, 0)).toBeNull();
});
