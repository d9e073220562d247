/** The delta keeps the caches of Eureka's clients right, however they find an instance in them. */

import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { finish } from "../../../src/base/lib/steps.ts";
import { instanceJson } from "../../../src/protocols/eureka/instances.ts";
import { ChangeWindow } from "../../../src/protocols/eureka/change-window.ts";
import { recentChanges } from "../../../src/protocols/eureka/recent-changes.ts";
import { versionBefore } from "../../../src/state/common/versions.ts";
import type { Command } from "../../../src/state/machine/commands.ts";
import type { InstanceStatus } from "../../../src/state/registry/model.ts";
import { Harness } from "../../state/machine/harness.ts";
import { aKey, deregister, register } from "../../support/values/commands.ts";
import { checkProperty } from "../../support/property.ts";

type Entry = ReturnType<typeof instanceJson>;

function deltaOf({ registry }: Harness, since: number): Entry[] {
  return finish(recentChanges(registry, "default", since)).entries.map((entry) => instanceJson(...entry));
}

function inWords(entries: readonly Entry[]): string[] {
  return entries.map(
    (one) => `${one.actionType} ${one.instanceId} ${one.hostName}:${one.port.$} ${one.status}`,
  );
}

function override(id: string, status: InstanceStatus): Command {
  const decided = { status, weight: null, tags: null, reason: "", endsInMs: null };
  return { kind: "setOverride", ...aKey(id), override: decided };
}

test.for(["left", "expired"])(
  "an instance that has %s is deleted as it was listed, also after a restart and without its earlier events",
  (end) => {
    const harness = new Harness();
    harness.ok(register("a", { metadata: [["rollcall.eureka.vipAddress", "shop"]] }));
    const listed = instanceJson(harness.find(aKey("a")));
    harness.registry.leapAhead();
    if (end === "left") harness.ok(deregister("a"));
    else harness.pass(30_000);
    harness.restart();
    expect(deltaOf(harness, 0)).toEqual([{ ...listed, actionType: "DELETED" }]);
  },
);

test("a young instance is modified by an override, and added by a registration that changes nothing", () => {
  const harness = new Harness();
  harness.ok(register("a", { port: 1 }));
  harness.ok(override("a", "draining"));
  harness.ok(register("b", { port: 2 }));
  harness.ok({ ...register("b", { port: 2 }), session: "s2" });
  expect(inWords(deltaOf(harness, 0))).toEqual([
    "MODIFIED a 10.0.0.1:1 OUT_OF_SERVICE",
    "ADDED b 10.0.0.1:2 UP",
  ]);
});

test("an instance at the address of a removed one follows the removal, however old it is", () => {
  const harness = new Harness();
  for (const command of [register("old"), register("new"), deregister("old")]) harness.ok(command);
  expect(inWords(deltaOf(harness, 2))).toEqual([
    "DELETED old 10.0.0.1:8080 UP",
    "ADDED new 10.0.0.1:8080 UP",
  ]);
});

test("before the upgrade a removal takes its address from an older event, or else the delta is incomplete", () => {
  const harness = new Harness(versionBefore("previousInEvents"));
  harness.ok(register("a", { port: 1 }));
  harness.registry.leapAhead();
  harness.ok(register("b", { port: 2 }));
  const since = harness.registry.revision;
  const isComplete = (): boolean => finish(recentChanges(harness.registry, "default", since)).isComplete;
  harness.ok(deregister("b"));
  expect([inWords(deltaOf(harness, since)), isComplete()]).toEqual([["DELETED b 10.0.0.1:2 UP"], true]);
  harness.ok(deregister("a"));
  expect([deltaOf(harness, since).length, isComplete()]).toEqual([2, false]);
});

test("a member that was down or behind serves the changes of that time for three minutes", () => {
  const harness = new Harness();
  const window = new ChangeWindow();
  const now = vi.spyOn(performance, "now");
  const startAt = (ms: number): number => {
    now.mockReturnValue(ms);
    return window.start(harness.registry);
  };
  const changeAndPass = (id: string, ms: number): void => {
    harness.ok(register(id, { ttlMs: 86_400_000 }));
    harness.pass(ms);
  };
  changeAndPass("long before the start", 3_600_000);
  changeAndPass("while the member was down", 600_000);
  expect([0, 179_000, 180_000].map(startAt)).toEqual([1, 1, 2]);
  changeAndPass("while the member was cut off", 600_000);
  expect([780_000, 959_000, 960_000].map(startAt)).toEqual([2, 2, 3]);
});

const status = fc.constantFrom("up", "draining", "down");
const step = fc.record({
  kind: fc.constantFrom("register", "register", "move", "override", "cancel", "restart", "fetch"),
  id: fc.constantFrom("a", "b", "c"),
  port: fc.nat(1),
  vip: fc.constantFrom("web", "shop"),
  status,
});

test("a cache by id and a cache by address both equal the registry after each delta (long)", async () => {
  const story = fc.tuple(fc.array(step, { maxLength: 8 }), fc.array(step, { maxLength: 16 }));
  await checkProperty("eureka/recent-changes", 300, story, ([before, after]) => {
    const harness = new Harness();
    const take = ({ kind, id, port, vip, status }: (typeof before)[number]): void => {
      const metadata = [["rollcall.eureka.vipAddress", vip]] as const;
      const patch = { kind: "patch", ...aKey(id), incarnation: null, ifRevision: null } as const;
      if (kind === "register") harness.ok(register(id, { host: id, port, status, metadata }));
      if (kind === "restart") harness.restart();
      if (harness.registry.instance(aKey(id)) === null) return;
      if (kind === "move") harness.ok({ ...patch, changes: { port } });
      if (kind === "override") harness.ok(override(id, status));
      if (kind === "cancel") harness.ok(deregister(id));
    };
    const listed = (): Entry[] =>
      harness.registry.instances("default", "web").map((one) => instanceJson(one));
    const addressOf = (one: Entry): string => `${one.vipAddress} ${one.hostName}:${one.port.$}`;
    const shown = (all: Iterable<Entry>): string[] =>
      [...all].map((one) => `${addressOf(one)} ${one.status}`).sort();

    before.forEach(take);
    const since = harness.registry.revision;
    const byId = new Map(listed().map((one) => [one.instanceId, one]));
    const byAddress = new Map(listed().map((one) => [addressOf(one), one]));
    const fetchDelta = (): void => {
      for (const one of deltaOf(harness, since)) {
        if (one.actionType === "DELETED") {
          byId.delete(one.instanceId);
          byAddress.delete(addressOf(one));
          continue;
        }
        byId.set(one.instanceId, one);
        if (one.actionType === "MODIFIED" || !byAddress.has(addressOf(one)))
          byAddress.set(addressOf(one), one);
      }
      expect([shown(byId.values()), shown(byAddress.values())]).toEqual([shown(listed()), shown(listed())]);
    };
    for (const one of after)
      if (one.kind === "fetch") fetchDelta();
      else take(one);
    fetchDelta();
  });
});
