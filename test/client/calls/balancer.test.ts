import { expect, test } from "vitest";
import { Balancer, type BalancerOptions } from "../../../src/client/calls/balancer.ts";
import type { PickRequest } from "../../../src/client/calls/policies.ts";
import type { Target } from "../../../src/client/calls/target.ts";
import type { Instance } from "../../../src/client/types.ts";
import { anInstance } from "../../support/clients/client-instance.ts";
import { HandClock } from "../../support/time/hand-clock.ts";
import { seededRandom } from "../../support/random.ts";

const listed = (id: string, fields: Partial<Instance> = {}): Instance =>
  anInstance({ id, host: id, incarnation: id.charCodeAt(0), ...fields });
const abc = ["a", "b", "c"].map((id) => listed(id));

function start(
  options: Partial<BalancerOptions> = {},
  instances: readonly Instance[] = abc,
  random: () => number = seededRandom(1),
) {
  const clock = new HandClock();
  const balancer = new Balancer({ policy: "leastLoaded", slowStartMs: 10_000, ...options }, clock, random);
  balancer.update(instances);
  const target = (id: string): Target =>
    balancer.targets.find(({ instance }) => instance.id === id) as Target;
  /** How often each was picked, by id; "nobody" where none was. */
  const shares = (picks = 1_000, request: PickRequest = {}): Record<string, number> => {
    const counts: Record<string, number> = {};
    for (let i = 0; i < picks; i += 1) {
      const id = balancer.pick(request)?.instance.id ?? "nobody";
      counts[id] = (counts[id] ?? 0) + 1;
    }
    return counts;
  };
  /** One request that takes so long. */
  const ask = (id: string, outcome: "answered" | "failed" | "unanswered", tookMs = 10): number => {
    target(id).started(clock.now());
    return balancer.finished(target(id), outcome, tookMs);
  };
  return { clock, balancer, target, shares, ask };
}

const policies = ["leastLoaded", "roundRobin", "random", "hash", "leastPending", "weighted"] as const;

test.each(policies)("%s sends requests by weight, and none to weight 0", (policy) => {
  const instances = [listed("a", { weight: 30 }), listed("b", { weight: 10 }), listed("c", { weight: 0 })];
  const { a = 0, b = 0, ...others } = start({ policy }, instances).shares(4_000);
  expect(others).toEqual({});
  expect(a / b).toBeGreaterThan(2.5);
  expect(a / b).toBeLessThan(3.5);
});

test("of two equals the one with less load is picked", () => {
  const { balancer, shares } = start({}, [listed("a"), listed("b")]);
  balancer.updateLoads(new Map([["a", 0.9]]));
  expect(shares(100)).toEqual({ b: 100 });
  balancer.updateLoads(new Map());
  expect(Object.keys(shares(100)).sort()).toEqual(["a", "b"]);
});

test("when all have weight 0 nobody is picked: an operator has taken them out", () => {
  expect(start({}, [listed("a", { weight: 0 })]).balancer.pick()).toBeUndefined();
});

test("one failure of the only instance with a weight leaves it, and not the standby", () => {
  const { ask, shares } = start({}, [listed("a"), listed("b", { weight: 0 })]);
  expect(ask("a", "unanswered")).toBe(1_000);
  expect(shares(10)).toEqual({ a: 10 });
});

test("round robin takes its turns", () => {
  const { balancer } = start({ policy: "roundRobin" });
  const picks = Array.from({ length: 9 }, () => balancer.pick()?.instance.id).join("");
  expect(picks).toMatch(/^([abc]{3})\1\1$/);
  expect(new Set(picks).size).toBe(3);
});

test("clients that start together do not all begin with the same instance", () => {
  const first = (seed: number): string | undefined =>
    start({ policy: "roundRobin" }, abc, seededRandom(seed)).balancer.pick()?.instance.id;
  expect(new Set([1, 2, 3, 4, 5, 6, 7, 8].map(first)).size).toBeGreaterThan(1);
});

test("a slow instance is left alone, and tried again when its latency is forgotten", async () => {
  const { clock, ask, shares } = start();
  for (const id of ["a", "b"]) ask(id, "answered", 10);
  ask("c", "answered", 500);
  expect(shares()).not.toHaveProperty("c");
  await clock.advance(60_000);
  expect(shares()).toHaveProperty("c");
});

test("an instance with more requests under way gets fewer", () => {
  const { target, shares } = start();
  for (let i = 0; i < 5; i += 1) target("a").started(0);
  expect(shares()).not.toHaveProperty("a");
});

test("an instance that has frozen is left alone before its first request has timed out", async () => {
  const { clock, target, ask, shares } = start();
  for (const id of ["a", "b", "c"]) target(id).started(clock.now());
  await clock.advance(100);
  // The others have as many requests under way, but they answer.
  for (const id of ["a", "b"]) ask(id, "answered", 20);
  expect(shares()).not.toHaveProperty("c");
});

test("equals share the requests: a little quicker is not better", () => {
  const { ask, shares } = start();
  ask("a", "answered", 10);
  ask("b", "answered", 12);
  ask("c", "answered", 14);
  for (const share of Object.values(shares(3_000))) expect(share).toBeGreaterThan(800);
});

test("a key stays with its instance, and moves only when that one goes", () => {
  const { balancer } = start({ policy: "hash" });
  const keys = Array.from({ length: 300 }, (_, i) => `user-${i}`);
  const placed = (): (string | undefined)[] => keys.map((key) => balancer.pick({ key })?.instance.id);
  const before = placed();
  expect(placed()).toEqual(before);
  for (const id of ["a", "b", "c"]) expect(before.filter((one) => one === id).length).toBeGreaterThan(60);
  balancer.update(abc.slice(0, 2));
  const after = placed();
  const moved = before.filter((id, i) => id !== after[i]);
  expect([...new Set(moved)]).toEqual(["c"]);
});

test("a policy of your own chooses among those that may be picked", () => {
  const instances = [...abc, listed("d", { weight: 0 })];
  const { balancer, ask } = start({ policy: (candidates) => candidates.at(-1) }, instances);
  expect(balancer.pick()?.instance.id).toBe("c");
  ask("c", "unanswered");
  expect(balancer.pick()?.instance.id).toBe("b");
});

test("a policy that does not exist is refused by name", () => {
  expect(() => start({ policy: "p2c" as "random" })).toThrow(/^there is no policy "p2c": .*leastLoaded/);
});

test("an instance that does not answer is left out for a second, then for two, and at most for 30", async () => {
  const { clock, ask } = start();
  const ejectedFor: number[] = [];
  for (let i = 0; i < 7; i += 1) {
    ejectedFor.push(ask("a", "unanswered"));
    await clock.advance(30_000);
  }
  expect(ejectedFor).toEqual([1_000, 2_000, 4_000, 8_000, 16_000, 30_000, 30_000]);
  expect(ask("a", "answered")).toBe(0);
  expect(ask("a", "unanswered")).toBe(1_000);
});

test("many requests that fail together are one failure", async () => {
  const { clock, ask, shares } = start({ policy: "random" });
  expect(Array.from({ length: 50 }, () => ask("a", "unanswered")).filter((forMs) => forMs > 0)).toEqual([
    1_000,
  ]);
  expect(shares()).not.toHaveProperty("a");
  await clock.advance(1_000);
  expect(shares()).toHaveProperty("a");
});

test("one bad answer ejects nobody, a failure rate above one half does", () => {
  const { ask } = start();
  expect([ask("a", "failed"), ask("a", "answered"), ask("a", "failed")]).toEqual([0, 0, 0]);
  const ejectedFor = Array.from({ length: 4 }, () => ask("b", "failed"));
  expect(ejectedFor).toEqual([0, 0, 0, 1_000]);
});

test("at most half of the instances are ejected: when more fail, it is not them", () => {
  const { ask, balancer, shares } = start(
    {},
    ["a", "b", "c", "d"].map((id) => listed(id)),
  );
  for (const id of "abcd") ask(id, "unanswered");
  expect(balancer.ejected.map(({ instance }) => instance.id)).toEqual(["a", "b"]);
  expect(Object.keys(shares()).toSorted()).toEqual(["c", "d"]);
});

test("an instance whose connection to the registry has broken is the last choice", () => {
  const suspect = { suspect: true };
  expect(start({}, [listed("a", suspect), listed("b"), listed("c")]).shares()).not.toHaveProperty("a");
  // When most are suspect, it is not the instances that broke.
  const most = [listed("a", suspect), listed("b", suspect), listed("c")];
  expect(Object.keys(start({}, most).shares()).toSorted()).toEqual(["a", "b", "c"]);
  expect(start({}, [listed("a", suspect)]).shares(10)).toEqual({ a: 10 });
});

test("an instance that has just been listed warms up before it gets its full share", async () => {
  const { clock, balancer, shares } = start({ policy: "random" }, abc.slice(0, 2));
  balancer.update(abc);
  expect(shares(3_000)["c"]).toBeLessThan(300);
  await clock.advance(5_000);
  const half = shares(3_000)["c"] ?? 0;
  expect(half).toBeGreaterThan(400);
  expect(half).toBeLessThan(800);
  await clock.advance(5_000);
  expect(shares(3_000)["c"]).toBeGreaterThan(850);
});

test("a zone keeps its requests as long as it has enough instances, and sends the rest to others", () => {
  const zones = (counts: Record<string, number>): Instance[] =>
    Object.entries(counts).flatMap(([zone, count]) =>
      Array.from({ length: count }, (_, i) => listed(`${zone}${i}`, { zone })),
    );
  const local = (counts: Record<string, number>): number => {
    const { shares } = start({ policy: "random", preferZone: "a" }, zones(counts));
    const total = Object.entries(shares(3_000)).filter(([id]) => id.startsWith("a"));
    return total.reduce((sum, [, count]) => sum + count, 0) / 3_000;
  };
  expect(local({ a: 3, b: 3 })).toBe(1);
  expect(local({ a: 2, b: 3, c: 3 })).toBe(1);
  // One of nine, where three would be the average: it takes half of its zone's requests.
  expect(local({ a: 1, b: 4, c: 4 })).toBeCloseTo(0.5, 1);
  expect(local({ b: 2 })).toBe(0);
});

test("several instances at one address are one target, and the newest speaks for it", () => {
  const workers = [1, 2, 3].map((incarnation) => listed(`w${incarnation}`, { host: "h", incarnation }));
  const { balancer, shares, target } = start({ policy: "random" }, [...workers, listed("b")]);
  const { w3 = 0, b = 0, ...others } = shares(2_000);
  expect(others).toEqual({});
  expect(Math.abs(w3 - b)).toBeLessThan(200);
  const before = target("w3");
  before.started(0);
  balancer.update([...workers.slice(1), listed("w4", { host: "h", incarnation: 4 })]);
  expect([balancer.targets[0] === before, before.instance.id, before.pending]).toEqual([true, "w4", 1]);
});

test("a pick among 5,000 instances costs no more than a few looks", () => {
  const many = Array.from({ length: 5_000 }, (_, i) => listed(`i${i}`));
  let looks = 0;
  const { balancer } = start({}, many);
  balancer.pick();
  for (const target of balancer.targets) {
    const { instance } = target;
    Object.defineProperty(target, "instance", { get: () => ((looks += 1), instance) });
  }
  for (let i = 0; i < 100; i += 1) balancer.pick();
  expect(looks).toBe(0);
});

const versions = [
  listed("a", { version: "v1" }),
  listed("b", { version: "v1" }),
  listed("c", { version: "v2", weight: 100 }),
  listed("d"),
];

test.each(policies)("%s gives each version its share of the calls", (policy) => {
  const { balancer, shares } = start({ policy }, versions);
  balancer.update(versions, [
    ["v1", 80],
    ["v2", 20],
  ]);
  const { a = 0, b = 0, c = 0, ...others } = shares(4_000);
  expect(others).toEqual({});
  expect(a + b).toBeGreaterThan(3_000);
  expect(c).toBeGreaterThan(600);
});

test("the share of a version whose instances fail goes to the others, and in the end to versions without a share", () => {
  const { balancer, ask, shares } = start({}, versions);
  balancer.update(versions, [
    ["v1", 80],
    ["v2", 20],
  ]);
  ask("c", "unanswered");
  expect(Object.keys(shares(100)).toSorted()).toEqual(["a", "b"]);
  balancer.update(versions.slice(3), [["v1", 100]]);
  expect(shares(10)).toEqual({ d: 10 });
});

test("with a traffic split too, a key stays with its instance", () => {
  const { balancer } = start({ policy: "hash" }, versions);
  balancer.update(versions, [["v1", 50]]);
  const keys = Array.from({ length: 100 }, (_, i) => `user-${i}`);
  const placed = (): readonly unknown[] => keys.map((key) => balancer.pick({ key })?.instance.id);
  const before = placed();
  expect(new Set(before).size).toBe(4);
  expect(placed()).toEqual(before);
});

test.each([500, 429])(
  "an instance that responds with %i at once gets no more than its share, also under load",
  (status) => {
    const { clock, balancer, target, shares, ask } = start({}, [listed("a"), listed("b"), listed("c")]);
    for (const id of ["a", "b"]) {
      ask(id, "answered", 50);
      for (let open = 0; open < 10; open += 1) target(id).started(clock.now());
    }
    for (let i = 0; i < 3; i += 1) {
      target("c").started(clock.now());
      expect(balancer.finished(target("c"), "answered", 1, status)).toBe(0);
    }
    expect(shares(3_000)["c"]).toBeLessThan(1_100);
    for (let i = 0; i < 5; i += 1) ask("c", "answered", 1);
    expect(shares(3_000)["c"], "once it works again").toBeGreaterThan(1_800);
  },
);
