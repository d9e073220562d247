/** The registry stops growing before the smallest voter runs out of memory. */

import { beforeEach, expect, test } from "vitest";
import type { Command } from "../../../src/state/machine/commands.ts";
import { put, transaction } from "../../state/keyspace/keys.ts";
import { aKey, deregister, register } from "../../support/values/commands.ts";
import { seededRandom } from "../../support/random.ts";
import { VirtualCluster } from "../../support/clusters/virtual-cluster.ts";

/** Of an instance without tags and metadata. */
const instanceBytes = 1024;

let cluster: VirtualCluster;
let leader: string;
let small: string;

beforeEach(() => {
  cluster = new VirtualCluster({ members: 3, random: seededRandom(11) });
  leader = cluster.waitForLeader();
  small = cluster.ids.find((id) => id !== leader)!;
  cluster.memoryBytes = (id) => (id === small ? 100 : 10_000) * instanceBytes;
  cluster.time.runFor(3_000);
});

function outcome(command: Command): string {
  const end = cluster.submit(leader, command);
  if (end.kind === "error") return `${end.error.code}: ${end.error.message}`;
  return end.result.ok ? "ok" : end.result.code;
}

function registerMany(from: number, to: number): void {
  for (let i = from; i < to; i += 1) cluster.mustSubmit(leader, register(`a${i}`));
}

function problemsAt(id: string): readonly string[] {
  cluster.time.runFor(200);
  const checks = cluster.replica(id).readiness();
  expect(
    checks.every(({ ok }) => ok),
    `${id} is ready`,
  ).toBe(true);
  return checks.flatMap(({ code, member = "" }) => (code === undefined ? [] : `${code} ${member}`.trim()));
}

const lease = {
  kind: "grantLease",
  id: "etcd/1",
  ttlMs: 30_000,
  atEnd: "delete",
  data: new Uint8Array(),
} as const;

test("a member warns at 80 %, and the leader refuses growth at its limit without waiting for a report", () => {
  registerMany(0, 79);
  expect(problemsAt(small)).toEqual([]);
  registerMany(79, 80);
  expect(problemsAt(small)).toEqual([`memory_low ${small}`]);
  registerMany(80, 100);
  expect(outcome(register("new"))).toContain(`storage_full: the memory of ${small} is full`);
  expect(outcome(transaction([put("etcd/new", "")]))).toContain("storage_full");
  for (const id of cluster.ids) expect(problemsAt(id)).toEqual([`memory_full ${small}`]);
});

test("with full memory, processes still restart, renew and leave, and removals make room again", () => {
  registerMany(0, 100);
  expect(outcome({ ...register("a1"), session: "restarted" })).toBe("ok");
  expect(outcome({ kind: "renew", incarnations: [1] })).toBe("ok");
  expect(outcome(lease)).toBe("ok");
  expect(outcome(register("a1", { metadata: [["large", "x".repeat(2_000)]] }))).toContain("storage_full");
  for (let i = 0; i < 10; i += 1) expect(outcome(deregister(`a${i}`))).toBe("ok");
  expect(outcome(register("new"))).toBe("ok");
});

test("far beyond the limit, leases are refused too", () => {
  registerMany(0, 100);
  cluster.memoryBytes = (id) => (id === small ? 90 : 10_000) * instanceBytes;
  cluster.time.runFor(3_000);
  expect(outcome(lease)).toContain("storage_full");
  expect(outcome({ ...register("a1"), session: "restarted" })).toBe("ok");
});

test("far beyond the limit, checks still report, but their outputs are cut", () => {
  const definition = {
    id: "c",
    name: "",
    notes: "",
    kind: "ttl",
    ttlMs: 60_000,
    deregisterAfterMs: null,
  } as const;
  const monitoring = { checks: [{ definition }], hasLease: true, node: null };
  cluster.mustSubmit(leader, { ...register("checked"), monitoring });
  const outputAfter = (output: string): string | undefined => {
    const report = {
      ...aKey("checked"),
      incarnation: null,
      check: "c",
      outcome: "critical",
      output,
    } as const;
    cluster.mustSubmit(leader, { kind: "reportChecks", reports: [report], voters: [] });
    return cluster.replica(leader).registry.instance(aKey("checked"))?.checks[0]?.result.output;
  };
  expect(outputAfter("a".repeat(4_000))).toHaveLength(4_000);
  cluster.memoryBytes = () => instanceBytes;
  cluster.time.runFor(3_000);
  expect(outputAfter("b".repeat(4_000))).toMatch(/^b{100}…$/);
});

test("the limit of a voter counts while it restarts, but not for ever (long)", () => {
  cluster.crash(small);
  cluster.time.runFor(60_000);
  registerMany(0, 100);
  expect(outcome(register("new"))).toContain("storage_full");
  for (let i = 0; i < 100; i += 1) cluster.mustSubmit(leader, register(`a${i}`, { ttlMs: 3_600_000 }));
  cluster.time.runFor(250_000);
  expect(cluster.replica(leader).registry.instanceCount).toBe(100);
  expect(outcome(register("new"))).toBe("ok");
});

test("large values are compacted out of the log by their size, long before the interval is over", () => {
  cluster = new VirtualCluster({ members: 1, random: seededRandom(11), settings: { retainBytes: 100_000 } });
  leader = cluster.waitForLeader();
  cluster.time.runFor(6_000);
  for (let i = 0; i < 100; i += 1) {
    cluster.mustSubmit(leader, transaction([put("etcd/state", "x".repeat(10_000))]));
    const { firstIndex, lastIndex } = cluster.replica(leader).status;
    expect(lastIndex - firstIndex).toBeLessThan(20);
  }
});
