// A follower installs a snapshot, in many slow turns. Every test begins when it has received all of the
// snapshot and loaded nothing yet.

import { beforeEach, expect, test } from "vitest";
import { deregister, register } from "../../support/values/commands.ts";
import { seededRandom } from "../../support/random.ts";
import { VirtualCluster } from "../../support/clusters/virtual-cluster.ts";

const before = 5;
const after = 100;
/** How late each turn of the follower comes. At ten steps a turn, loading takes more than a second. */
const turnMs = 20;

let cluster: VirtualCluster;
let leader: string;
let behind: string;

function count(id: string): number {
  return cluster.replica(id).registry.instanceCount;
}

function beginBuild(changes = after): void {
  cluster = new VirtualCluster({
    members: 3,
    random: seededRandom(7),
    settings: { retainEntries: 20, snapshotSyncIntervalMs: 100, flushIntervalMs: 50, loadStepsPerTurn: 3 },
  });
  leader = cluster.waitForLeader();
  behind = cluster.ids.find((id) => id !== leader)!;
  for (let n = 0; n < before; n += 1) cluster.mustSubmit(leader, register(`old-${n}`));
  cluster.waitForAgreement();
  cluster.isolate(behind);
  for (let n = 0; n < changes; n += 1) cluster.mustSubmit(leader, register(`new-${n}`));
  cluster.time.runUntil(() => cluster.replica(leader).status.firstIndex > 50, 60_000, "a compacted log");
  // Then the leader's snapshot has all changes, and older offers have ended.
  cluster.time.runFor(6_000);
  cluster.heal();
  const snapshotOf = (id: string): number => cluster.disks.get(id)!.snapshot.base.last.index;
  const { lastIndex } = cluster.replica(behind).status;
  cluster.time.runUntil(() => snapshotOf(behind) > lastIndex, 5_000, "a received snapshot");
  cluster.overload(behind, turnMs);
}

beforeEach(() => beginBuild());

test("during an installation the member follows its leader and answers from its old state; then it has all of the new state at once", () => {
  const { time } = cluster;
  time.runUntil(() => cluster.replica(behind).leader() === leader, 5_000, "a leader that is heard again");
  const counts = new Set<number>();
  const leaders = new Set<string | null>();
  const beganMs = time.nowMs;
  while (count(behind) < before + after && time.nowMs - beganMs < 60_000) {
    counts.add(count(behind));
    leaders.add(cluster.replica(behind).leader());
    time.step();
  }
  expect(time.nowMs - beganMs).toBeGreaterThan(1_000);
  expect([...counts]).toEqual([before]);
  expect([...leaders]).toEqual([leader]);
  expect(count(behind)).toBe(before + after);
  cluster.waitForAgreement();
});

test("writes during an installation are applied after it", () => {
  cluster.time.runFor(700);
  expect(count(behind)).toBe(before);
  cluster.mustSubmit(leader, register("meanwhile"));
  cluster.mustSubmit(leader, deregister("old-0"));
  expect(count(behind)).toBe(before);
  cluster.waitForAgreement(60_000);
  expect(count(behind)).toBe(before + after);
});

test.each([0, 200, 700, 1_200, 1_600])(
  "a member that crashes %i ms after the start of an installation still gets the same state",
  (ms) => {
    cluster.time.runFor(ms);
    expect(count(behind)).toBe(before);
    cluster.restart(behind);
    cluster.waitForAgreement(60_000);
    expect(count(behind)).toBe(before + after);
  },
);

test("an installation survives a change of the leader", () => {
  cluster.time.runFor(700);
  expect(count(behind)).toBe(before);
  cluster.crash(leader);
  cluster.time.runUntil(
    () => cluster.running.some((id) => cluster.replica(id).isLeader),
    60_000,
    "another leader",
  );
  cluster.waitForAgreement(60_000);
  expect(count(behind)).toBe(before + after);
});

test("a graceful stop waits for the end of an installation", () => {
  cluster.time.runFor(700);
  let isStopped = false;
  cluster.replica(behind).stop(() => (isStopped = true));
  cluster.time.runUntil(() => isStopped, 60_000, "the end of the stop");
  cluster.restart(behind);
  cluster.waitForAgreement(60_000);
  expect(count(behind)).toBe(before + after);
});

test("when the disk fails during an installation, a compaction and a graceful stop still end", () => {
  const member = cluster.replica(behind);
  const ended: string[] = [];
  member.snapshotWriter.sync((failure) => ended.push(failure?.message ?? "compacted"));
  cluster.time.runFor(700);
  cluster.disks.get(behind)!.failure = { kind: "failed", message: "EIO" };
  cluster.time.runUntil(() => !member.readiness().every(({ ok }) => ok), 60_000, "a member that knows of it");
  member.stop(() => ended.push("stopped"));
  cluster.time.runUntil(() => ended.length === 2, 10_000, "the end of both");
  expect(ended).toEqual(["EIO", "stopped"]);
});

test.each([
  { changes: 1_000, told: 1_000 },
  { changes: 1_001, told: 0 },
])("after an installation with $changes changes, listeners get $told events (long)", ({ changes, told }) => {
  beginBuild(changes);
  cluster.overload(behind, 0);
  const heard: number[] = [];
  cluster.replica(behind).onEvents((events) => heard.push(events.length));
  cluster.waitForAgreement(60_000);
  expect(cluster.replica(behind).registry.revision).toBe(before + changes);
  expect(heard).toEqual([told]);
});

test("the next snapshot that is offered is newer than the installed one", () => {
  const offered: number[] = [];
  cluster.messageFilter = (message) => {
    if (message.type === "snapshotOffer") offered.push(message.meta.last.index);
    return true;
  };
  cluster.overload(behind, 100);
  for (let n = 0; n < 70; n += 1) {
    cluster.mustSubmit(leader, register(`later-${n}`));
    cluster.time.runFor(100);
  }
  expect(count(behind)).toBe(before);
  expect(offered.at(-1)).toBeGreaterThan(offered[0]! + 40);
  cluster.overload(behind, 0);
  cluster.waitForAgreement(60_000);
});

test("after an installation, the member counts cluster time from the snapshot on, so that no lock delay ends early", () => {
  cluster.time.runUntil(() => count(behind) === before + after, 60_000, "the end of the installation");
  const member = cluster.replica(behind);
  expect(member.clusterNow()).toBe(member.registry.clusterTime);
});
