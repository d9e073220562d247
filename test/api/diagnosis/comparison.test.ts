import { expect, test } from "vitest";
import { problemsOf, problemsSeenByOne, type View } from "../../../src/api/diagnosis/cluster.ts";
import { compareMembers } from "../../../src/api/diagnosis/comparison.ts";
import type { Cluster, MemberSetup } from "../../../src/api/types.ts";

const usual: MemberSetup = {
  tokens: true,
  tokenFile: { tokens: 2, hash: "a", secretsHash: "s" },
  gateways: ["consul"],
};
const open: MemberSetup = { tokens: false, gateways: ["consul"] };

/** n1, n2 and so on, with these hosts in their peer URLs. */
function clusterAt(hosts: readonly string[], learners: readonly string[] = []): Cluster {
  const members = hosts.map((host, i) => ({
    id: `n${i + 1}`,
    role: "follower" as const,
    voter: !learners.includes(`n${i + 1}`),
    clientUrl: `http://n${i + 1}:7401`,
    peerUrl: `http://${host}:${7501 + i}`,
    reachable: true,
    lastContactMs: 3,
    matchIndex: 5,
    appliedIndex: 5,
    version: "1.4.0",
    canStop: true,
    diskWriteMs: null,
    eventLoopLagMs: null,
    peerTls: null,
  }));
  const quorum = Math.floor((hosts.length - learners.length) / 2) + 1;
  const progress = { term: 1, commitIndex: 5, appliedIndex: 5, revision: 5 };
  return {
    clusterId: "c1",
    member: "n1",
    leader: "n1",
    ...progress,
    quorum,
    failuresTolerated: 1,
    members,
    checks: [],
    weaknesses: [],
  };
}

const three = clusterAt(["n1", "n2", "n3"]);

/** What is found if n1, n2 and n3 respond like this. A number is an HTTP error. */
function found(...setups: readonly (MemberSetup | undefined | number)[]) {
  const views = setups.map((setup, i): View => {
    const { id, clientUrl: url } = three.members[i]!;
    return typeof setup === "number"
      ? { url, cluster: null, kind: "refused", status: setup, why: "No." }
      : { url, cluster: { ...three, member: id, setup }, staleMs: 0 };
  });
  const cluster = views.find((view) => view.cluster !== null)!.cluster!;
  const { remarks, notCompared } = compareMembers(views, cluster);
  return {
    problems: problemsOf({ views, cluster }).map(({ code, member }) => `${code} ${member}`),
    remarks: remarks.map(({ problem }) => problem),
    notCompared,
  };
}

const nothing = { problems: [], remarks: [], notCompared: [] };

const onHosts = (...given: Parameters<typeof clusterAt>): readonly string[] =>
  compareMembers([], clusterAt(...given)).remarks.map(({ problem }) => problem);

test("equal members give no finding, with tokens or without, also in the eyes of one member", () => {
  expect(found(usual, usual, usual)).toEqual(nothing);
  expect(found(open, open, open)).toEqual(nothing);
  expect(problemsSeenByOne({ ...three, setup: open }, 0)).toEqual([]);
});

test("a member without tokens is a problem, also if the others show theirs only by a refusal", () => {
  expect(found(usual, usual, open)).toEqual({ ...nothing, problems: ["tokens_off n3"] });
  expect(found(401, 401, open).problems).toEqual(["token_refused n1", "token_refused n2", "tokens_off n3"]);
});

test("a member that is starting is not taken for one with tokens", () => {
  expect(found(open, open, 503).problems).toEqual(["member_not_ready n3"]);
});

test("token files are named as not compared if the token may not see them", () => {
  const hidden = { ...usual, tokenFile: undefined };
  expect(found(hidden, hidden, hidden)).toEqual({
    ...nothing,
    notCompared: [expect.stringContaining("the token files")],
  });
});

test("token files that differ only in a secret are a problem, also beside a member that reports no secrets", () => {
  const withSecrets = (secretsHash?: string) => ({
    ...usual,
    tokenFile: { tokens: 2, hash: "a", secretsHash },
  });
  expect(found(usual, withSecrets("t"), withSecrets()).problems).toEqual([
    expect.stringMatching(/^token_files_differ/),
  ]);
  expect(found(usual, usual, withSecrets())).toEqual({
    ...nothing,
    notCompared: [expect.stringContaining("the secrets in the token files of n3.")],
  });
});

test("different token files are a problem, and different gateways are remarks that name both sides", () => {
  const other = {
    tokens: true,
    tokenFile: { tokens: 1, hash: "b", secretsHash: "t" },
    gateways: ["etcd", "dns"],
  };
  expect(found(usual, other, usual)).toEqual({
    ...nothing,
    problems: [expect.stringMatching(/^token_files_differ/)],
    remarks: [
      "The members run different gateways. consul: on at n1, n3, and off at n2.",
      "The members run different gateways. etcd, dns: on at n2, and off at n1, n3.",
    ],
  });
});

test("a member of another cluster is not compared", () => {
  const views = [
    { url: "http://n1:7401", cluster: { ...three, setup: usual }, staleMs: 0 },
    {
      url: "http://other:7401",
      cluster: { ...three, clusterId: "c2", member: "n2", setup: open },
      staleMs: 0,
    },
  ];
  expect(problemsOf({ views, cluster: three }).map(({ code }) => code)).not.toContain("tokens_off");
});

test("voters on one host are named, with what its failure would do", () => {
  expect(onHosts(["a.test", "b.test", "B.test"])).toEqual([
    "The voters n2, n3 share the host b.test. If it fails, writes stop.",
  ]);
  expect(onHosts(["[fd00::1]", "[fd00::1]", "c", "d", "e"])).toEqual([
    "The voters n1, n2 share the host fd00::1. If it fails, the cluster loses 2 of its 5 voters at once.",
  ]);
});

test("loopback, learners, and the names of containers and pods are no shared host", () => {
  for (const host of ["127.0.0.1", "127.0.0.2", "localhost", "[::1]"])
    expect(onHosts([host, host, host])).toEqual([]);
  expect(onHosts(["a", "b", "c", "c"], ["n4"])).toEqual([]);
  expect(onHosts(["n1", "n2", "n3"])).toEqual([]);
  expect(onHosts([0, 1, 2].map((i) => `rollcall-${i}.rollcall-members.default.svc`))).toEqual([]);
});
