/** Checks in the state machine: results, deadlines, confirmation, protection, and the check of a service. */

import { expect, test } from "vitest";
import { intervalOf, serviceCheckId, type CheckDefinition } from "../../../src/state/registry/checks.ts";
import { statusOf, type InstanceStatus } from "../../../src/state/registry/model.ts";
import { statusCause } from "../../../src/state/registry/status.ts";
import { Harness } from "../machine/harness.ts";
import { checked, httpCheck, report, tcpCheck, ttlCheck } from "../../support/values/checks.ts";
import { aKey, register } from "../../support/values/commands.ts";

const eight = ["a", "b", "c", "d", "e", "f", "g", "h"];

function status(harness: Harness, id = "a"): InstanceStatus {
  return statusOf(harness.find(aKey(id)));
}

function passing(ids: readonly string[], definition: CheckDefinition = tcpCheck()): Harness {
  const harness = new Harness();
  for (const id of ids) {
    harness.ok(checked(id, [definition]));
    harness.ok(report(id, definition.id, "passing"));
  }
  return harness;
}

function lastReason(harness: Harness): string | null | undefined {
  return harness.registry.history("default", "web", { id: "a", beforeRevision: null, limit: 1 })[0]?.reason;
}

test("an instance is starting until its check has a result, and then follows it", () => {
  const harness = new Harness();
  harness.ok(checked("a", [tcpCheck()]));
  expect(status(harness)).toBe("starting");
  harness.ok(report("a", "tcp", "warning"));
  expect(status(harness)).toBe("up");
  harness.ok(report("a", "tcp", "critical", "connection refused"), { member: "n2" });
  expect(lastReason(harness)).toBe('up -> down: TCP check "tcp" failed: connection refused');
  expect(statusCause(harness.find(aKey("a")))).toBe('TCP check "tcp" failed at n2: connection refused');
  expect(harness.find(aKey("a")).declared.status).toBe("up");
});

test("an instance without a lease stays, however long it is down", () => {
  const harness = passing(["a"]);
  harness.ok(report("a", "tcp", "critical"));
  expect(harness.registry.nextDeadline()).toBeNull();
  harness.restart();
  harness.pass(90_000_000);
  harness.ok(report("a", "tcp", "passing"));
  expect(status(harness)).toBe("up");
  expect(harness.registry.deadline(aKey("a"))).toBeNull();
});

test("heartbeats do not hide a failed check, and a passing check does not renew a lease", () => {
  const harness = new Harness();
  harness.ok(checked("a", [tcpCheck()], { hasLease: true }));
  harness.ok(report("a", "tcp", "critical"));
  harness.ok({ kind: "renewOne", ...aKey("a"), incarnation: null, status: "up" });
  expect(status(harness)).toBe("down");
  harness.pass(harness.find(aKey("a")).declared.ttlMs - 1);
  harness.ok(report("a", "tcp", "passing"));
  harness.pass(1);
  expect(harness.ids()).toEqual([]);
});

test("each TTL check has its own deadline, and a repeated report is no change", () => {
  const harness = new Harness();
  harness.ok(checked("a", [ttlCheck("process", 3_000), ttlCheck("queue", 3_000)]));
  for (const id of ["process", "queue"]) harness.ok(report("a", id, "passing", "beat 1"));
  harness.pass(2_000);
  harness.ok(report("a", "process", "passing", "beat 2"));
  expect(harness.events).toEqual([]);
  harness.restart();
  harness.pass(1_000);
  expect(harness.find(aKey("a")).checks.map(({ result }) => [result.status, result.output])).toEqual([
    ["passing", "beat 1"],
    ["critical", "TTL expired"],
  ]);
  expect(harness.registry.nextDeadline()).toBe(5_000);
});

test("a check that stays critical for deregisterAfterMs removes its instance, whatever it reports meanwhile", () => {
  const harness = passing(["a"], ttlCheck("t", 1_000, 60_000));
  harness.pass(1_000);
  harness.pass(59_999);
  harness.ok(report("a", "t", "critical", "still broken"));
  expect(harness.ids()).toEqual(["a"]);
  harness.pass(1);
  expect(harness.ids()).toEqual([]);
  expect(lastReason(harness)).toBe('TTL check "t" was critical for 60000 ms');
});

test("a failure to connect counts only when all voters have seen it", () => {
  const harness = passing(["a"]);
  for (let i = 0; i < 2; i += 1) harness.ok(report("a", "tcp", "silent", "timeout"), { member: "n1" });
  harness.ok(report("a", "tcp", "refused", "connection reset"), { member: "n3" });
  expect(status(harness)).toBe("up");
  harness.ok(report("a", "tcp", "silent", "timeout"), { member: "n2" });
  harness.pass(0);
  expect(statusCause(harness.find(aKey("a")))).toBe('TCP check "tcp" failed at n2: timeout');
  harness.ok(report("a", "tcp", "passing"), { member: "n2" });
  expect(harness.find(aKey("a")).checks[0]?.result).toMatchObject({ status: "passing", silentFor: [] });
});

test("the timeout of a member that has gone confirms nothing, and a single voter needs no confirmation", () => {
  const harness = passing(["a"]);
  harness.ok(report("a", "tcp", "silent"), { member: "n1" });
  harness.ok({ ...report("a", "tcp", "silent"), voters: ["n2", "n3"] }, { member: "n2" });
  expect(status(harness)).toBe("up");
  harness.ok({ ...report("a", "tcp", "silent"), voters: ["n2"] }, { member: "n2" });
  harness.pass(0);
  expect(status(harness)).toBe("down");
});

test("mass-expiry protection never holds an explicit failure", () => {
  const harness = passing(eight);
  for (const id of eight) harness.ok(report(id, "tcp", "critical"));
  expect(harness.registry.service("default", "web")).toMatchObject({
    instances: { down: 8 },
    protected: false,
  });
});

test("protection holds half of the silent instances for its time, and then all can still return", () => {
  const harness = passing(eight);
  const summary = (): unknown => harness.registry.service("default", "web");
  for (const id of eight)
    for (const member of ["n1", "n2", "n3"]) harness.ok(report(id, "tcp", "silent"), { member });
  harness.pass(0);
  harness.restart();
  const { heardAt, until } = harness.find(aKey(eight.at(-1)!)).held!;
  expect(until - heardAt).toBe(300_000);
  harness.pass(until - harness.now - 1);
  expect(summary()).toMatchObject({ instances: { up: 4, down: 4, suspect: 4 }, protected: true });
  harness.pass(1);
  expect(summary()).toMatchObject({ instances: { down: 8, suspect: 0 }, protected: false });
  expect(harness.events.at(-1)).toMatchObject({ type: "service", protected: false });
  for (const id of eight) harness.ok(report(id, "tcp", "passing"));
  expect(summary()).toMatchObject({ instances: { up: 8 } });
});

test("protection counts an instance only while it is down, whether a check or its lease has failed", () => {
  const harness = passing(eight);
  for (let round = 0; round < 6; round += 1) {
    harness.ok({ ...report("a", "tcp", "silent"), voters: ["n1"] });
    harness.pass(0);
    expect(status(harness)).toBe("down");
    harness.ok(report("a", "tcp", "passing"));
    harness.ok(register("leased", { ttlMs: 2_000 }));
    harness.restart();
    harness.pass(2_001);
    expect(harness.ids()).toEqual(eight);
  }
});

test.for([
  [599, 10],
  [600, 20],
  [1_800, 60],
] as const)("a check of 10 s that has failed for %i s is probed every %i s", ([failed, interval]) => {
  const harness = passing(["a"]);
  harness.ok(report("a", "tcp", "critical"));
  harness.pass(failed * 1_000);
  const { result } = harness.find(aKey("a")).checks[0]!;
  expect(intervalOf(tcpCheck(), result, harness.now)).toBe(interval * 1_000);
});

test("an unchanged registration restores the interval of a check that has failed for long, and only then is a change", () => {
  const harness = passing(["a"]);
  harness.ok(report("a", "tcp", "critical"));
  const result = () => harness.find(aKey("a")).checks[0]!.result;
  harness.pass(3_600_000);
  expect(intervalOf(tcpCheck(), result(), harness.now)).toBe(60_000);
  const { sinceAt } = result();
  const again = () => harness.ok(checked("a", [tcpCheck()]), { at: sinceAt + harness.now }).changed;
  expect([again(), again()]).toEqual([true, false]);
  expect(intervalOf(tcpCheck(), result(), harness.now)).toBe(10_000);
  expect(result()).toMatchObject({ status: "critical", sinceAt });
});

test("registering again keeps the result of a check, unless it tests another address", () => {
  const harness = passing(["a"]);
  expect(harness.ok(checked("a", [tcpCheck()])).changed).toBe(false);
  harness.ok(checked("a", [tcpCheck({ intervalMs: 5_000 })]));
  expect(status(harness)).toBe("up");
  harness.ok(checked("a", [tcpCheck({ port: 9 })]));
  expect(status(harness)).toBe("starting");
});

test("a registration sets the result of an external check, without a new incarnation", () => {
  const harness = new Harness();
  const definition = { kind: "external", id: "e", name: "", notes: "", deregisterAfterMs: null } as const;
  const registerAs = (given: "passing" | "critical") =>
    harness.ok(checked("a", [], { checks: [{ definition, initial: { status: given, output: "" } }] }))
      .instance;
  const { incarnation } = registerAs("passing");
  expect(registerAs("critical").incarnation).toBe(incarnation);
  expect(status(harness)).toBe("down");
});

test("a report for an earlier incarnation, or for an unknown check, is not accepted", () => {
  const harness = passing(["a"]);
  const command = report("a", "tcp", "critical");
  const reports = [
    { ...command.reports[0]!, incarnation: 77 },
    { ...command.reports[0]!, check: "other" },
  ];
  expect(harness.ok({ ...command, reports }).accepted).toEqual([false, false]);
});

test("the check of a service reaches every instance without taking any down, and leaves with the setting", () => {
  const harness = new Harness();
  const settings = { kind: "setSettings", namespace: "default", service: "web" } as const;
  harness.ok(register("a"));
  harness.ok({ ...settings, changes: { check: httpCheck({ id: serviceCheckId }) } });
  harness.restart();
  harness.ok(register("b"));
  expect([status(harness, "a"), status(harness, "b")]).toEqual(["up", "starting"]);
  harness.ok(report("a", serviceCheckId, "critical"));
  expect(harness.ok(register("a")).changed).toBe(false);
  expect(status(harness)).toBe("down");
  harness.ok({ ...settings, changes: { check: null } });
  expect([status(harness, "a"), status(harness, "b")]).toEqual(["up", "up"]);
});

test.for<[string, CheckDefinition[]]>([
  ["the same id twice", [tcpCheck(), tcpCheck()]],
  ["the id of the service's check", [tcpCheck({ id: serviceCheckId })]],
  ["an interval under a second", [tcpCheck({ intervalMs: 999 })]],
  ["a line break in the path", [httpCheck({ path: "/\r\nHost: x" })]],
  ["a line break in a header", [httpCheck({ headers: [["a", "b\r\nc: d"]] })]],
  ["a space in the method", [httpCheck({ method: "GET /" })]],
])("checks with %s are refused", ([, definitions]) => {
  expect(new Harness().fails(checked("a", definitions)).code).toBe("invalid_argument");
});
