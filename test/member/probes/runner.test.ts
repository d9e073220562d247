/** How three members share the probes, and what they conclude together. */

import { expect, test } from "vitest";
import type { TcpCheck } from "../../../src/state/registry/checks.ts";
import { statusOf } from "../../../src/state/registry/model.ts";
import { tcpCheck } from "../../support/values/checks.ts";
import { aKey } from "../../support/values/commands.ts";
import { Fleet } from "./fleet.ts";

function idsOf(count: number, prefix = "i"): string[] {
  return Array.from({ length: count }, (_, i) => `${prefix}${i}`);
}

const check = tcpCheck({ intervalMs: 2_000, timeoutMs: 1_000 });

async function healthy(
  count: number,
  changes: Partial<TcpCheck> = {},
  options: ConstructorParameters<typeof Fleet>[0] = {},
): Promise<Fleet> {
  const fleet = new Fleet(options);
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

test("a check that fails at a refusal waits for its threshold only after timeouts", async () => {
  const fleet = await healthy(2, {
    failuresBeforeWarning: 3,
    failuresBeforeCritical: 3,
    failsAtRefusal: true,
  });
  fleet.target = (id) => (id === "i0" ? "critical" : "silent");
  await fleet.pass(3_500);
  expect(fleet.counts).toMatchObject({ up: 1, down: 1 });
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

test.for([
  ["passing", 1],
  ["silent", 0],
] as const)(
  "a pause of the member extends the timeout of a %s target by its length",
  async ([outcome, up]) => {
    const fleet = await healthy(1, { intervalMs: 60_000 }, { voters: 1 });
    fleet.target = () => outcome;
    fleet.latencyMs = () => 800;
    while (fleet.probes.length === 0) await fleet.pass(50);
    fleet.paused.add("n1");
    await fleet.pass(5_000);
    fleet.paused.clear();
    expect(await fewestUp(fleet, 850)).toBe(1);
    expect(await fewestUp(fleet, 250)).toBe(up);
  },
);

test("a response that waited through a long pause of the member is not reported", async () => {
  const fleet = await healthy(1, {}, { voters: 1 });
  fleet.target = () => "critical";
  fleet.latencyMs = () => 100;
  while (fleet.probes.length === 0) await fleet.pass(50);
  fleet.target = () => "passing";
  fleet.paused.add("n1");
  await fleet.pass(6_000);
  fleet.paused.clear();
  expect(await fewestUp(fleet, 3_000)).toBe(1);
});

test("refused connections count within one interval, and protection holds none of them", async () => {
  const fleet = await healthy(8);
  fleet.target = () => "refused";
  await fleet.pass(2_300);
  expect(fleet.counts).toMatchObject({ down: 8, suspect: 0 });
  const { revision } = fleet.state.registry;
  await fleet.pass(6_000);
  expect(fleet.state.registry.revision).toBe(revision);
});

test("a failing check shows the present reason, and members that differ in it write nothing", async () => {
  const fleet = await healthy(1);
  const output = (): unknown => fleet.state.registry.instance(aKey("i0"))?.checks[0]?.result.output;
  for (const outcome of ["refused", "silent", "critical"] as const) {
    fleet.target = () => outcome;
    await fleet.pass(4_000);
    expect(output()).toBe(outcome === "refused" ? "connection refused" : outcome);
  }
  fleet.target = (_, member) => (member === "n2" ? "silent" : "refused");
  await fleet.pass(8_000);
  const { revision } = fleet.state.registry;
  await fleet.pass(8_000);
  expect(fleet.state.registry.revision).toBe(revision);
});

test("members that all lack file descriptors take nothing down", async () => {
  const fleet = await healthy(8);
  fleet.target = () => "skipped";
  expect(await fewestUp(fleet, 8_000)).toBe(8);
});

test("a minute after an outage, protection releases the instance that still hangs, and no other", async () => {
  const fleet = await healthy(8);
  fleet.target = () => "silent";
  await fleet.pass(6_000);
  const held = fleet.state.registry.instances("default", "web").filter((instance) => instance.held !== null);
  const takenDown = new Set<string>();
  fleet.state.onEvents((events) => {
    for (const event of events)
      if (event.type === "put" && statusOf(event.instance) === "down") takenDown.add(event.instance.id);
  });
  fleet.target = (id, member) => (id === held[0]!.id || member === "n1" ? "silent" : "passing");
  await fleet.pass(68_000);
  expect([...takenDown]).toEqual([held[0]!.id]);
  expect(fleet.counts).toMatchObject({ up: 7, down: 1, suspect: 0 });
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
  const fleet = new Fleet({ openMax: 8 });
  fleet.target = () => "critical";
  fleet.add(idsOf(200, "dead"), { ...check, timeoutMs: 10_000 });
  await fleet.pass(2_000);
  fleet.target = (id) => (id === "new" ? "passing" : "silent");
  await fleet.pass(4_000);
  fleet.add(["new"], check);
  await fleet.pass(150);
  expect(fleet.counts.up).toBe(1);
});

test("hanging instances that share no zone or service delay a new one by a second at most", async () => {
  const fleet = new Fleet({ openMax: 256, voters: 1 });
  for (const id of idsOf(1_000, "lost"))
    fleet.add([id], { ...check, intervalMs: 10_000, timeoutMs: 60_000 }, { service: id });
  await fleet.pass(3_000);
  fleet.target = (id) => (id.startsWith("lost") ? "silent" : "passing");
  for (const [before, id] of idsOf(12).entries()) {
    fleet.add([id], check);
    await fleet.pass(1_100);
    expect(fleet.counts.up, "new instances that are up").toBe(before + 1);
  }
  expect(fleet.open.get("n1")).toBeGreaterThan(250);
});

test("all hanging instances are found, although they take each other's connections (long)", async () => {
  const fleet = await healthy(1, {}, { openMax: 16 });
  for (const id of idsOf(60, "hung"))
    fleet.add([id], { ...check, timeoutMs: 3_000 }, { service: id.slice(-1) });
  await fleet.pass(2_000);
  fleet.target = () => "silent";
  await fleet.pass(90_000);
  const results = fleet.state.registry.checkedInstances().map(({ checks }) => checks[0]!.result);
  expect(results.filter(({ silentFor }) => silentFor.length < 3)).toEqual([]);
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
