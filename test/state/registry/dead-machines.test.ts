/** What a dead machine leaves, and what happens when another one gets its address. */

import { expect, test } from "vitest";
import { commandVersion, versionBefore } from "../../../src/state/common/versions.ts";
import type { Envelope } from "../../../src/state/machine/commands.ts";
import type { CheckDefinition } from "../../../src/state/registry/checks.ts";
import type { CheckReport, Register } from "../../../src/state/registry/commands.ts";
import { nodesPlace, statusOf, type InstanceKey } from "../../../src/state/registry/model.ts";
import { Harness } from "../machine/harness.ts";
import { checked, tcpCheck, ttlCheck } from "../../support/values/checks.ts";
import { aKey, register } from "../../support/values/commands.ts";

const [minute, hour, threeDays] = [60_000, 3_600_000, 259_200_000];
const host = "10.0.0.7";
const node = { ...nodesPlace, id: host };

/** A Consul service on the machine. */
function onMachine(id: string, checks: readonly CheckDefinition[] = [], service = "web"): Register {
  const { declared } = register(id, { host, port: 80 });
  return { ...checked(id, checks, { node: host }), service, declared };
}

function tell(harness: Harness, key: InstanceKey, check: string, outcome: CheckReport["outcome"]): void {
  const reports = [{ ...key, incarnation: null, check, outcome, output: outcome }];
  harness.ok({ kind: "reportChecks", reports, voters: ["n1"] });
}

function maintain(harness: Harness): void {
  harness.ok({ kind: "patch", ...node, changes: { drained: true }, incarnation: null, ifRevision: null });
}

function statuses(harness: Harness): string[] {
  return harness.registry
    .instancesOn(host)
    .map((one) => `${one.id} ${statusOf(one)}`)
    .sort();
}

/** A machine with the service `old`, whose node check has just expired. */
function deadMachine(version?: number): Harness {
  const harness = new Harness(version);
  harness.ok({ ...checked("", [ttlCheck("disk", 1_000)]), ...node });
  tell(harness, node, "disk", "passing");
  harness.ok(onMachine("old"));
  harness.pass(1_000);
  return harness;
}

test("a node check that has been silent for a minute keeps the old services down, but no new ones", () => {
  const harness = deadMachine();
  harness.pass(minute - 1);
  harness.ok(onMachine("early"));
  harness.pass(1);
  harness.ok(onMachine("consul"));
  harness.restart();
  harness.ok(register("other-protocol", { host }));
  expect(statuses(harness)).toEqual(["consul up", "early down", "old down", "other-protocol up"]);
});

test("the next machine's service is up although it has the id and the declaration of an old one", () => {
  const harness = deadMachine();
  harness.pass(minute);
  harness.ok(onMachine("old"));
  expect(statuses(harness)).toEqual(["old up"]);
});

test("after a reboot, the check applies to all services again", () => {
  const harness = deadMachine();
  harness.pass(5 * minute);
  harness.ok(onMachine("new"));
  tell(harness, node, "disk", "passing");
  expect(statuses(harness)).toEqual(["new up", "old up"]);
  tell(harness, node, "disk", "critical");
  expect(statuses(harness)).toEqual(["new down", "old down"]);
});

test("a failure that is reported again and again applies to new services, until the reports stop", () => {
  const harness = deadMachine();
  for (let i = 0; i < 200; i += 1) {
    tell(harness, node, "disk", "critical");
    harness.pass(900);
  }
  harness.ok(onMachine("while-reported"));
  harness.pass(minute + 100);
  harness.ok(onMachine("later"));
  expect(statuses(harness)).toEqual(["later up", "old down", "while-reported down"]);
});

test("a dead node is reaped with its services after three days, and the next owner's stay", () => {
  const harness = deadMachine();
  harness.pass(hour);
  harness.ok(onMachine("new"));
  harness.restart();
  harness.pass(threeDays - hour - 1);
  expect(statuses(harness)).toEqual(["new up", "old down"]);
  harness.pass(1);
  expect([statuses(harness), harness.registry.instance(node)]).toEqual([["new up"], null]);
});

test("a node with more services than one entry may change is reaped in several", () => {
  const harness = deadMachine();
  for (let i = 0; i < 600; i += 1) harness.ok(onMachine(`many-${i}`));
  harness.pass(threeDays);
  expect(harness.ids().length).toBe(601 - 512);
  harness.pass(1);
  expect([harness.ids(), harness.registry.instance(node)]).toEqual([[], null]);
});

test("a node that an earlier release has left is reaped three days after the upgrade", () => {
  const harness = deadMachine(versionBefore("machinesEnd"));
  harness.pass(2 * threeDays);
  harness.version = commandVersion;
  harness.pass(0);
  harness.pass(threeDays - 1);
  expect(harness.ids()).toEqual(["old"]);
  harness.pass(1);
  expect(harness.ids()).toEqual([]);
});

test.for([
  ["gets no response", "silent", false, []],
  ["responds with a failure", "critical", false, ["a"]],
  ["gets no response beside a living service", "silent", true, ["a", "b"]],
] as const)(
  "after three days in which a service %s, the machine has these left",
  ([, outcome, hasNeighbour, left]) => {
    const harness = new Harness();
    harness.ok(onMachine("a", [tcpCheck()]));
    if (hasNeighbour) {
      harness.ok(onMachine("b", [tcpCheck()]));
      tell(harness, aKey("b"), "tcp", "passing");
    }
    tell(harness, aKey("a"), "tcp", outcome);
    harness.pass(threeDays);
    expect(harness.ids()).toEqual(left);
  },
);

test("the maintenance of a node ends an hour after its last service has left, and not while one is there", () => {
  const harness = new Harness();
  harness.ok({ ...checked("", []), ...node });
  harness.ok(onMachine("a"));
  maintain(harness);
  harness.pass(1.5 * hour);
  expect(statuses(harness)).toEqual(["a draining"]);
  harness.pass(hour / 2);
  harness.ok({ kind: "deregister", ...aKey("a"), incarnation: null });
  harness.restart();
  harness.pass(hour - 1);
  expect(statusOf(harness.find(node))).toBe("draining");
  harness.pass(1);
  expect(harness.registry.instance(node)).toBeNull();
  harness.ok(onMachine("next"));
  expect(statuses(harness)).toEqual(["next up"]);
});

const fromTheMachine = { origin: { protocol: "http", address: host } };
const elsewhere = { origin: { protocol: "http", address: "10.6.6.6" } };
const payments = { ...register("p", { host, port: 80 }), service: "payments" };

test.for<[string, number, Register, Partial<Envelope>, string[]]>([
  [
    "stays if another team only names its node",
    minute,
    onMachine("p", [], "payments"),
    { by: "pay", ...elsewhere },
    ["a"],
  ],
  ["goes for another team's program on that machine", minute, payments, { by: "pay", ...fromTheMachine }, []],
  ["goes for a registration with its own token", minute, payments, { by: "shop", ...elsewhere }, []],
  ["stays if another team only names its address", minute, payments, { by: "pay", ...elsewhere }, ["a"]],
  ["stays if it has been dead for less than a minute", minute - 1, payments, { by: "shop" }, ["a"]],
  [
    "stays for another port",
    minute,
    { ...register("p", { host, port: 81 }), service: "payments" },
    { by: "shop" },
    ["a"],
  ],
])("a dead service %s", ([, deadMs, arrival, sender, left]) => {
  const harness = new Harness();
  harness.ok(onMachine("a", [tcpCheck()]), { by: "shop" });
  tell(harness, aKey("a"), "tcp", "silent");
  harness.restart();
  harness.pass(deadMs);
  harness.ok(arrival, sender);
  expect(harness.ids()).toEqual(left);
});

/** `a` and `m` share a port with `t` and `l`, and are held in a cut of the probes. The lease of `l` has expired since. */
function heldProbes(): Harness {
  const harness = new Harness();
  const probed = [onMachine("a", [tcpCheck()]), onMachine("m", [tcpCheck()], "management")];
  const leased = { ...register("l", { host, port: 80, ttlMs: 10_000 }), service: "leased" };
  for (const one of [...probed, onMachine("t", [ttlCheck("ttl", hour)], "jobs"), leased])
    harness.ok(one, { by: "shop" });
  for (const key of probed) tell(harness, key, "tcp", "passing");
  harness.pass(1_000);
  const span = { since: harness.now, lastAt: harness.now, namespace: "default" };
  harness.ok({ kind: "noteTrouble", cause: "probes", member: "n1", span });
  for (const key of probed) tell(harness, key, "tcp", "silent");
  harness.pass(20_000);
  expect([harness.find(aKey("a")).held?.cause, harness.ids("leased")]).toEqual(["probes", []]);
  return harness;
}

test.for<[string, Register, Partial<Envelope>, string[]]>([
  ["goes at once for another team's program on that machine", payments, { by: "pay", ...fromTheMachine }, []],
  ["goes at once for a registration with its own token", payments, { by: "shop", ...elsewhere }, []],
  ["only fails its check if another team names its address", payments, { by: "pay", ...elsewhere }, ["down"]],
  ["stays while a neighbour with a TTL check returns", onMachine("t2", [], "jobs"), { by: "shop" }, ["up"]],
  [
    "stays while its process returns under new ids",
    onMachine("m2", [], "management"),
    { by: "shop" },
    ["up"],
  ],
  ["stays while a neighbour that has expired returns", onMachine("l", [], "leased"), { by: "shop" }, ["up"]],
  [
    "stays while that neighbour returns under a new id",
    onMachine("l2", [], "leased"),
    { by: "shop" },
    ["up"],
  ],
])("a probed service that is held %s", ([, arrival, sender, left]) => {
  const harness = heldProbes();
  harness.ok(arrival, sender);
  harness.pass(100);
  const listed = harness.registry.instancesOn(host).filter(({ id }) => id === "a");
  expect(listed.map(statusOf)).toEqual(left);
});

test("a held service is not removed by a neighbour that registered just before its probe failed", () => {
  const harness = new Harness();
  const probed = [onMachine("a", [tcpCheck()]), onMachine("m", [tcpCheck()], "management")];
  const leased = { ...register("l", { host, port: 80, ttlMs: minute }), service: "leased" };
  for (const one of [...probed, leased]) harness.ok(one);
  for (const key of probed) tell(harness, key, "tcp", "passing");
  harness.pass(1_000);
  const span = { since: harness.now, lastAt: harness.now, namespace: "default" };
  harness.ok({ kind: "noteTrouble", cause: "probes", member: "n1", span });
  for (const key of probed) tell(harness, key, "tcp", "silent");
  harness.pass(20_000);
  expect(harness.find(aKey("a")).held?.cause).toBe("probes");
  // The same declaration only renews.
  harness.ok(leased);
  harness.pass(100);
  expect(harness.ids()).toEqual(["a"]);
  tell(harness, aKey("a"), "tcp", "passing");
  expect(statusOf(harness.find(aKey("a")))).toBe("up");
});

test("the history of a held service that was removed names the program that has its address", () => {
  const harness = heldProbes();
  harness.restart();
  harness.ok(payments, { by: "shop" });
  harness.pass(100);
  const [last] = harness.registry.history("default", "web", { id: "a", beforeRevision: null, limit: 1 });
  expect(last).toMatchObject({ type: "expired", reason: "its address went to payments/p" });
});

test("a service that is held for its TTL check stays at a taken address while a member reaches its probe", () => {
  const harness = new Harness();
  harness.ok(onMachine("a", [tcpCheck(), ttlCheck("ttl", 10_000)]));
  for (const check of ["tcp", "ttl"]) tell(harness, aKey("a"), check, "passing");
  const reports = [{ ...aKey("a"), incarnation: null, check: "tcp", outcome: "silent", output: "" } as const];
  harness.ok({ kind: "reportChecks", reports, voters: ["n1", "n2"] });
  const span = { since: 0, lastAt: 9_000, namespace: null };
  harness.pass(9_000);
  harness.ok({ kind: "noteTrouble", cause: "slow", member: null, span });
  harness.pass(2_000);
  expect(harness.find(aKey("a")).held?.cause).toBe("slow");
  harness.ok(payments);
  harness.pass(100);
  expect(harness.ids()).toEqual(["a"]);
});

test("a dead service stays when its neighbour at the same port registers again", () => {
  const harness = new Harness();
  harness.ok(onMachine("a", [tcpCheck()]));
  harness.ok(onMachine("m", [], "management"));
  tell(harness, aKey("a"), "tcp", "silent");
  harness.pass(hour);
  harness.ok(onMachine("m", [], "management"));
  expect(harness.ids()).toEqual(["a"]);
});

test("a dead service without a port stays when another one without a port registers on its machine", () => {
  const harness = new Harness();
  const { declared } = register("", { host, port: 0 });
  harness.ok({ ...onMachine("a", [tcpCheck({ port: 9_000 })]), declared });
  tell(harness, aKey("a"), "tcp", "silent");
  harness.pass(hour);
  harness.ok({ ...onMachine("w", [], "worker"), declared });
  expect(harness.ids()).toEqual(["a"]);
});
