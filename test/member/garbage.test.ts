import { expect, test } from "vitest";
import { calm, Garbage, shrinkingTicks } from "../../src/member/garbage.ts";
import { collectGarbage } from "../../src/cluster/runtime/memory.ts";

const [busyMs, calmMs] = [500, 20];
const longCalm = Array<number>(calm.ticks + shrinkingTicks).fill(calmMs);

function starting({
  id = "n1",
  voters = ["n1", "n2", "n3"],
  residentBytes = 100e6,
  isLeader = false,
  heapBytes = 100e6,
}) {
  const member = {
    id,
    isStarting: false,
    isLeader,
    registry: { heapBytes },
    status: { membership: { voters } },
  };
  const own = { busyMs: 0, residentBytes, youngBytes: 0, collections: 0 };
  const garbage = new Garbage(member, {
    busyMs: () => own.busyMs,
    youngBytes: () => own.youngBytes,
    residentBytes: () => own.residentBytes,
    collect: () => void (own.collections += 1),
    collectYoung: () => {
      own.residentBytes -= own.youngBytes;
      own.youngBytes = 0;
    },
  });
  /** One tick for each time. Returns the number of full collections so far. */
  const after = (...busyTimes: number[]): number => {
    for (const ms of busyTimes) {
      own.busyMs += ms;
      garbage.tick();
    }
    return own.collections;
  };
  return { member, own, after };
}

/** A member after its start, which has then grown by this much. */
function grown(bytes: number, options: Parameters<typeof starting>[0] = {}) {
  const one = starting(options);
  one.after(busyMs);
  one.own.collections = 0;
  one.own.residentBytes += bytes;
  return one;
}

test("a small member is not blocked after its start", () => {
  expect(starting({}).after(...longCalm)).toBe(0);
});

test("a member with a small state that its first clients have made large is not blocked until it is calm", () => {
  const { after } = starting({ residentBytes: 500e6, heapBytes: 1e6 });
  expect(after(busyMs, busyMs)).toBe(0);
  expect(after(...longCalm)).toBe(1);
});

test("a busy member collects the garbage of a large state once, when the start is over", () => {
  const { member, after } = starting({ residentBytes: 500e6 });
  member.isStarting = true;
  expect(after(...longCalm)).toBe(0);
  member.isStarting = false;
  expect(after(busyMs, busyMs)).toBe(1);
});

test.each([
  { residentBytes: 100e6, growth: 60e6, collections: 0 },
  { residentBytes: 100e6, growth: 70e6, collections: 1 },
  { residentBytes: 1_000e6, growth: 190e6, collections: 0 },
  { residentBytes: 1_000e6, growth: 210e6, collections: 1 },
])("a calm member keeps its optimized code unless much memory is to be won: %o", (one) => {
  expect(grown(one.growth, one).after(...longCalm, ...longCalm)).toBe(one.collections);
});

test("a calm member shrinks its young generation first, even as the leader", () => {
  for (const isLeader of [false, true]) {
    const { own, after } = grown(70e6, { isLeader });
    own.youngBytes = 32e6;
    expect([after(busyMs), own.youngBytes]).toEqual([0, 32e6]);
    expect([after(...longCalm), own.youngBytes]).toEqual([0, 0]);
  }
});

test("a pause of five seconds between bursts costs no collection", () => {
  const { own, after } = grown(500e6);
  own.youngBytes = 32e6;
  const pause = Array<number>(5).fill(calmMs);
  expect([after(busyMs, ...pause, busyMs, ...pause), own.youngBytes]).toEqual([0, 32e6]);
});

test("followers take turns after a burst", () => {
  const followers = [grown(500e6, { id: "n2" }), grown(500e6, { id: "n3" })];
  expect(followers.map(({ after }) => after(busyMs, ...longCalm, calmMs))).toEqual([1, 0]);
  expect(followers.map(({ after }) => after(calmMs))).toEqual([1, 1]);
});

test("a large leader collects the garbage of its start when another member leads", () => {
  const { member, after } = starting({ residentBytes: 500e6, isLeader: true });
  expect(after(...longCalm)).toBe(0);
  member.isLeader = false;
  expect(after(calmMs)).toBe(1);
});

test("the only voter collects its garbage although it leads", () => {
  expect(grown(500e6, { voters: ["n1"], isLeader: true }).after(...longCalm)).toBe(1);
});

test("a collection frees what is no longer referenced", () => {
  const kept = Array.from({ length: 200 }, () => Array<number>(50_000).fill(0));
  const before = process.memoryUsage().heapUsed;
  expect(kept.splice(0)).toHaveLength(200);
  collectGarbage();
  expect(process.memoryUsage().heapUsed).toBeLessThan(before - 40_000_000);
});
