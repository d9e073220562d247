import { expect, test } from "vitest";
import { calm, Garbage } from "../../src/member/garbage.ts";
import { collectGarbage } from "../../src/cluster/runtime/memory.ts";

const [busyMs, calmMs] = [500, 20];
const longCalm = Array<number>(calm.ticks).fill(calmMs);

function started({ id = "n1", voters = ["n1", "n2", "n3"], heapBytes = 30e6, isNew = false }) {
  const member = { id, isStarting: false, isLeader: false, status: { membership: { voters } } };
  const own = { busyMs: 0, residentBytes: 100e6, collections: 0 };
  const garbage = new Garbage(member, isNew, {
    busyMs: () => own.busyMs,
    heapBytes: () => heapBytes,
    residentBytes: () => own.residentBytes,
    collect: () => void (own.collections += 1),
  });
  /** One tick for each time. Returns the number of collections so far. */
  const after = (...busyTimes: number[]): number => {
    for (const ms of busyTimes) {
      own.busyMs += ms;
      garbage.tick();
    }
    return own.collections;
  };
  return { member, own, after };
}

test("a busy member collects the garbage of a large state once, when the start is over", () => {
  const { member, after } = started({ heapBytes: 500e6 });
  member.isStarting = true;
  expect(after(...longCalm)).toBe(0);
  member.isStarting = false;
  expect(after(busyMs, busyMs)).toBe(1);
});

test.each([{ heapBytes: 30e6 }, { heapBytes: 500e6, isNew: true }])(
  "a member that has loaded little collects only when it is calm: %o",
  (start) => {
    const { after } = started(start);
    expect(after(busyMs, ...longCalm.slice(1), busyMs, ...longCalm.slice(1))).toBe(0);
    expect(after(calmMs)).toBe(1);
  },
);

test("a calm member collects again only when it has grown by a fifth", () => {
  const { own, after } = started({});
  expect(after(...longCalm)).toBe(1);
  own.residentBytes = 119e6;
  expect(after(...longCalm)).toBe(1);
  own.residentBytes = 121e6;
  expect(after(...longCalm)).toBe(2);
});

test("a pause of five seconds between bursts costs no collection", () => {
  const { after } = started({});
  const pause = Array<number>(5).fill(calmMs);
  expect(after(busyMs, ...pause, busyMs, ...pause)).toBe(0);
});

test("followers take turns after a burst", () => {
  const followers = [started({ id: "n2" }), started({ id: "n3" })];
  expect(followers.map(({ after }) => after(busyMs, ...longCalm, calmMs))).toEqual([1, 0]);
  expect(followers.map(({ after }) => after(calmMs))).toEqual([1, 1]);
});

test("a leader collects its garbage when another member leads", () => {
  const { member, after } = started({ heapBytes: 500e6 });
  member.isLeader = true;
  expect(after(...longCalm)).toBe(0);
  member.isLeader = false;
  expect(after(busyMs)).toBe(1);
});

test("the only voter collects its garbage although it leads", () => {
  const { member, after } = started({ voters: ["n1"] });
  member.isLeader = true;
  expect(after(...longCalm)).toBe(1);
});

test("a collection frees what is no longer referenced", () => {
  const kept = Array.from({ length: 200 }, () => Array<number>(50_000).fill(0));
  const before = process.memoryUsage().heapUsed;
  expect(kept.splice(0)).toHaveLength(200);
  collectGarbage();
  expect(process.memoryUsage().heapUsed).toBeLessThan(before - 40_000_000);
});
