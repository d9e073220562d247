import { expect, test } from "vitest";
import type {
  BootstrapIdentity,
  PromiseQuestion,
} from "../../../src/cluster/replica/bootstrap/bootstrap-port.ts";
import {
  nextStep,
  refusal,
  type OwnIdentity,
  type Poll,
} from "../../../src/cluster/replica/bootstrap/bootstrap-rules.ts";

const list = ["n1", "n2", "n3"].map((id) => ({ id, peerUrl: `http://${id}` }));

function identity(id: string, fields: Partial<BootstrapIdentity> = {}): BootstrapIdentity {
  return {
    memberId: id,
    incarnation: `${id}-a`,
    peerUrl: `http://${id}`,
    clientUrl: `http://${id}/client`,
    clusterId: null,
    promisedClusterId: null,
    membership: null,
    membershipIndex: 0,
    ...fields,
  };
}

function membershipOf(...incarnations: readonly string[]): NonNullable<BootstrapIdentity["membership"]> {
  const members = incarnations.map((incarnation) => {
    const id = incarnation.slice(0, 2);
    return { id, incarnation, peerUrl: `http://${id}`, clientUrl: `http://${id}/client` };
  });
  return { voters: members.map(({ id }) => id), outgoing: [], learners: [], members };
}

function poll(
  own: Partial<OwnIdentity>,
  others: readonly Partial<BootstrapIdentity>[],
  rest?: Partial<Poll>,
): Poll {
  return {
    own: { ...identity("n1"), ...own },
    list,
    seen: others.map((fields, index) => {
      const id = fields.memberId ?? `n${index + 2}`;
      const peer = { id, peerUrl: `http://${id}` };
      return { peer, outcome: { kind: "response", response: identity(id, fields) } };
    }),
    replacedPromises: new Map(),
    calls: [],
    hasListened: true,
    ...rest,
  };
}

test("when all members are up, the founder draws a cluster id and asks them to replace the promises that it saw", () => {
  expect(nextStep(poll({}, [{}, { promisedClusterId: "old" }]))).toMatchObject({
    kind: "ask",
    drawsId: true,
    questions: [{ replaces: null }, { replaces: "old" }],
  });
});

test("a founder that crashed continues with the id that it had promised", () => {
  const step = nextStep(poll({ promisedClusterId: "c1" }, [{ promisedClusterId: "c1" }, {}]));
  expect(step).toMatchObject({
    kind: "ask",
    drawsId: false,
    questions: [{ peer: { id: "n3" }, replaces: null }],
  });
});

test("an id only replaces promises that the founder saw before it drew the id", () => {
  const seen = poll({ promisedClusterId: "c1" }, [{ promisedClusterId: "other" }, {}]);
  expect(nextStep(seen)).toMatchObject({ kind: "ask", drawsId: true });
  const replacedPromises = new Map([["n2", "other"]]);
  expect(nextStep({ ...seen, replacedPromises })).toMatchObject({ kind: "ask", drawsId: false });
});

test("the first membership has the addresses and incarnations that the members told", () => {
  const promised = { promisedClusterId: "c1" };
  expect(nextStep(poll(promised, [promised, { ...promised, incarnation: "n3-b" }]))).toEqual({
    kind: "create",
    membership: membershipOf("n1-a", "n2-a", "n3-b"),
  });
});

test("only the first member of the list creates the cluster", () => {
  const own = identity("n2");
  expect(nextStep(poll(own, [{ memberId: "n1" }, { memberId: "n3" }]))).toEqual({
    kind: "wait",
    why: "all 3 members are up: waiting for n1 to create the cluster",
  });
});

const running = { clusterId: "c1", membership: membershipOf("n1-a", "n2-a", "n3-a"), membershipIndex: 1 };

test.each([
  [
    "writes the first entry after its promise",
    { promisedClusterId: "c1" },
    running,
    { kind: "join", first: running.membership },
  ],
  [
    "joins with an empty log if the membership has changed since",
    { promisedClusterId: "c1" },
    { ...running, membershipIndex: 9 },
    { kind: "join", first: null },
  ],
  [
    "joins with an empty log if it was added later",
    {},
    { ...running, membershipIndex: 9 },
    { kind: "join", first: null },
  ],
  ["does not join if it has made a later promise", { promisedClusterId: "c2" }, running, { kind: "wait" }],
  ["is wiped if the cluster knows another incarnation", { incarnation: "n1-b" }, running, { kind: "wiped" }],
  [
    "is not a member if the cluster does not know it",
    {},
    { ...running, membership: membershipOf("n2-a") },
    { kind: "notMember" },
  ],
  ["waits if that member does not know the membership yet", {}, { clusterId: "c1" }, { kind: "wait" }],
])("a member that meets one of a running cluster %s", (_, own, met, step) => {
  expect(nextStep(poll(own, [met, {}]))).toMatchObject(step);
});

test("one answer that holds this incarnation is enough, because other members may be behind", () => {
  const behind = { ...running, membership: membershipOf("n1-old", "n2-a") };
  expect(nextStep(poll({}, [behind, { ...running, membershipIndex: 5 }]))).toMatchObject({ kind: "join" });
});

test("a list with members of two clusters is reported as wrong", () => {
  const step = nextStep(poll({}, [running, { ...running, clusterId: "c2" }]));
  expect(step).toMatchObject({ kind: "wait", why: expect.stringContaining("different clusters") as unknown });
});

const question: PromiseQuestion = {
  clusterId: "c1",
  founder: { id: "n1", incarnation: "n1-a" },
  replaces: null,
  members: list,
};

test.each([
  ["is accepted before any other promise", {}, {}, /^accepted$/],
  [
    "is accepted if it names the promise that it replaces",
    { promisedClusterId: "c0" },
    { replaces: "c0" },
    /^accepted$/,
  ],
  ["that comes late is refused", { promisedClusterId: "c2" }, {}, /promised to join another cluster since/],
  [
    "is refused by a member that belongs to a cluster",
    { clusterId: "c0" },
    {},
    /already belongs to cluster c0/,
  ],
  ["from another list is refused", {}, { members: list.slice(0, 2) }, /the list must be the same/],
  [
    "from a list in another order is refused",
    {},
    { members: list.toReversed() },
    /with the same member first/,
  ],
  [
    "from a member that is not the first of the list is refused",
    {},
    { founder: { id: "n3", incarnation: "x" } },
    /the list must be the same/,
  ],
  [
    "from a process with the same id is refused",
    {},
    { founder: { id: "n2", incarnation: "x" } },
    /two processes/,
  ],
])("a request for a promise %s", (_, own, asked, reason) => {
  const why = refusal({ ...identity("n2"), ...own }, list, { ...question, ...asked });
  expect(why ?? "accepted").toMatch(reason);
});

test("a founder creates nothing before it has listened, or once a member that is not listed has called", () => {
  const call = { from: "n4", clusterId: "old", incarnation: "n1-lost" };
  expect(nextStep(poll({}, [{}, {}])).kind).toBe("ask");
  expect(nextStep(poll({}, [{}, {}], { hasListened: false })).kind).toBe("wait");
  expect(nextStep(poll({}, [{}, {}], { calls: [call] }))).toEqual({ kind: "called", call });
});

test("a founder joins the cluster that calls it by its present incarnation", () => {
  const calls = [null, identity("n1").incarnation].map((incarnation) => ({
    from: "n4",
    clusterId: "old",
    incarnation,
  }));
  expect(nextStep(poll({}, [], { calls }))).toEqual({ kind: "join", clusterId: "old", first: null });
});

const backup = { clusterId: "old", last: { term: 2, index: 50 }, isSurvivor: false };
const survivor = { ...backup, isSurvivor: true };
const later = { ...survivor, last: { term: 3, index: 40 } };

test.each([
  ["only n3 has a seed", [null, null, backup], "waiting for n3 to create"],
  ["n2 and n3 have the same backup", [null, backup, backup], "waiting for n2 to create"],
  ["n3 has survived with a later term", [survivor, null, later], "waiting for n3 to create"],
  [
    "n2 knows of the latest revocations",
    [
      { ...backup, tokensAt: { term: 2, index: 60 } },
      { ...backup, tokensAt: { term: 3, index: 55 } },
      backup,
    ],
    "waiting for n2 to create",
  ],
  ["a chosen backup is older than another seed", [backup, null, later], "different states"],
  ["the seeds are of two clusters", [survivor, null, { ...later, clusterId: "other" }], "different states"],
] as const)("the first member creates no cluster if %s", (_, [first, ...others], why) => {
  const step = nextStep(
    poll(
      { seed: first },
      others.map((seed) => ({ seed })),
    ),
  );
  expect(step).toMatchObject({ kind: "wait", why: expect.stringContaining(why) as unknown });
});

test("a restore goes on although one member has no restored state", () => {
  expect(nextStep(poll({ seed: backup }, [{ seed: null }, { seed: backup }])).kind).toBe("ask");
});

test("a member that should join says why it cannot talk to the cluster's members", () => {
  const outcome = { kind: "refused", reason: "n2 runs 1.3.0" } as const;
  const seen = [{ peer: list[1]!, outcome }];
  expect(nextStep(poll({}, [], { list: [], seen }))).toEqual({ kind: "wait", why: "n2 runs 1.3.0" });
});

test("a member with a seed promises only to a founder that has it, wherever that is in the list", () => {
  const own = identity("n2", { seed: backup });
  const asked = { clusterId: "c", founder: { id: "n1", incarnation: "n1-a" }, replaces: null, members: list };
  expect(refusal(own, list, asked)).toContain("has a restored state that n1 lacks");
  expect(refusal(own, list, { ...asked, seed: later })).not.toBeNull();
  expect(
    refusal(own, list, { ...asked, founder: { id: "n3", incarnation: "n3-a" }, seed: backup }),
  ).toBeNull();
});

test("a member joins a restored cluster as a learner, so that it cannot be elected without the state", () => {
  const founder = { clusterId: "c", membership: membershipOf("n1-a", "n2-a", "n3-a"), membershipIndex: 2 };
  expect(nextStep(poll({ promisedClusterId: "c" }, [{}, founder]))).toMatchObject({
    kind: "join",
    first: { voters: ["n3"], learners: ["n1", "n2"] },
  });
});

test("no empty cluster begins beside data that a restore has set aside, but a restored one does", () => {
  const own = { setAside: "/data/before-restore.1" };
  expect(nextStep(poll(own, [{}, {}])).kind).toBe("wait");
  expect(nextStep(poll({ ...own, seed: backup }, [{ seed: null }, { seed: null }])).kind).toBe("ask");
  const asked = { clusterId: "c", founder: { id: "n1", incarnation: "n1-a" }, replaces: null, members: list };
  expect(refusal({ ...identity("n2"), ...own }, list, asked)).toContain("restore again");
  expect(refusal({ ...identity("n2"), ...own }, list, { ...asked, seed: backup })).toBeNull();
});

test("a restored member names the machine that was forgotten, unless the old cluster works", () => {
  const beside = (phase: "idle" | "working") => {
    const standing = { phase, lineage: "old", restoredAgoMs: null, idleMs: 0 };
    const old = { clusterId: "old", membership: membershipOf("n1-b", "n2-b", "n3-a"), standing };
    return nextStep(poll({ seed: backup }, [{}, old]));
  };
  expect(beside("idle")).toEqual({
    kind: "wait",
    why: "the restore is incomplete: stop n3, and restore there too, unless that is the cluster to keep",
  });
  expect(beside("working").kind).toBe("wiped");
});
