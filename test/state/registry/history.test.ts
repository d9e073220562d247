import { expect, test } from "vitest";
import type { HistoryQuery } from "../../../src/state/registry/view.ts";
import { registryLimits } from "../../../src/state/registry/limits.ts";
import { aKey, deregister, register, renewOne } from "../../support/values/commands.ts";
import { Harness } from "../machine/harness.ts";
import { commandVersion } from "../../../src/state/common/versions.ts";

const all = { id: null, beforeRevision: null, limit: 1_000 };

test("the history tells who changed an instance, and why it was removed", () => {
  const harness = new Harness();
  harness.ok(register("a"), { member: "n2", by: "deployer", at: 1 });
  harness.ok({ ...renewOne("a"), status: "draining" }, { at: 2 });
  harness.ok(
    { kind: "patch", ...aKey("a"), changes: { weight: 2, zone: "z" }, incarnation: null, ifRevision: null },
    { at: 3 },
  );
  harness.ok(
    {
      kind: "setOverride",
      ...aKey("a"),
      override: { weight: 0, tags: null, status: null, reason: "disk is dying", endsInMs: null },
    },
    { at: 4, by: "operator" },
  );
  harness.ok({ ...register("a"), session: "s2" }, { at: 5 });
  harness.now = 7_000;
  harness.ok(renewOne("a"), { member: "n3" });
  harness.pass(30_000);

  expect(harness.registry.history("default", "web", all)).toEqual([
    line(6, "expired", {
      at: 1_700_000_000_000,
      reason: "not renewed for 30000 ms, last through n3",
      incarnation: 5,
      // Wall time of the expiry, less the cluster time since.
      lastRenewal: 1_700_000_000_000 - 30_000,
    }),
    line(5, "replaced", { at: 5, reason: "registered by another session", incarnation: 5 }),
    line(4, "override", { at: 4, reason: "disk is dying", by: "operator" }),
    line(3, "patched", { at: 3, reason: "changed zone, weight" }),
    line(2, "status", { at: 2, reason: "up -> draining" }),
    line(1, "registered", { at: 1, by: "deployer", member: "n2" }),
  ]);
});

function line(revision: number, type: string, more: object): object {
  const empty = { id: "a", incarnation: 1, reason: null, by: null, member: "n1", lastRenewal: null };
  return { ...empty, place: expect.objectContaining({ version: null }) as object, revision, type, ...more };
}

test("the history can be read by id and in pages, newest first", () => {
  const harness = new Harness();
  for (const id of ["a", "b", "c"]) harness.ok(register(id));
  harness.ok(deregister("b"));
  harness.ok({
    kind: "setSettings",
    namespace: "default",
    service: "web",
    changes: { protectionMinInstances: 2 },
  });
  const revisions = (query: Partial<HistoryQuery>): number[] =>
    harness.registry.history("default", "web", { ...all, ...query }).map((event) => event.revision);
  expect(revisions({})).toEqual([5, 4, 3, 2, 1]);
  expect(revisions({ id: "b" })).toEqual([4, 2]);
  expect(revisions({ limit: 2 })).toEqual([5, 4]);
  expect(revisions({ beforeRevision: 4, limit: 2 })).toEqual([3, 2]);
  expect(harness.registry.history("default", "unknown", all)).toEqual([]);
});

test.each([
  { version: 4, ofInstance: 0 },
  { version: commandVersion, ofInstance: 1 },
])("a service keeps a bounded number of lines, with version $version", ({ version, ofInstance }) => {
  const harness = new Harness(version);
  const { historyPerService } = registryLimits;
  harness.ok(register("a"));
  for (let i = 0; i < historyPerService; i += 1) {
    harness.ok({ ...renewOne("a"), status: i % 2 === 0 ? "down" : "up" });
    if (i % 50 === 0) harness.save();
  }
  // Drops the events, so that their records stay only for the history.
  harness.registry.leapAhead();
  harness.save();
  const lines = harness.registry.history("default", "web", all);
  expect(lines).toHaveLength(historyPerService);
  expect(lines.at(-1)?.revision).toBe(2);
  const records = [...harness.snapshot.keys()].filter((key) => /^(event|history)\//.test(key));
  // From version 5 on the newest line is in the record of the instance.
  expect(records).toHaveLength(historyPerService - ofInstance);
  harness.restart();
  expect(harness.registry.history("default", "web", all)).toEqual(lines);
});

test("an instance is not written again when nobody can ask for its change any more", () => {
  const [running, restarted] = [new Harness(), new Harness()];
  for (const harness of [running, restarted]) {
    for (let i = 0; i <= registryLimits.historyPerService; i += 1) harness.ok(register(`i${i}`));
    harness.save();
    const before = new Map(harness.snapshot);
    harness.registry.leapAhead();
    harness.save();
    const written = [...harness.snapshot].filter(([key, bytes]) => before.get(key) !== bytes);
    expect(written.map(([key]) => key).toSorted()).toEqual(["meta", "service/default/web"]);
  }
  restarted.restart();
  expect(restarted.registry.history("default", "web", all)).toHaveLength(registryLimits.historyPerService);
  // The next record of the instance leaves the change out, on every member.
  for (const harness of [running, restarted])
    harness.ok({
      kind: "presence",
      change: "attach",
      instances: [{ ...aKey("i0"), incarnation: 1 }],
      connection: 0,
      lingerMs: 0,
    });
  expect(restarted.registry.stateHash()).toBe(running.registry.stateHash());
});

test("an instance that was removed and came back is stored, also when its change is forgotten at once", () => {
  const harness = new Harness();
  harness.ok(register("a"));
  harness.save();
  harness.ok(deregister("a"));
  harness.ok(register("a"));
  for (let i = 0; i < registryLimits.historyPerService; i += 1) harness.ok(register(`i${i}`));
  harness.registry.leapAhead();
  harness.restart();
  expect(harness.registry.instance(aKey("a"))?.id).toBe("a");
});

test("the start and end of protection are in the history of the service, without an id", () => {
  const harness = new Harness();
  for (let i = 0; i < 5; i += 1) harness.ok(register(`i${i}`));
  harness.pass(30_000);
  const lines = harness.registry.history("default", "web", all);
  const ofService = lines.filter((event) => event.id === null);
  expect(ofService).toMatchObject([
    { type: "suspect", reason: "protection started: the list has held instances" },
  ]);
  const [held] = lines.filter((event) => event.type === "suspect" && event.id !== null);
  expect(held).toMatchObject({
    id: "i4",
    reason: "held (protection): it leaves in 270 s unless it is heard",
    lastRenewal: 1_700_000_000_000 - 30_000,
  });
});

test("the history stays when watches can no longer be resumed from it", () => {
  const harness = new Harness();
  for (const id of ["a", "b"]) harness.ok(register(id));
  harness.ok(deregister("a"));
  const before = harness.registry.history("default", "web", all);
  harness.registry.leapAhead();
  harness.ok(register("b", { weight: 9 }));
  harness.restart();
  const { revision } = harness.registry;
  expect(harness.registry.eventsSince(revision - 2)).toBe(null);
  expect(harness.registry.eventsSince(revision - 1)).toHaveLength(1);
  expect(harness.registry.history("default", "web", all).slice(1)).toEqual(before);
});

test("a service that was removed and comes back begins a new history, also after a restart", () => {
  const harness = new Harness();
  harness.ok(register("a"));
  harness.ok(deregister("a"));
  harness.ok({ kind: "removeService", namespace: "default", service: "web" });
  harness.ok(register("b"));
  harness.restart();
  expect(harness.registry.history("default", "web", all)).toMatchObject([{ id: "b", type: "registered" }]);
  expect(harness.registry.eventsSince(0)).toHaveLength(3);
});
