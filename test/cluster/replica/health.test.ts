// Whole clusters with slow, hanging and full disks, slow event loops, and states that differ.

import { beforeEach, expect, test } from "vitest";
import type { Checkpoint } from "../../../src/cluster/replica/ports.ts";
import { defaultReplicaSettings } from "../../../src/cluster/replica/settings.ts";
import { aKey, deregister, register } from "../../support/values/commands.ts";
import { put, transaction } from "../../state/keyspace/keys.ts";
import { seededRandom } from "../../support/random.ts";
import { VirtualCluster } from "../../support/clusters/virtual-cluster.ts";

const settings = { diskSoftBytes: 1_000, diskReserveBytes: 100, hashEveryEntries: 8 };

let cluster: VirtualCluster;

beforeEach(() => {
  cluster = new VirtualCluster({ members: 3, random: seededRandom(11), settings });
});

function write(at: string, count: number): void {
  for (let i = 0; i < count; i += 1) cluster.mustSubmit(at, register(`a${i % 5}`, { weight: 1 + (i % 90) }));
}

let newcomers = 0;

function refused(at: string, id = `new-${(newcomers += 1)}`): string {
  const end = cluster.submit(at, register(id), { timeoutMs: 200 });
  return end.kind === "error" ? `${end.error.code}: ${end.error.message}` : "applied";
}

test("a leader with a slow disk transfers leadership to the member with the fastest disk, once", () => {
  const leader = cluster.waitForLeader();
  const [one = "", other = ""] = cluster.ids.filter((id) => id !== leader);
  cluster.disks.get(leader)!.syncMs = 200;
  cluster.disks.get(one)!.syncMs = 20;
  write(leader, 20);
  cluster.time.runUntil(() => cluster.replica(other).isLeader, 10_000, `${other} leads`);

  // The new leader becomes as slow, and the old one fast again: within a minute there is no second transfer.
  expect(transfers()).toBe(1);
  cluster.disks.get(leader)!.syncMs = 200;
  write(other, 20);
  cluster.time.runFor(5_000);
  expect(transfers()).toBe(1);
  expect(cluster.replica(other).isLeader).toBe(true);
});

test("a leadership transfer that failed is soon followed by one to another member", () => {
  const leader = cluster.waitForLeader();
  const [one = "", other = ""] = cluster.ids.filter((id) => id !== leader);
  cluster.disks.get(leader)!.syncMs = 200;
  // The fastest member never gets the message that it should start an election.
  cluster.messageFilter = ({ type, to }) => type !== "timeoutNow" || to !== one;
  cluster.disks.get(other)!.syncMs = 20;
  write(leader, 20);
  const aborted = (): boolean =>
    cluster.events.some(({ event }) => event.kind === "transferAborted" && event.to === one);
  cluster.time.runUntil(aborted, 10_000, `the hand-over to ${one} is given up`);
  cluster.time.runUntil(() => cluster.replica(other).isLeader, 10_000, `${other} leads`);
  expect(transfers()).toBe(2);
});

test.each([1, 3])(
  "a leader with a slow event loop is not taken for one with a slow disk (%d rounds a write)",
  (stepsPerWrite) => {
    const leader = cluster.waitForLeader();
    for (const disk of cluster.disks.values()) disk.syncMs = 2;
    cluster.disks.get(leader)!.stepsPerWrite = stepsPerWrite;
    cluster.slowDown(leader, 200);
    write(leader, 20);
    cluster.time.runFor(10_000);
    expect(cluster.events.filter(({ event }) => event.kind === "transferStarted")).toEqual([]);
    expect(cluster.replica(leader).isLeader).toBe(true);
  },
);

/** How many leadership transfers have started. */
function transfers(): number {
  return cluster.events.filter(({ event }) => event.kind === "transferStarted").length;
}

function waitForOtherLeader(than: string): string {
  const others = cluster.ids.filter((id) => id !== than);
  cluster.time.runUntil(() => others.some((id) => cluster.replica(id).isLeader), 20_000, "another leader");
  return cluster.waitForLeader();
}

test("a leader with a high event-loop lag transfers leadership to a member without, once", () => {
  const leader = cluster.waitForLeader();
  cluster.slowDown(leader, 320);
  const next = waitForOtherLeader(leader);
  expect(transfers()).toBe(1);

  // An operator transfers leadership back: within a minute the member keeps it.
  cluster.replica(next).admin.transferLeadership(leader, 5_000, () => {});
  cluster.time.runUntil(() => cluster.replica(leader).isLeader, 5_000, "the late member leads again");
  cluster.time.runFor(30_000);
  expect(transfers()).toBe(2);
});

test("a leader stays when all members have the same event-loop lag", () => {
  const leader = cluster.waitForLeader();
  for (const id of cluster.ids) cluster.slowDown(id, 320);
  cluster.time.runFor(20_000);
  expect(transfers()).toBe(0);
  expect(cluster.replica(leader).isLeader).toBe(true);
});

test("a leader that applies entries too slowly transfers leadership to a faster member", () => {
  const raft = { ...defaultReplicaSettings.raft, applyEntriesMax: 1 };
  const oneByOne = { raft, entryCommandsMax: 1 };
  cluster = new VirtualCluster({ members: 3, random: seededRandom(11), settings: oneByOne });
  const leader = cluster.waitForLeader();
  const [follower = ""] = cluster.ids.filter((id) => id !== leader);
  // Its event-loop lag is below the threshold, but each turn applies one entry while more than one is
  // committed.
  cluster.overload(leader, 100);
  const write = { timeoutMs: 1_000, idempotencyKey: null, by: null };
  for (let i = 0; transfers() === 0 && i < 1_000; i += 1) {
    cluster.replica(follower).writes.submit(register(`a${i % 7}`, { weight: i % 90 }), write, () => {});
    cluster.time.runFor(20);
  }
  expect(waitForOtherLeader(leader)).not.toBe(leader);
  expect(transfers()).toBe(1);
});

test("a leader stays when all disks are equally slow", () => {
  const leader = cluster.waitForLeader();
  for (const disk of cluster.disks.values()) disk.syncMs = 150;
  write(leader, 20);
  cluster.time.runFor(10_000);
  expect(cluster.replica(leader).isLeader).toBe(true);
});

test("a member whose disk hangs neither leads nor starts elections, until the disk works again", () => {
  const leader = cluster.waitForLeader();
  cluster.mustSubmit(leader, register("a"));
  cluster.time.runFor(3_000);
  cluster.disks.get(leader)!.isHanging = true;
  cluster.time.runUntil(
    () => cluster.running.some((id) => id !== leader && cluster.replica(id).isLeader),
    defaultReplicaSettings.diskStallMs + 8_000,
    "another leader",
  );
  const next = cluster.waitForLeader();
  cluster.mustSubmit(next, register("b"));

  // Alone with its hanging disk, the member does not start an election.
  const before = cluster.events.length;
  cluster.isolate(leader);
  cluster.time.runFor(10_000);
  const campaigns = cluster.events.slice(before).filter(({ member, event }) => {
    return member === leader && event.kind === "roleChanged" && event.role !== "follower";
  });
  expect(campaigns).toEqual([]);

  cluster.heal();
  cluster.disks.get(leader)!.isHanging = false;
  cluster.waitForAgreement();
  expect(
    cluster
      .replica(leader)
      .readiness()
      .find(({ name }) => name === "disk")?.ok,
  ).toBe(true);
});

test("with little free disk space, registrations are refused everywhere, and deregistrations work", () => {
  const leader = cluster.waitForLeader();
  const [follower = ""] = cluster.ids.filter((id) => id !== leader);
  cluster.mustSubmit(leader, register("a"));
  cluster.mustSubmit(leader, transaction([put("etcd/provider", "1")]));
  cluster.freeBytes = () => 999;
  cluster.time.runFor(3_000);
  expect(refused(leader)).toContain(`storage_full: the disk of ${leader}`);
  expect(refused(follower)).toContain(`storage_full: the disk of ${follower}`);
  // Processes that restart, or become ready, are not new.
  cluster.mustSubmit(follower, { ...register("a"), session: "restarted" });
  const lease = { id: "etcd/1", ttlMs: 30_000, atEnd: "delete", data: new Uint8Array() } as const;
  cluster.mustSubmit(follower, { kind: "grantLease", ...lease });
  cluster.mustSubmit(follower, transaction([put("etcd/provider", "2", { lease: lease.id })]));
  const grown = cluster.submit(follower, transaction([put("etcd/new", "")]), { timeoutMs: 200 });
  expect(grown).toMatchObject({ error: { code: "storage_full" } });
  const changes = { status: "draining" } as const;
  cluster.mustSubmit(follower, { kind: "patch", ...aKey("a"), changes, incarnation: null, ifRevision: null });
  cluster.mustSubmit(follower, deregister("a"));

  // The shortage ends a little above the limit, so that it does not begin and end all the time.
  cluster.freeBytes = () => 1_001;
  cluster.time.runFor(3_000);
  expect(refused(leader)).toContain("storage_full");
  cluster.freeBytes = () => 1_200;
  cluster.time.runFor(3_000);
  expect(refused(leader)).toBe("applied");
});

test("a leader without free disk space transfers leadership to a member with space, once, and registrations work again", () => {
  const leader = cluster.waitForLeader();
  const [one = "", other = ""] = cluster.ids.filter((id) => id !== leader);
  cluster.freeBytes = (id) => (id === other ? 1_000_000 : 10);
  cluster.time.runUntil(() => cluster.replica(other).isLeader, 10_000, `${other} leads`);
  cluster.freeBytes = (id) => (id === leader ? 10 : 1_000_000);
  cluster.time.runFor(3_000);
  expect(refused(other)).toBe("applied");
  expect(refused(leader)).toContain(`the disk of ${leader}`);

  // The new leader's disk fills up too, and it hands back. Within a minute the first one makes no second transfer.
  cluster.freeBytes = (id) => (id === leader ? 1_000_000 : 10);
  cluster.time.runUntil(() => cluster.replica(leader).isLeader, 10_000, `${leader} leads again`);
  cluster.freeBytes = (id) => (id === one ? 1_000_000 : 10);
  cluster.time.runFor(10_000);
  expect(cluster.replica(leader).isLeader).toBe(true);
});

test("one follower without free disk space does not stop registrations at the others", () => {
  const leader = cluster.waitForLeader();
  const [one = "", other = ""] = cluster.ids.filter((id) => id !== leader);
  cluster.freeBytes = (id) => (id === one ? 10 : 1_000_000);
  cluster.time.runFor(3_000);
  expect(refused(other)).toBe("applied");
  expect(refused(one)).toContain(`the disk of ${one}`);
  // Two of three members could not follow, so the registry may not grow.
  cluster.freeBytes = (id) => (id === leader ? 1_000_000 : 10);
  cluster.time.runFor(3_000);
  expect(refused(leader)).toContain("storage_full");
});

test("a full disk gets its reserve back, which is set aside again when there is space", () => {
  const leader = cluster.waitForLeader();
  cluster.freeBytes = () => 0;
  cluster.disks.get(leader)!.failure = { kind: "full", message: "ENOSPC" };
  cluster
    .replica(leader)
    .writes.submit(deregister("x"), { timeoutMs: 10, idempotencyKey: null, by: null }, () => {});
  cluster.time.runFor(3_000);
  expect(cluster.reserves).toContain(`${leader} released`);
  cluster.disks.get(leader)!.failure = null;
  cluster.freeBytes = () => 1_000_000;
  cluster.time.runFor(3_000);
  expect(cluster.reserves.at(-1)).toContain("restored");
  const at = cluster.waitForLeader();
  expect(refused(at)).toBe("applied");
});

test("who adds a member that is none learns nothing about the address, not even by the time it takes", async () => {
  const leader = cluster.waitForLeader();
  const change = {
    kind: "addLearner",
    id: "n9",
    peerUrl: "http://db:5432",
    clientUrl: "http://db:1",
  } as const;
  const seen: string[] = [];
  for (const answer of [
    Promise.resolve({ kind: "unreachable", reason: "connection refused" } as const),
    Promise.resolve({ kind: "refused", reason: "refused by n9: the database's secret" } as const),
    new Promise<never>(() => {}),
  ]) {
    cluster.newcomers = { identity: () => answer };
    const startMs = cluster.time.nowMs;
    const before = seen.length;
    cluster
      .replica(leader)
      .changeMembership(change, 5_000)
      .catch((error: Error) => seen.push(`${cluster.time.nowMs - startMs} ms: ${error.message}`));
    while (seen.length === before) {
      cluster.time.runFor(100);
      await new Promise((resolve) => setImmediate(resolve));
    }
  }
  expect(new Set(seen).size).toBe(1);
  expect(seen[0]).toContain("no member n9 that could join this cluster answers at http://db:5432");
});

test("a lack of file descriptors is named, harms nothing, and writing continues after it", () => {
  const leader = cluster.waitForLeader();
  const disk = cluster.disks.get(leader)!;
  const lack = { kind: "shortage", message: "EMFILE: too many open files" } as const;
  disk.failure = lack;
  cluster
    .replica(leader)
    .writes.submit(deregister("x"), { timeoutMs: 10, idempotencyKey: null, by: null }, () => {});
  cluster.time.runFor(500);
  const check = (): unknown =>
    cluster
      .replica(leader)
      .readiness()
      .find(({ name }) => name === "disk");
  expect(check()).toMatchObject({ ok: false, detail: expect.stringContaining(lack.message) });
  disk.failure = null;
  cluster.time.runFor(3_000);
  expect(check()).toEqual({ name: "disk", ok: true, detail: "" });
  expect(refused(cluster.waitForLeader())).toBe("applied");
});

test("a snapshot that did not fit on the disk is written when there is space, without a restart", () => {
  const leader = cluster.waitForLeader();
  cluster.mustSubmit(leader, register("a"));
  cluster.mustSubmit(leader, register("b"));
  const { flushIntervalMs } = defaultReplicaSettings;
  cluster.time.runFor(flushIntervalMs);
  const disk = cluster.disks.get(leader)!;
  disk.snapshotFailure = { kind: "full", message: "ENOSPC" };
  cluster.mustSubmit(leader, deregister("a"));
  cluster.mustSubmit(leader, register("c"));
  cluster.time.runFor(flushIntervalMs);
  expect(refused(leader, "more")).toContain("storage_full");
  cluster.mustSubmit(leader, deregister("b"));
  cluster.time.runFor(flushIntervalMs);
  disk.snapshotFailure = null;
  cluster.time.runFor(2 * flushIntervalMs);
  expect(refused(leader, "more")).toBe("applied");
  cluster.time.runFor(flushIntervalMs);
  const instances = [...disk.snapshot.records.keys()].filter((key) => key.startsWith("registration/"));
  expect(instances.toSorted()).toEqual(["registration/default/web/c", "registration/default/web/more"]);
  cluster.restart(leader);
  cluster.waitForLeader();
  cluster.waitForAgreement();
});

test("a member whose state differs from the majority's ends, and names the entry", () => {
  const leader = cluster.waitForLeader();
  const [odd = ""] = cluster.ids.filter((id) => id !== leader);
  const ended: string[] = [];
  cluster.onFatal = (member, error) => {
    ended.push(`${member}: ${(error as Error).message}`);
    cluster.crash(member);
  };
  write(leader, 30);
  cluster.waitForAgreement();
  expect(ended).toEqual([]);

  const { registry } = cluster.replica(odd);
  registry.apply({ version: 1, envelopes: [envelope()] }, registry.clusterTime);
  write(leader, 30);
  cluster.time.runUntil(() => ended.length > 0, 10_000, "the odd one ends");
  expect(ended).toHaveLength(1);
  expect(ended[0]).toMatch(new RegExp(`^${odd}: the state after entry \\d+ has the hash`));
  cluster.mustSubmit(leader, register("z"));
});

const stateChecksAt = (id: string): readonly object[] =>
  cluster
    .replica(id)
    .readiness()
    .filter(({ name }) => name === "state");

function plantDifference(id: string, instance = "planted"): void {
  const { registry } = cluster.replica(id);
  registry.apply(
    { version: 1, envelopes: [{ ...envelope(), command: register(instance) }] },
    registry.clusterTime,
  );
}

test.each([
  { load: "no entries at all", hasLeases: false, role: "follower" },
  { load: "no entries at all", hasLeases: false, role: "leader" },
  { load: "only the entries of the clock", hasLeases: true, role: "follower" },
])(
  "with $load, a $role that differs ends within 10 s, and the others go on reporting it",
  ({ hasLeases, role }) => {
    cluster = new VirtualCluster({ members: 3, random: seededRandom(11) });
    const leader = cluster.waitForLeader();
    if (hasLeases) cluster.mustSubmit(leader, register("a", { ttlMs: 600_000 }));
    cluster.time.runFor(20_000);
    expect(cluster.ids.flatMap(stateChecksAt)).toEqual([]);

    const odd = cluster.ids.find((id) => (id === leader) === (role === "leader"))!;
    cluster.onFatal = (member) => cluster.crash(member);
    const { registry } = cluster.replica(odd);
    const command = { kind: "setSettings", ...aKey("a"), changes: { protectionMinInstances: 9 } } as const;
    registry.apply({ version: 1, envelopes: [{ ...envelope(), command }] }, registry.clusterTime);
    cluster.time.runUntil(() => !cluster.running.includes(odd), 10_000, "the odd one ends");
    cluster.time.runFor(60_000);
    const reported = [{ ok: true, code: "state_differs", member: odd }];
    expect(cluster.running.map(stateChecksAt)).toMatchObject([reported, reported]);

    cluster
      .replica(cluster.waitForLeader())
      .admin.changeMembership({ kind: "remove", id: odd }, 5_000, () => {});
    cluster.time.runUntil(
      () => cluster.running.flatMap(stateChecksAt).length === 0,
      10_000,
      "the report ends",
    );
  },
);

test("the report of a difference ends when the member has the same state again", () => {
  cluster.waitForLeader();
  cluster.time.runFor(20_000);
  cluster.onFatal = (member) => cluster.crash(member);
  const { registry } = cluster.replica("n1");
  registry.advance(registry.clusterTime + 1);
  cluster.time.runUntil(() => stateChecksAt("n2").length > 0, 10_000, "n2 reports it");
  // The difference was only in its memory.
  cluster.restart("n1");
  cluster.time.runFor(10_000);
  expect(cluster.ids.flatMap(stateChecksAt)).toEqual([]);
});

test("a leader that knows that its state differs takes no more requests, and commits nothing", async () => {
  const leader = cluster.waitForLeader();
  cluster.time.runFor(2_000);
  cluster.onFatal = (member) => cluster.crash(member);
  plantDifference(leader);
  const replica = cluster.replica(leader);
  cluster.time.runUntil(() => replica.readiness().some(({ ok }) => !ok), 10_000, "it notices");
  const { commitIndex } = replica.status;
  const options = { timeoutMs: 1_000, idempotencyKey: null, by: null };
  await expect(replica.submit(register("a"), options)).rejects.toThrow("differs from the majority's");
  const read = { consistency: "local", minRevision: null, waitMs: 0, maxStaleMs: null } as const;
  await expect(replica.read(read)).rejects.toThrow("differs from the majority's");
  replica.writes.submit(register("b"), options, () => {});
  cluster.time.runFor(5_000);
  expect(replica.status.commitIndex).toBe(commitIndex);
});

test("if no majority agrees, all members keep running and report it", () => {
  cluster.waitForLeader();
  cluster.time.runFor(2_000);
  for (const id of ["n1", "n2"]) plantDifference(id, `only-at-${id}`);
  cluster.time.runFor(10_000);
  expect(stateChecksAt("n3")).toMatchObject([
    { ok: true, detail: "the states of n1 and n3 differ" },
    { ok: true, detail: "the states of n2 and n3 differ" },
  ]);
});

function envelope(): Parameters<
  ReturnType<VirtualCluster["replica"]>["registry"]["apply"]
>[0]["envelopes"][0] {
  return { command: register("planted"), member: "n1", at: 0, idempotencyKey: null, by: null };
}

test("false reports in the names of the others do not end a healthy member", () => {
  const leader = cluster.waitForLeader();
  // Members compare no states before they have caught up.
  cluster.time.runFor(1_000);
  write(leader, 20);
  cluster.waitForAgreement();
  const replica = cluster.replica("n1");
  const reported = (from: string, checkpoints: readonly Checkpoint[]): readonly Checkpoint[] => {
    const report = { writeMs: 1, isSpaceShort: true, lagMs: 0, checkpoints };
    let own: readonly Checkpoint[] = [];
    replica.handleRequest(from, { kind: "report", report }, (reply) => {
      if (reply.kind === "report") own = reply.report.checkpoints;
    });
    return own;
  };
  const own = reported("n2", []);
  expect(own.length).toBeGreaterThan(0);
  const different = own.map(({ index }) => ({ index, hash: "false" }));
  for (const from of ["n2", "n3"]) reported(from, different);
  cluster.mustSubmit("n1", register("more"));
});

test("a leader never says that a follower which answers is out of reach", () => {
  const leader = cluster.waitForLeader();
  cluster.time.runFor(1_000);
  for (let i = 0; i < 3_000; i += 1) {
    cluster.time.runFor(1);
    cluster
      .replica(leader)
      .admin.clusterStatus((members) =>
        expect(members.map(({ reachable }) => reachable)).toEqual([true, true, true]),
      );
  }
});
