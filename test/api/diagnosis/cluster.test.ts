// What an operator reads in an incident: from what members say, or do not say, to a sentence that names the
// cause.

import type { Cluster, ClusterMember } from "../../../src/api/types.ts";
import { problemsOf, type View, type Survey } from "../../../src/api/diagnosis/cluster.ts";
import { thresholdOf } from "../../../src/api/diagnosis/condition.ts";
import { stateChecks } from "../../../src/api/diagnosis/states.ts";
import { expect, test } from "vitest";

const member = (id: string, fields: Partial<ClusterMember> = {}): ClusterMember => ({
  id,
  role: "follower",
  voter: true,
  clientUrl: `http://${id}:7401`,
  peerUrl: `http://${id}:7501`,
  reachable: true,
  lastContactMs: 3,
  matchIndex: 5_000,
  appliedIndex: 5_000,
  version: "1.0.0",
  canStop: true,
  diskWriteMs: null,
  eventLoopLagMs: null,
  peerTls: null,
  ...fields,
});

const cluster: Cluster = {
  clusterId: "c1",
  member: "n1",
  leader: "n1",
  term: 7,
  commitIndex: 5_000,
  appliedIndex: 5_000,
  revision: 5,
  quorum: 2,
  failuresTolerated: 1,
  weaknesses: [],
  members: [member("n1", { role: "leader" }), member("n2"), member("n3")],
  checks: [{ name: "leader", ok: true, detail: "" }],
};

const answers = (id: string, fields: Partial<Cluster> = {}, staleMs = 50): View => ({
  url: `http://${id}:7401`,
  cluster: { ...cluster, member: id, ...fields },
  staleMs,
});
const missing = (id: string, kind: "refused" | "silent" | "unreached" | "untrusted", why: string): View => ({
  url: `http://${id}:7401`,
  cluster: null,
  why,
  kind,
});
const weaknessesBy = (cause: "down" | "disk", ...ids: readonly string[]) =>
  ids.map((id) => ({ member: id, peer: null, cause, detail: "" }));
const refusesConnections = (id: string): View => missing(id, "unreached", "connection refused");
const told = (views: readonly View[], picture: Partial<Cluster> = {}): readonly string[] => {
  const seen: Survey = { views, cluster: { ...cluster, ...picture } };
  return problemsOf(seen).map(({ problem }) => problem);
};

test("a cluster that is well has no problems", () => {
  expect(told([answers("n1"), answers("n2"), answers("n3")])).toEqual([]);
});

test("a frozen member does not answer", () => {
  expect(
    told([
      answers("n1"),
      answers("n2"),
      missing("n3", "silent", "accepts connections, but has been silent for 0.8 s"),
    ]),
  ).toEqual(["n3 does not answer: http://n3:7401 accepts connections, but has been silent for 0.8 s."]);
});

test("a member with an expired certificate is not called down, because a restart would not help", () => {
  const expired = missing("n1", "untrusted", "its certificate has expired");
  const [problem] = problemsOf({ views: [expired, answers("n2"), answers("n3")], cluster });
  expect(problem?.problem).toBe("n1 cannot be asked (http://n1:7401: its certificate has expired).");
  expect(problem?.advice).toContain("Write a new certificate into the same file");
});

test("a leader that has just frozen is named, with what happens next", () => {
  const frozen = missing("n1", "silent", "accepts connections, but has been silent for 0.8 s");
  expect(told([frozen, answers("n2"), answers("n3")])[0]).toMatch(
    /^n1 does not answer: .* another member takes over/,
  );
});

test("a member that is down is told apart from one that only this machine does not reach", () => {
  const views = [answers("n1"), answers("n2"), refusesConnections("n3")];
  const away = [member("n1"), member("n2"), member("n3", { reachable: false, lastContactMs: 12_000 })];
  expect(told(views, { members: away, weaknesses: weaknessesBy("down", "n3") })).toEqual([
    "One more failure stops all writes: 2 of 3 voters can confirm a write, and 2 are needed.",
    "n3 is down (http://n3:7401: connection refused; last heard 12s ago).",
  ]);
  expect(told(views)).toEqual([
    "n3 cannot be reached from here (http://n3:7401: connection refused), but n1 hears from it.",
  ]);
});

test("behind a proxy, members are not called down only because this machine cannot reach them, nor is the leader", () => {
  const throughProxy = { ...answers("n2"), url: "http://registry.lan" };
  const seen = [refusesConnections("n1"), throughProxy, refusesConnections("n3")];
  expect(told(seen, { member: "n2" })).toEqual([
    "n1 cannot be reached from here (http://n1:7401: connection refused), but n2 hears from it.",
    "n3 cannot be reached from here (http://n3:7401: connection refused), but n1 hears from it.",
  ]);
});

test("a member that is starting says why it is not ready", () => {
  expect(told([answers("n1"), answers("n2"), missing("n3", "refused", "The member is starting.")])).toEqual([
    "n3 is not ready: The member is starting.",
  ]);
});

test("a member that is cut off is named with the age of its data", () => {
  expect(told([answers("n1"), answers("n2"), answers("n3", { leader: null }, 23_000)])).toEqual([
    "n3 is cut off from the other members: its data is 23 s old, and it takes no writes.",
  ]);
});

test("without a leader it says how many voters are missing", () => {
  const [first] = told(
    [answers("n1", { leader: null }), refusesConnections("n2"), refusesConnections("n3")],
    { leader: null },
  );
  expect(first).toBe(
    "There is no leader: nothing can be registered or changed, and reads are stale. 1 of 3 voters can be reached, and 2 are needed.",
  );
});

test("a full disk is told once, though every member says it", () => {
  const checks = [
    { name: "disk", ok: true, detail: "the disk of n2 is nearly full, so registrations are refused" },
  ];
  expect(told([answers("n1", { checks }), answers("n2", { checks }), answers("n3", { checks })])).toEqual([
    "The disk of n2 is nearly full, so registrations are refused.",
  ]);
});

test("a certificate that expires soon is told, with what to do", () => {
  const code = "certificate_expires" as const;
  const checks = [
    { name: "certificate", ok: true, code, detail: "the certificate n1.crt of n1 expires on 2027-01-02" },
  ];
  const views = [answers("n1", { checks }), answers("n2"), answers("n3")];
  expect(problemsOf({ views, cluster })).toEqual([
    {
      code: "certificate_expires",
      severity: "warning",
      problem: "The certificate n1.crt of n1 expires on 2027-01-02.",
      advice: expect.stringContaining("without a restart"),
    },
  ]);
});

test("a failed disk is told of its member", () => {
  const checks = [{ name: "disk", ok: false, detail: "the disk has failed" }];
  const weaknesses = weaknessesBy("disk", "n2");
  expect(told([answers("n1"), answers("n2", { checks }), answers("n3")], { weaknesses })).toEqual([
    "One more failure stops all writes: 2 of 3 voters can confirm a write, and 2 are needed.",
    "n2 is not ready: the disk has failed.",
  ]);
});

test("members that lag, run another version or belong to another cluster are told", () => {
  const members = [member("n1"), member("n2", { appliedIndex: 100 }), member("n3", { version: "2.0.0" })];
  const views = [answers("n1"), answers("n2"), answers("n3"), answers("x", { clusterId: "c2" })];
  expect(told(views, { members })).toEqual([
    "n2 is 4,900 log entries behind the leader.",
    "http://x:7401 belongs to another cluster (c2).",
    "The members run different versions: n1 1.0.0, n2 1.0.0, n3 2.0.0.",
  ]);
});

test("when a voter is missing and no other may fail, it says so, and which one to bring back", () => {
  const members = [member("n1"), member("n2"), member("n3", { reachable: false })];
  const weak = { members, failuresTolerated: 0, weaknesses: weaknessesBy("down", "n3") };
  const [first] = problemsOf({
    views: [answers("n1", weak), answers("n2"), refusesConnections("n3")],
    cluster: { ...cluster, ...weak },
  });
  expect(first?.problem).toBe(
    "One more failure stops all writes: 2 of 3 voters can confirm a write, and 2 are needed.",
  );
  expect(first?.advice).toMatch(/^Bring back n3 before/);
});

test("when the disks of two voters are full, nothing can be registered, though there is a leader", () => {
  const checks = [{ name: "disk", ok: false, detail: "the disk is full" }];
  const views = [answers("n1"), answers("n2", { checks }), answers("n3", { checks })];
  const weaknesses = weaknessesBy("disk", "n2", "n3");
  expect(problemsOf({ views, cluster: { ...cluster, weaknesses } })[0]).toMatchObject({
    code: "no_quorum",
    problem: "Nothing can be registered or changed: 1 of 3 voters can confirm a write, and 2 are needed.",
    advice: expect.stringMatching(/^Bring back n2 and n3\./),
  });
});

test("two voters that are both there are no problem, though none may fail", () => {
  const small = { members: [member("n1"), member("n2")], failuresTolerated: 0 };
  expect(told([answers("n1", small), answers("n2", small)], small)).toEqual([]);
});

test("a slow disk, a busy member and a wrong clock are told with their figures", () => {
  const members = [member("n1"), member("n2", { diskWriteMs: 20_000, eventLoopLagMs: 2_400 }), member("n3")];
  const views = [answers("n1"), answers("n2"), answers("n3")].map((view, index) => ({
    ...view,
    clockMs: index === 2 ? 45_000 : 300,
  }));
  expect(told(views, { members })).toEqual([
    "The disk of n2 takes 20s for a write.",
    "n2 is short of CPU: it has an event-loop lag of 2s.",
    "The clock of n3 is 45s ahead of the clock of n1.",
  ]);
});

test("a member that has exited because its state differs is reported once, and is not to be started as it is", () => {
  const checks = stateChecks({ id: "n1", differing: ["n3"], isWithMajority: true });
  const members = [member("n1", { role: "leader" }), member("n2"), member("n3", { reachable: false })];
  const views = [answers("n1", { checks }), answers("n2", { checks }), refusesConnections("n3")];
  const weaknesses = weaknessesBy("down", "n3");
  const problems = problemsOf({ views, cluster: { ...cluster, members, weaknesses } });
  expect(problems.map(({ code }) => code)).toEqual(["one_failure_left", "state_differs"]);
  expect(problems[1]?.advice).toMatch(/keeps its data in wrong-state.*members replace n3/);
});

test("closing the peer ports is called safe only when every member has reached every other with TLS", () => {
  const judged = (...reports: NonNullable<ClusterMember["peerTls"]>[]): readonly string[] => {
    const members = ["n1", "n2", "n3"].map((id, i) => member(id, { peerTls: reports[i] ?? null }));
    return problemsOf({ views: [], cluster: { ...cluster, members } }).map(
      ({ code, problem }) => `${code}: ${problem}`,
    );
  };
  const both = (...reached: string[]) => ({ mode: "both" as const, reached });
  const plain = { mode: "plain" as const, reached: [] };
  const tls = (...reached: string[]) => ({ mode: "tls" as const, reached });
  expect([judged(plain, plain, plain), judged(tls("n2", "n3"), tls("n1", "n3"), tls("n1", "n2"))]).toEqual([
    [],
    [],
  ]);
  expect([
    ...judged(both(), plain, plain),
    ...judged(both("n2", "n3"), both("n1", "n3")),
    ...judged(both("n2", "n3"), both("n1"), both("n1", "n2")),
    ...judged(tls("n2", "n3"), both("n1", "n3"), both("n1", "n2")),
    ...judged(tls("n2"), both("n1"), plain),
  ]).toEqual([
    "peer_tls_incomplete: Some members still talk to the others without TLS: n2, n3.",
    "peer_tls_incomplete: It is not known whether n3 can use TLS with the other members.",
    "peer_tls_incomplete: TLS does not work between all members: n2 to n3.",
    "peer_tls_ready: All members reach each other with TLS, but some still accept plain connections: n2, n3.",
    "peer_tls_mismatch: Members with only TLS (n1) cannot talk to members without a certificate (n3).",
  ]);
});

test.each([
  [thresholdOf("lagging_disk") - 1, 0, []],
  [thresholdOf("lagging_disk"), 0, ["The disk of n1 takes 500ms for a write."]],
  [2_500, 0, ["The disk of n1 takes 3s for a write."]],
  [1_022, 463, ["n1 is short of CPU: it has an event-loop lag of 463ms."]],
  [
    25_000,
    600,
    ["The disk of n1 takes 25s for a write.", "n1 is short of CPU: it has an event-loop lag of 600ms."],
  ],
])(
  "writes of %i ms with a lag of %i ms are blamed on the right part",
  (diskWriteMs, eventLoopLagMs, problems) => {
    expect(told([answers("n1")], { members: [member("n1", { diskWriteMs, eventLoopLagMs })] })).toEqual(
      problems,
    );
  },
);

test.each([
  ["kubernetes", "kubectl"],
  ["container", "docker"],
  ["systemd", "systemctl"],
  [undefined, "supervisor"],
] as const)("members on the platform %s are started with %s", (platform, tool) => {
  const members = [member("n1"), member("n2", { reachable: false }), member("n3", { reachable: false })];
  const views = [answers("n1"), refusesConnections("n2"), refusesConnections("n3")];
  const problems = problemsOf({ views, cluster: { ...cluster, leader: null, members, platform } });
  const tools = problems.flatMap(({ advice }) => advice.match(/kubectl|docker|systemctl|supervisor/g));
  expect(new Set(tools)).toEqual(new Set([tool]));
  expect(problems[0]?.advice.includes("kubectl rollcall recover")).toBe(platform === "kubernetes");
});

test("through a tunnel, members that are connected during an election are not called down", () => {
  const unresolved = ["n1", "n2", "n3"].map((id) =>
    missing(id, "unreached", "its host name cannot be resolved"),
  );
  const problems = told([{ ...answers("n1"), url: "http://localhost:7401" }, ...unresolved], {
    leader: null,
  });
  expect(problems[0]).toContain("3 of 3 voters can be reached");
  expect(problems.join()).not.toContain("is down");
});

test("a member is judged by the leader if another member answers at its address, as in a container", () => {
  const views = [{ ...answers("n1"), url: "http://n3:7401" }, answers("n2")];
  expect(told(views)).toEqual([expect.stringContaining("n3 cannot be reached from here")]);
  const members = [member("n1"), member("n2"), member("n3", { reachable: false })];
  expect(told(views, { members })).toContainEqual(expect.stringContaining("n3 is down"));
});

test("a backup folder that the systemd unit keeps read-only is explained", () => {
  const checks = [
    { name: "backup", ok: true, code: "backup_overdue", detail: "EROFS: read-only file system" } as const,
  ];
  const [problem] = problemsOf({ views: [answers("n1", { checks, platform: "systemd" })], cluster });
  expect(problem?.advice).toContain("ReadWritePaths");
});

test("a member that cannot be asked is still reported as behind, because the leader knows that", () => {
  const members = [member("n1"), member("n2"), member("n3", { appliedIndex: 1_000 })];
  expect(told([answers("n1"), answers("n2"), refusesConnections("n3")], { members })).toContain(
    "n3 is 4,000 log entries behind the leader.",
  );
});
