/** Changes that reach more instances or keys than one entry may change. */

import { expect, test } from "vitest";
import { Machine } from "../../../src/state/machine/machine.ts";
import { serviceCheckId } from "../../../src/state/registry/checks.ts";
import { registryLimits } from "../../../src/state/registry/limits.ts";
import { nodesPlace } from "../../../src/state/registry/model.ts";
import { versionBefore } from "../../../src/state/common/versions.ts";
import { anEnvelope, Harness } from "../machine/harness.ts";
import { checked, tcpCheck } from "../../support/values/checks.ts";
import { deregister } from "../../support/values/commands.ts";

const perEntry = registryLimits.followersPerEntry;
const count = 2 * perEntry + 10;
const node = { ...nodesPlace, id: "db1" };
const draining = { status: "draining", weight: null, tags: null, reason: "disk", endsInMs: null } as const;

function filled(version?: number): Harness {
  const harness = new Harness(version);
  harness.entry(
    ...Array.from({ length: count }, (_, i) => anEnvelope(checked(`i${i}`, [], { node: "db1" }))),
  );
  harness.ok({ ...checked("", []), ...node });
  return harness;
}

function setCheck(harness: Harness, port: number | null): void {
  const check = port === null ? null : tcpCheck({ id: serviceCheckId, port });
  harness.ok({ kind: "setSettings", namespace: "default", service: "web", changes: { check } });
}

/** As the leader does. A member that starts from a snapshot before each entry must end up with the same state. */
function workOff(harness: Harness): void {
  while (harness.registry.nextDeadline() === harness.now) {
    harness.save();
    const restarted = Machine.load(harness.records());
    expect(restarted.nextDeadline()).toBe(harness.now);
    harness.pass(0);
    expect(harness.events.length).toBeLessThanOrEqual(perEntry);
    restarted.apply({ version: harness.version, envelopes: [anEnvelope({ kind: "expire" })] }, harness.now);
    expect(restarted.stateHash()).toBe(harness.registry.stateHash());
  }
}

const drainingIn = ({ registry }: Harness): number => registry.service("default", "web").instances.draining;

function checkedPorts({ registry }: Harness): unknown[] {
  const definitions = registry.instances("default", "web").map(({ checks }) => checks[0]?.definition);
  return [...new Set(definitions.map((definition) => (definition?.kind === "tcp" ? definition.port : null)))];
}

test("the instances of a large node follow its status in several entries", () => {
  const harness = filled();
  harness.ok({ kind: "setOverride", ...node, override: draining });
  expect(drainingIn(harness)).toBe(perEntry);
  workOff(harness);
  expect(drainingIn(harness)).toBe(count);
});

test("a node that is up again before all have followed leaves none draining", () => {
  const harness = filled();
  harness.ok({ kind: "setOverride", ...node, override: draining });
  harness.pass(0);
  harness.ok({ kind: "setOverride", ...node, override: null });
  workOff(harness);
  expect(drainingIn(harness)).toBe(0);
});

test("the instances of a large service get its check in several entries, and the last check wins (long)", () => {
  const harness = filled();
  setCheck(harness, 1);
  expect(checkedPorts(harness)).toEqual([1, null]);
  harness.pass(0);
  setCheck(harness, 2);
  workOff(harness);
  expect(checkedPorts(harness)).toEqual([2]);
  setCheck(harness, null);
  workOff(harness);
  expect(checkedPorts(harness)).toEqual([null]);
});

test("a service that is removed before all have its check leaves no work", () => {
  const harness = filled();
  setCheck(harness, 1);
  harness.entry(...harness.ids().map((id) => anEnvelope(deregister(id))));
  harness.ok({ kind: "removeService", namespace: "default", service: "web" });
  harness.pass(0);
  expect(harness.registry.nextDeadline()).not.toBe(harness.now);
});

test("the commands of one entry share its limit", () => {
  const harness = filled();
  const changes = { check: tcpCheck({ id: serviceCheckId, port: 1 }) };
  harness.entry(
    anEnvelope({ kind: "setOverride", ...node, override: draining }),
    anEnvelope({ kind: "setSettings", namespace: "default", service: "web", changes }),
  );
  expect(harness.events).toHaveLength(perEntry + 2);
  workOff(harness);
  expect([drainingIn(harness), checkedPorts(harness)]).toEqual([count, [1]]);
});

test("entries of earlier releases change all instances at once", () => {
  const harness = filled(versionBefore("boundedEntries"));
  harness.ok({ kind: "setOverride", ...node, override: draining });
  setCheck(harness, 1);
  expect([drainingIn(harness), checkedPorts(harness)]).toEqual([count, [1]]);
});

test.each([
  ["in entries of their own", undefined, 1],
  ["in one entry of an earlier release", versionBefore("boundedEntries"), 2],
])("large leases that are due together end %s", (_, version, ended) => {
  const harness = new Harness(version);
  for (const id of ["etcd/a", "etcd/b"]) {
    harness.ok({ kind: "grantLease", id, ttlMs: 1_000, atEnd: "delete", data: Buffer.alloc(0) });
    const success = Array.from(
      { length: registryLimits.expiriesPerEntry },
      (_, i) => ({ kind: "put", name: `${id}/${i}`, value: Buffer.alloc(0), lease: id }) as const,
    );
    harness.ok({ kind: "transaction", compare: [], success, failure: [] });
  }
  harness.pass(1_000);
  expect(harness.events).toHaveLength(ended);
  harness.pass(0);
  expect(harness.registry.leases("etcd/")).toEqual([]);
});
