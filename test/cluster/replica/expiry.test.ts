/** When a leader proposes an expiry. */

import { anEnvelope } from "../../state/machine/harness.ts";
import { commandVersion } from "../../../src/state/common/versions.ts";
import { Machine } from "../../../src/state/machine/machine.ts";
import { expect, test, vi } from "vitest";
import { decodeCommands } from "../../../src/state/machine/command-codec.ts";
import { defaultRaftConfig } from "../../../src/cluster/raft/config.ts";
import type { Applier } from "../../../src/cluster/replica/driver/applier.ts";
import type { RaftDriver, TimelessInput } from "../../../src/cluster/replica/driver/raft-driver.ts";
import { Expiry } from "../../../src/cluster/replica/expiry/expiry.ts";
import type { OwnTrouble } from "../../../src/cluster/replica/expiry/own-trouble.ts";
import { Proposals } from "../../../src/cluster/replica/writes/proposals.ts";
import { ExpiryView } from "../../../src/state/machine/expiry-view.ts";
import { aKey, register } from "../../support/values/commands.ts";
import { seededRandom } from "../../support/random.ts";
import { replicaOptions } from "../../support/clusters/replica-options.ts";
import type { CheckMigration } from "../../../src/cluster/replica/migration/check-migration.ts";
import { VirtualCluster } from "../../support/clusters/virtual-cluster.ts";
import { VirtualProcess, VirtualTime } from "../../support/time/virtual-time.ts";

/** A leader's expiry at this cluster time, with an instance that expires at 1,000. */
function leaderAt(clusterTime: number) {
  const facts = { isLeader: true, isPending: false };
  const registry = new Machine();
  const envelopes = [anEnvelope(register("a", { ttlMs: 1_000 }))];
  registry.apply({ version: commandVersion, envelopes }, 0);
  const time = new VirtualTime();
  const proposals = new Proposals();
  const proposed: number[] = [];
  let turns = 0;
  const driver = {
    core: { clusterTime: () => clusterTime, term: 1 },
    get isLeader() {
      return facts.isLeader;
    },
    storageFailure: null,
    step: (input: TimelessInput) => {
      if (input.kind === "propose") proposed.push(input.ctx);
    },
    wake: () => void (turns += 1),
  };
  const applier = { registry, base: { last: { term: 1 } } };
  const expiry = new Expiry(
    replicaOptions(new VirtualProcess(time)),
    driver as unknown as RaftDriver,
    applier as unknown as Applier,
    proposals,
    { check: () => [] } as unknown as OwnTrouble,
    facts as unknown as CheckMigration,
  );
  return { expiry, time, facts, proposals, proposed, turns: () => turns };
}

test.each([
  ["before a lease expires", 999, {}],
  ["by a follower", 5_000, { isLeader: false }],
  ["while checks of an old form wait for their migration", 5_000, { isPending: true }],
])("no expiry is proposed %s", (_, clusterTime, changes) => {
  const { expiry, facts, proposed } = leaderAt(clusterTime);
  Object.assign(facts, changes);
  expiry.tick();
  expect(proposed).toEqual([]);
});

test("one expiry at a time is proposed, and asks for another turn when it was applied", () => {
  const { expiry, time, proposals, proposed, turns } = leaderAt(1_000);
  expiry.tick();
  expiry.tick();
  expect([proposed.length, turns()]).toEqual([1, 0]);
  proposals.appended(proposed[0]!, { term: 1, index: 5 });
  proposals.applied({ term: 1, index: 5 }, []);
  expect(turns()).toBe(1);
  time.runFor(10);
  expiry.tick();
  expect(proposed).toHaveLength(2);
});

test("an expiry that was refused is proposed again in the next turn, but does not ask for that turn", () => {
  const { expiry, time, proposals, proposed, turns } = leaderAt(1_000);
  expiry.tick();
  proposals.rejected(proposed[0]!, "transferring");
  time.runFor(10);
  expiry.tick();
  expect([proposed.length, turns()]).toEqual([2, 0]);
});

test("a renewed lease does not expire, even when nothing could be committed for a while and all limits were reached", () => {
  const settings = { raft: { ...defaultRaftConfig, uncommittedBytesMax: 20_000 } };
  const cluster = new VirtualCluster({ members: 3, random: seededRandom(6), settings });
  const leader = cluster.waitForLeader();
  const [follower] = cluster.ids.filter((id) => id !== leader);
  cluster.mustSubmit(leader, register("a", { ttlMs: 4_000 }));
  cluster.mustSubmit(leader, register("b", { ttlMs: 4_000 }));
  cluster.messageFilter = ({ type }) => type !== "append";
  const options = { timeoutMs: 60_000, idempotencyKey: null, by: null };
  for (const id of [leader, follower!])
    for (let n = 0; n < 100; n += 1)
      cluster.replica(id).writes.submit(register(`${id}-${n}`), options, () => {});
  cluster.time.runFor(2_000);

  const renewed: boolean[] = [];
  const renew = (id: string, instance: string): void =>
    cluster
      .replica(id)
      .renewals.renew({ key: aKey(instance), incarnation: null, status: null }, 60_000, ({ ok }) =>
        renewed.push(ok),
      );
  renew(leader, "a");
  renew(follower!, "b");
  // Past the old deadlines, but not past the renewed ones.
  cluster.time.runFor(3_000);
  cluster.messageFilter = () => true;
  cluster.time.runUntil(() => renewed.length === 2, 5_000, "both renewals are answered");
  expect(renewed).toEqual([true, true]);
  const { registry } = cluster.replica(leader);
  expect([registry.instance(aKey("a")), registry.instance(aKey("b"))]).not.toContain(null);
});

test("with holds off, an instance expires in time, even when the queue and the log are full of other writes", () => {
  const settings = { raft: { ...defaultRaftConfig, uncommittedBytesMax: 500 }, pendingWritesMax: 5 };
  const cluster = new VirtualCluster({ members: 3, random: seededRandom(5), settings });
  const leader = cluster.waitForLeader();
  const replica = cluster.replica(leader);
  cluster.mustSubmit(leader, register("a", { ttlMs: 4_000 }));
  cluster.mustSubmit(leader, { kind: "changeHolds", change: "off" });
  const deadline = replica.registry.nextDeadline()!;

  // Heartbeats arrive, but no entries: the writes reach the limit of uncommitted entries, and then fill the
  // queue.
  cluster.messageFilter = ({ type }) => type !== "append";
  const options = { timeoutMs: 60_000, idempotencyKey: null, by: null };
  for (let n = 0; n < 10; n += 1) replica.writes.submit(register(`b${n}`), options, () => {});
  cluster.time.runFor(10_000);
  expect(replica.isLeader).toBe(true);
  expect(replica.waiting().writes).toBeGreaterThan(0);

  const { commitIndex, lastIndex } = replica.status;
  const expiries: number[] = [];
  for (let index = commitIndex + 1; index <= lastIndex; index += 1) {
    const entry = replica.core.entryAt(index);
    if (entry?.kind !== "command") continue;
    const [envelope] = decodeCommands(entry.payload).envelopes;
    if (envelope?.command.kind === "expire") expiries.push(entry.clusterTime);
  }
  expect(expiries[0]).toBeGreaterThanOrEqual(deadline);
  expect(expiries[0]).toBeLessThan(deadline + 100);
  // One a second is proposed.
  expect(expiries.length).toBeLessThan(12);
  expect(expiries.length).toBeGreaterThan(3);

  cluster.messageFilter = () => true;
  const isGone = (): boolean => replica.registry.instance(aKey("a")) === null;
  cluster.time.runUntil(isGone, 5_000, "the expiry");
});

test("a small hold is evaluated ten times a second, and a large one less than half as often (long)", () => {
  const evaluations = vi.spyOn(ExpiryView.prototype, "overdue");
  const perSecondWith = (count: number): number => {
    const cluster = new VirtualCluster({ members: 1, random: seededRandom(5) });
    const { writes, registry } = cluster.replica(cluster.waitForLeader());
    const options = { timeoutMs: 5_000, idempotencyKey: null, by: null };
    for (let round = 0; round < 2; round += 1) {
      for (let n = 0; n < count; n += 1)
        writes.submit(register(`p${n}`, { host: `h${n}`, ttlMs: 4_000 }, `s${n % 4}`), options, () => {});
      cluster.time.runFor(1_000);
    }
    cluster.time.runFor(5_000);
    evaluations.mockClear();
    cluster.time.runFor(2_000);
    expect(registry.expiry.markCount).toBe(count);
    return evaluations.mock.calls.length / 2;
  };
  expect(perSecondWith(8)).toBe(10);
  expect(perSecondWith(3_000)).toSatisfy((rate: number) => rate >= 1 && rate < 5);
});

// `before`: the longest delays with the pauses of 1.2.0, in ms.
test.each([
  { services: 500, before: { replaced: 700, all: 810 } },
  { services: 1, before: { replaced: 900, all: 860 } },
])(
  "of 5,000 held instances in $services services, the dead leave at most a second later than in 1.2.0 (long)",
  ({ services, before }) => {
    const cluster = new VirtualCluster({ members: 1, random: seededRandom(5) });
    const leader = cluster.waitForLeader();
    const { writes, registry } = cluster.replica(leader);
    const options = { timeoutMs: 5_000, idempotencyKey: null, by: null };
    for (let round = 0; round < 2; round += 1)
      for (let n = 0; n < 5_000; n += 1) {
        writes.submit(
          register(`p${n}`, { host: `h${n}`, ttlMs: 4_000 }, `s${n % services}`),
          options,
          () => {},
        );
        if (n % 1_000 === 999) cluster.time.runFor(200);
      }
    cluster.time.runFor(10_000);
    expect(registry.expiry.markCount).toBe(5_000);
    const msUntilHeld = (count: number): number => {
      let ms = 0;
      for (; registry.expiry.markCount > count && ms < 10_000; ms += 10) cluster.time.runFor(10);
      return ms;
    };

    // The wait is longest just after an evaluation, in a hold that has not changed for a while.
    const evaluations = vi.spyOn(ExpiryView.prototype, "overdue");
    const skipEvaluations = (count: number): void => {
      evaluations.mockClear();
      cluster.time.runUntil(() => evaluations.mock.calls.length === count, 10_000, "the evaluations");
    };

    // A new pod takes a held address. Both are in the same of three parts, so the second has just missed its turn.
    const replaced = [0, 1].map((i) => {
      skipEvaluations(3);
      cluster.mustSubmit(leader, register(`new${i}`, { host: `h${1_500 * i}`, ttlMs: 60_000 }, "new"));
      return msUntilHeld(4_999 - i);
    });
    skipEvaluations(3);
    // The number of parts changes while the rest leave.
    cluster.mustSubmit(leader, { kind: "changeHolds", change: "end" });
    const all = msUntilHeld(0);
    expect(registry.instanceCount).toBe(2);
    expect(Math.max(...replaced), "the pauses are longer").toBeGreaterThan(before.replaced + 500);
    expect(Math.max(...replaced)).toBeLessThanOrEqual(before.replaced + 1_000);
    expect(all).toBeLessThanOrEqual(before.all + 1_000);
  },
);
