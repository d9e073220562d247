/** What operators decide about instances and nodes, and how long it lasts. */

import { expect, test } from "vitest";
import type { Patch, Register } from "../../../src/state/registry/commands.ts";
import { registryLimits } from "../../../src/state/registry/limits.ts";
import {
  statusOf,
  connectionSession,
  nodesPlace,
  type InstanceStatus,
} from "../../../src/state/registry/model.ts";
import { Harness } from "../machine/harness.ts";
import { checked, report, ttlCheck } from "../../support/values/checks.ts";
import { aKey, register } from "../../support/values/commands.ts";

function drain(drained: boolean): Patch {
  return { kind: "patch", ...aKey("a"), changes: { drained }, incarnation: null, ifRevision: null };
}

function registerAs(session: string | null, weight = 1): Register {
  return { ...register("a", { ttlMs: 1_000, weight }), session };
}

function drained(session: string | null): Harness {
  const harness = new Harness();
  harness.ok(registerAs(session));
  harness.ok(drain(true));
  return harness;
}

function status(harness: Harness, id = "a"): InstanceStatus {
  return statusOf(harness.find(aKey(id)));
}

const reconnects = [
  [null, null],
  ["process-1", "process-1"],
  [`${connectionSession}1`, `${connectionSession}2`],
] as const;

test.for(reconnects)("a drain outlasts a registration by the session %s, then %s", ([first, second]) => {
  const harness = drained(first);
  harness.ok(registerAs(second, 2));
  harness.ok({ kind: "renewOne", ...aKey("a"), incarnation: null, status: "up" });
  expect(status(harness)).toBe("draining");
  harness.pass(1_000);
  harness.restart();
  harness.ok(registerAs(second));
  expect(status(harness)).toBe("draining");
  harness.ok(drain(false));
  expect(status(harness)).toBe("up");
});

test("a drain ends with its process, so that a deployment needs no undrain", () => {
  const replaced = drained("process-1");
  replaced.ok(registerAs("process-2"));
  expect(status(replaced)).toBe("up");

  const stopped = drained(null);
  stopped.ok({ kind: "deregister", ...aKey("a"), incarnation: null });
  stopped.ok(registerAs(null));
  expect(status(stopped)).toBe("up");
});

test.for([
  [registryLimits.drainKeptMs - 1, "draining"],
  [registryLimits.drainKeptMs, "up"],
] as const)("an instance that returns %i ms after its connection ended is %s", ([awayMs, expected]) => {
  const harness = drained(null);
  harness.ok({ kind: "deregister", ...aKey("a"), incarnation: null, isDisconnect: true });
  harness.pass(awayMs);
  harness.ok(registerAs(null));
  expect(status(harness)).toBe(expected);
});

const node = { ...nodesPlace, id: "db1" };

test("the instances on a node in maintenance are draining, also those that register later", () => {
  const harness = new Harness();
  harness.ok(checked("a", [], { node: "db1" }));
  harness.ok(register("elsewhere"));
  harness.ok({ ...checked("", []), ...node });
  const override = { status: "draining", weight: null, tags: null, reason: "disk", endsInMs: null } as const;
  harness.ok({ kind: "setOverride", ...node, override });
  harness.restart();
  harness.ok(register("b", { host: "db1" }));
  const statuses = (): InstanceStatus[] => ["a", "b", "elsewhere"].map((id) => status(harness, id));
  expect(statuses()).toEqual(["draining", "draining", "up"]);
  expect(
    harness.registry
      .instancesOn("db1")
      .map(({ id }) => id)
      .sort(),
  ).toEqual(["a", "b"]);
  harness.ok({ kind: "setOverride", ...node, override: null });
  expect(statuses()).toEqual(["up", "up", "up"]);
  expect(harness.events).toHaveLength(3);
});

test("the instances on a node with a critical check are down until the node recovers or is removed", () => {
  const harness = new Harness();
  harness.ok(checked("a", [], { node: "db1" }));
  harness.ok({ ...checked("", [ttlCheck("disk", 1_000)]), ...node });
  const beat = report("", "disk", "passing");
  harness.ok({ ...beat, reports: [{ ...beat.reports[0]!, ...node }] });
  expect(status(harness)).toBe("up");
  harness.pass(1_000);
  expect(status(harness)).toBe("down");
  harness.ok({ kind: "deregister", ...node, incarnation: null });
  expect(status(harness)).toBe("up");
});
