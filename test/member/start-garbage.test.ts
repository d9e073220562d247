import { expect, test } from "vitest";
import { StartGarbage } from "../../src/member/start-garbage.ts";
import { collectGarbage } from "../../src/cluster/runtime/memory.ts";

function started({ voters }: { readonly voters: readonly string[] }) {
  const member = {
    isStarting: true,
    isLeader: false,
    status: { membership: { voters } },
  };
  let collections = 0;
  const garbage = new StartGarbage(member, () => {
    collections += 1;
  });
  return { member, garbage, collections: () => collections };
}

test("garbage is collected once, when the start is over", () => {
  const { member, garbage, collections } = started({ voters: ["n1", "n2", "n3"] });
  garbage.tick();
  expect(collections()).toBe(0);
  member.isStarting = false;
  garbage.tick();
  garbage.tick();
  expect(collections()).toBe(1);
});

test("a leader collects its garbage when another member leads", () => {
  const { member, garbage, collections } = started({ voters: ["n1", "n2", "n3"] });
  Object.assign(member, { isStarting: false, isLeader: true });
  garbage.tick();
  expect(collections()).toBe(0);
  member.isLeader = false;
  garbage.tick();
  expect(collections()).toBe(1);
});

test("the only voter collects its garbage although it leads", () => {
  const { member, garbage, collections } = started({ voters: ["n1"] });
  Object.assign(member, { isStarting: false, isLeader: true });
  garbage.tick();
  expect(collections()).toBe(1);
});

test("a collection frees what is no longer referenced", () => {
  const kept = Array.from({ length: 200 }, () => Array<number>(50_000).fill(0));
  const before = process.memoryUsage().heapUsed;
  expect(kept.splice(0)).toHaveLength(200);
  collectGarbage();
  expect(process.memoryUsage().heapUsed).toBeLessThan(before - 40_000_000);
});
