import { expect, test } from "vitest";
import { problemsOf, headline, type View } from "../../../src/api/diagnosis/cluster.ts";
import {
  canStop,
  failuresTolerated,
  spareVoters,
  type Weakness,
} from "../../../src/api/diagnosis/tolerance.ts";
import { obstacleToStop } from "../../../src/api/diagnosis/weaknesses.ts";
import type { Cluster } from "../../../src/api/types.ts";
import { seededRandom } from "../../support/random.ts";

const ids = (count: number): string[] => Array.from({ length: count }, (_, index) => `n${index + 1}`);
const plain = (count: number) => ({ voters: ids(count), outgoing: [] });
const own = (member: string, cause: Weakness["cause"]): Weakness => ({
  member,
  peer: null,
  cause,
  detail: `${member} is ${cause}`,
});
const pair = (member: string, peer: string, cause: Weakness["cause"] = "connection"): Weakness => ({
  member,
  peer,
  cause,
  detail: "why",
});

test("the spare voters are those of the largest group that trying every group finds", () => {
  const random = seededRandom(1);
  for (let round = 0; round < 300; round += 1) {
    const voters = ids(1 + (round % 7));
    const weaknesses = voters.flatMap((one) => [
      ...(random() < 0.1 ? [own(one, "down")] : []),
      ...voters.filter((other) => other !== one && random() < 0.12).map((other) => pair(one, other)),
    ]);
    const sizes = Array.from({ length: 2 ** voters.length }, (_, bits) =>
      voters.filter((_id, place) => bits & (1 << place)),
    )
      .filter(
        (group) =>
          !weaknesses.some(({ member, peer }) => group.includes(member) && group.includes(peer ?? member)),
      )
      .map(({ length }) => length);
    const quorum = Math.floor(voters.length / 2) + 1;
    expect(spareVoters({ voters, outgoing: [] }, weaknesses)).toBe(Math.max(...sizes) - quorum);
  }
});

test("during a membership change the weaker half decides, and learners never count", () => {
  expect(failuresTolerated({ voters: ids(5), outgoing: ids(4) }, [])).toBe(1);
  expect(failuresTolerated(plain(3), [own("n4", "down"), pair("n1", "n4")])).toBe(1);
});

test("the member at fault can be stopped, and no other", () => {
  const weaknesses = [pair("n1", "n3", "secret"), pair("n2", "n3", "secret")];
  expect(ids(3).map((id) => canStop(id, plain(3), weaknesses))).toEqual([false, false, true]);
  expect(canStop("n1", plain(3), [pair("n2", "n3", "unknown")])).toBe(false);
  expect(canStop("n1", plain(1), [])).toBe(false);
});

function clusterWith(size: number, weaknesses: readonly Weakness[]): Cluster {
  const members = ids(size).map((id) => ({
    id,
    role: id === "n1" ? ("leader" as const) : ("follower" as const),
    voter: true,
    canStop: canStop(id, plain(size), weaknesses),
    clientUrl: `http://${id}:7401`,
    peerUrl: `http://${id}:7501`,
    reachable: !weaknesses.some(({ member, cause }) => member === id && cause === "down"),
    lastContactMs: 3,
    matchIndex: 9,
    appliedIndex: 9,
    version: "1.4.0",
    diskWriteMs: null,
    eventLoopLagMs: null,
    peerTls: null,
  }));
  const log = { term: 7, commitIndex: 9, appliedIndex: 9, revision: 5 };
  const tolerance = {
    quorum: (size + 1) / 2,
    failuresTolerated: failuresTolerated(plain(size), weaknesses),
    weaknesses,
  };
  return { clusterId: "c1", member: "n1", leader: "n1", ...log, ...tolerance, members, checks: [] };
}

/** `differing`: what single members respond, or null for one that is down. */
function doctor(cluster: Cluster, differing: Readonly<Record<string, Partial<Cluster> | null>> = {}) {
  const views = cluster.members.map(({ id, clientUrl: url }): View => {
    const fields = differing[id];
    if (fields === null) return { url, cluster: null, why: "connection refused", kind: "unreached" };
    return {
      url,
      cluster: { ...cluster, member: id, ...fields },
      staleMs: fields?.leader === null ? 9_000 : 0,
    };
  });
  return problemsOf({ views, cluster });
}

test("a pair that cannot connect is named once, with the most telling cause", () => {
  const problems = doctor(clusterWith(3, [pair("n2", "n3"), pair("n3", "n2", "certificate")]));
  expect(problems.map(({ problem }) => problem)).toEqual([
    "One failure or restart can stop all writes: there is no new connection between n3 and n2.",
    "n3 cannot open a new connection to n2 (certificate): why.",
  ]);
});

test("five members with one such pair get a warning, and still tolerate one failure", () => {
  const cluster = clusterWith(5, [pair("n2", "n3")]);
  const problems = doctor(cluster);
  expect([problems.map(({ code }) => code), headline(cluster, problems)]).toEqual([
    ["peer_unreachable"],
    "Tolerates 1 failure",
  ]);
});

test("what has not been tried yet raises no alarm, and is not called healthy", () => {
  const cluster = clusterWith(3, [pair("n2", "n3", "unknown")]);
  expect([doctor(cluster), headline(cluster, [])]).toEqual([[], "Fault tolerance is not known yet"]);
});

test("the connections of a member that is down are no problem of their own", () => {
  const cluster = clusterWith(5, [own("n5", "down"), pair("n1", "n5"), pair("n2", "n5", "name")]);
  expect(doctor(cluster, { n5: null }).map(({ code }) => code)).toEqual(["member_down"]);
  expect(obstacleToStop(cluster.members[0]!, cluster)).toBeNull();
});

test("a member that is cut off by its disk or its secret is not blamed on the network", () => {
  const checks = [
    { name: "leader", ok: false, detail: "no leader", code: "member_cut_off" as const },
    { name: "disk", ok: false, detail: "the folder is gone", code: "disk_failed" as const },
  ];
  const ofDisk = doctor(clusterWith(3, [own("n3", "disk")]), { n3: { leader: null, checks } });
  expect(ofDisk.map(({ code }) => code)).toEqual(["one_failure_left", "disk_failed"]);
  const ofSecret = doctor(clusterWith(3, [own("n3", "down"), pair("n1", "n3", "secret")]), {
    n3: { leader: null },
  });
  expect(ofSecret.slice(1).map(({ advice }) => advice)).toEqual([
    expect.stringContaining("--peer-secret-file"),
    expect.stringContaining("--peer-secret-file"),
  ]);
});

test("a voter that responds and gets no entries is behind, however few it lacks", () => {
  expect(doctor(clusterWith(3, [own("n3", "behind")])).map(({ code }) => code)).toEqual([
    "one_failure_left",
    "member_behind",
  ]);
});

test("a member that is heard, but that nobody can connect to, is not called harmless", () => {
  const advice = (weaknesses: readonly Weakness[]) =>
    doctor(clusterWith(3, weaknesses), { n3: null }).find(({ code }) => code === "member_not_reached")
      ?.advice;
  expect([advice([]), advice([pair("n1", "n3")])]).toEqual([
    expect.stringContaining("not affected"),
    expect.stringContaining("no copy of it"),
  ]);
});

test("when a majority has lost log entries, doctor does not blame the network for the missing leader", () => {
  const checks = [{ name: "vote", ok: false, detail: "may have lost entries" }];
  const [first] = doctor({ ...clusterWith(3, []), leader: null }, { n2: { checks }, n3: { checks } });
  expect(first).toMatchObject({
    code: "no_leader",
    advice: expect.stringMatching(/^n2 and n3 may have lost.*recover/),
  });
});
