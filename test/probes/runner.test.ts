/** How three members share the probes, and what they conclude together. */

import { expect, test } from "vitest";
import type { TcpCheck } from "../../src/state/registry/checks.ts";
import { tcpCheck } from "../support/checks.ts";
import { aKey } from "../support/commands.ts";
import { Fleet } from "./fleet.ts";

function idsOf(count: number, prefix = "i"): string[] {
  return Array.from({ length: count }, (_, i) => `${prefix}${i}`);
}

const check = tcpCheck({ intervalMs: 2_000, timeoutMs: 1_000 });

async function healthy(count: number, changes: Partial<TcpCheck> = {}): Promise<Fleet> {
  const fleet = new Fleet();
  await fleet.pass(100);
  fleet.add(idsOf(count), { ...check, ...changes });
  await fleet.pass(500);
  expect(fleet.counts.up).toBe(count);
  fleet.probes.length = 0;
  return fleet;
}

/** The fewest instances that were up at any time. */
async function fewestUp(fleet: Fleet, ms: number): Promise<number> {
  let fewest = fleet.counts.up;
  const stop = fleet.state.onEvents(() => void (fewest = Math.min(fewest, fleet.counts.up)));
  await fleet.pass(ms);
  stop();
  return fewest;
}

test("each check is probed once an interval by one member, evenly, and a steady result writes nothing", async () => {
  const fleet = await healthy(300);
  const { revision } = fleet.state.registry;
  await fleet.pass(4_000);
  expect(fleet.probes).toHaveLength(600);
  const sizes = (of: "member" | "atMs"): number[] =>
    [...Map.groupBy(fleet.probes, (probe) => probe[of]).values()].map(({ length }) => length);
  expect(Math.min(...sizes("member"))).toBeGreaterThan(160);
  expect(Math.max(...sizes("atMs"))).toBeLessThan(20);
  expect(fleet.state.registry.revision).toBe(revision);
});

test("explicit failures count within one interval, however many there are, and so does recovery", async () => {
  const fleet = await healthy(8);
  fleet.target = (id) => (id < "i6" ? "critical" : "passing");
  await fleet.pass(2_100);
  expect(fleet.counts).toMatchObject({ up: 2, down: 6 });
  fleet.target = () => "passing";
  await fleet.pass(2_100);
  expect(fleet.counts.up).toBe(8);
});

test("the three thresholds count consecutive results", async () => {
  const fleet = await healthy(1, {
    failuresBeforeWarning: 2,
    failuresBeforeCritical: 3,
    successesBeforePassing: 2,
  });
  const seen: unknown[] = [];
  const [ok, bad] = ["passing", "critical"] as const;
  for (const outcome of [bad, ok, bad, bad, bad, ok, bad, ok, ok]) {
    fleet.target = () => outcome;
    for (const { length } = fleet.probes; fleet.probes.length === length;) await fleet.pass(50);
    await fleet.pass(50);
    seen.push(fleet.state.registry.instance(aKey("i0"))?.checks[0]?.result.status);
  }
  expect(seen).toEqual([ok, ok, ok, "warning", bad, bad, bad, bad, ok]);
});

test.for(["n1", "n2", "n3"])("when %s dies, the others take over its checks", async (member) => {
  const fleet = await healthy(30);
  fleet.dead.add(member);
  expect(await fewestUp(fleet, 4_000)).toBe(30);
  fleet.target = () => "critical";
  await fleet.pass(2_100);
  expect(fleet.counts.down).toBe(30);
});

test("the others take over the checks of a voter that is reachable but too stale to probe", async () => {
  const fleet = await healthy(30);
  fleet.stale.add("n2");
  await fleet.pass(2_000);
  fleet.target = () => "critical";
  await fleet.pass(6_000);
  expect(fleet.counts.down).toBe(30);
});

test("a member that reaches no target takes nothing down, and hides no failure", async () => {
  const fleet = await healthy(30);
  fleet.target = (_, member) => (member === "n2" ? "silent" : "passing");
  expect(await fewestUp(fleet, 6_000)).toBe(30);
  const { revision } = fleet.state.registry;
  await fleet.pass(6_000);
  expect(fleet.state.registry.revision).toBe(revision);
  fleet.target = (_, member) => (member === "n2" ? "silent" : "critical");
  await fleet.pass(2_100);
  expect(fleet.counts.down).toBe(30);
  fleet.target = () => "passing";
  await fleet.pass(4_000);
  const results = fleet.state.registry.instances("default", "web").map(({ checks }) => checks[0]!.result);
  expect(results.filter(({ status, silentFor }) => status !== "passing" || silentFor.length > 0)).toEqual([]);
});

test("a target that is silent for everybody is down after an interval and two timeouts", async () => {
  const fleet = await healthy(8);
  fleet.target = (id) => (id === "i0" ? "silent" : "passing");
  await fleet.pass(4_300);
  expect(fleet.counts).toMatchObject({ up: 7, down: 1 });
});

test("after a silence of all targets that outlasts the protection, all return", async () => {
  const fleet = await healthy(8);
  fleet.state.commit({
    kind: "setSettings",
    namespace: "default",
    service: "web",
    changes: { protectionHoldMs: 8_000 },
  });
  fleet.target = () => "silent";
  await fleet.pass(6_000);
  expect(fleet.counts).toMatchObject({ up: 4, suspect: 4 });
  await fleet.pass(8_000);
  expect(fleet.counts.down).toBe(8);
  fleet.target = () => "passing";
  await fleet.pass(3_100);
  expect(fleet.counts).toMatchObject({ up: 8, suspect: 0 });
});

test("a timeout during a pause of the member is not reported", async () => {
  const fleet = await healthy(1);
  const { revision } = fleet.state.registry;
  fleet.target = () => "silent";
  while (fleet.probes.length === 0) await fleet.pass(50);
  fleet.target = () => "passing";
  await fleet.pass(1_500, false);
  await fleet.pass(3_000);
  expect(fleet.state.registry.revision).toBe(revision);
});

test("long-dead instances are probed once a minute, and still return", async () => {
  const fleet = await healthy(1);
  fleet.target = () => "critical";
  await fleet.pass(2_100);
  fleet.state.advance(3_600_000);
  await fleet.pass(2_100);
  fleet.probes.length = 0;
  await fleet.pass(120_000);
  expect(fleet.probes.length).toBeLessThanOrEqual(2);
  fleet.target = () => "passing";
  await fleet.pass(60_100);
  expect(fleet.counts.up).toBe(1);
});

test("dead instances whose probes hang do not delay a new one", async () => {
  const fleet = new Fleet(8);
  fleet.target = () => "critical";
  fleet.add(idsOf(200, "dead"), { ...check, timeoutMs: 10_000 });
  await fleet.pass(2_000);
  fleet.target = (id) => (id === "new" ? "passing" : "silent");
  await fleet.pass(4_000);
  fleet.add(["new"], check);
  await fleet.pass(150);
  expect(fleet.counts.up).toBe(1);
});

test("changes that came without events, as in a snapshot, are found", async () => {
  const fleet = await healthy(1);
  fleet.state.isSilent = true;
  fleet.add(["late"], check);
  fleet.state.commit({ kind: "deregister", ...aKey("i0"), incarnation: null });
  fleet.state.isSilent = false;
  await fleet.pass(4_000);
  expect(new Set(fleet.probes.map(({ id }) => id))).toEqual(new Set(["late"]));
});
