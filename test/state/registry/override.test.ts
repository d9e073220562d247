import { expect, test } from "vitest";
import type { SetOverride } from "../../../src/state/registry/commands.ts";
import { registryLimits } from "../../../src/state/registry/limits.ts";
import { effective } from "../../../src/state/registry/model.ts";
import { aKey, deregister, register } from "../../support/values/commands.ts";
import { anEnvelope, everything, Harness } from "../machine/harness.ts";

type Layer = NonNullable<SetOverride["override"]>;

function layer(changes: Partial<Layer>): SetOverride {
  const none = { weight: null, tags: null, status: null, reason: "why", endsInMs: null };
  return { kind: "setOverride", ...aKey("a"), override: { ...none, ...changes } };
}

const cleared: SetOverride = { kind: "setOverride", ...aKey("a"), override: null };

function registered(): Harness {
  const harness = new Harness();
  harness.ok(register("a", { weight: 5, tags: ["x"], ttlMs: registryLimits.ttlMsMax }));
  return harness;
}

test("an override wins over the declaration, which stays visible", () => {
  const harness = registered();
  const result = harness.ok(layer({ weight: 0, tags: ["y", "y"], status: "draining" }));
  expect(result).toMatchObject({ changed: true, revision: 2, instance: { incarnation: 1 } });
  expect(effective(result.instance)).toMatchObject({ weight: 0, tags: ["y"], status: "draining" });
  expect(result.instance.declared).toMatchObject({ weight: 5, tags: ["x"], status: "up" });
  expect(harness.registry.service("default", "web").instances).toMatchObject({ up: 0, draining: 1 });
  expect(harness.registry.instances("default", "web", { ...everything, tags: ["x"] })).toEqual([]);
});

test("an override stays after a new registration by the same session or another", () => {
  const harness = registered();
  harness.ok(layer({ weight: 0 }));
  expect(harness.ok(register("a")).instance.override).toMatchObject({ weight: 0 });
  expect(harness.ok({ ...register("a"), session: "s2" }).instance.override).toMatchObject({ weight: 0 });
});

test("an override is kept for an instance that is removed and comes back", () => {
  const harness = registered();
  harness.ok(layer({ status: "down" }));
  harness.ok(deregister("a"));
  harness.restart();
  const back = harness.ok(register("a")).instance;
  expect(back).toMatchObject({ incarnation: 4, override: { status: "down", reason: "why" } });
  expect(harness.ok(cleared)).toMatchObject({ changed: true, instance: { override: null } });
  harness.ok(deregister("a"));
  expect(harness.ok(register("a")).instance.override).toBeNull();
});

test("an override of a removed instance is dropped at its end, or after a day", () => {
  const ended = registered();
  ended.ok(layer({ weight: 0, endsInMs: 1_000 }));
  ended.ok(deregister("a"));
  ended.now += 1_000;
  expect(ended.ok(register("a")).instance.override).toBeNull();

  const old = registered();
  old.ok(layer({ weight: 0 }));
  old.ok(deregister("a"));
  old.now += registryLimits.emptyServiceKeptMs;
  expect(old.ok(register("a")).instance.override).toBeNull();
});

test("a bounded number of overrides is kept for removed instances, and the oldest are dropped (long)", () => {
  const harness = new Harness();
  // The oldest comes last in order of names, which is how records come back.
  const ids = ["z", ...Array.from({ length: registryLimits.overridesRetained }, (_, i) => `i${i}`)];
  harness.entry(...ids.map((id) => anEnvelope(register(id))));
  harness.entry(...ids.map((id) => anEnvelope({ ...layer({ weight: 0 }), id })));
  harness.entry(...ids.slice(0, -1).map((id) => anEnvelope(deregister(id))));
  harness.restart();
  harness.ok(deregister(ids.at(-1) ?? ""));
  expect(harness.ok(register("z", { port: 1 })).instance.override).toBeNull();
  expect(harness.ok(register("i0", { port: 2 })).instance.override).toMatchObject({ weight: 0 });
});

test("an override ends at its time, as a visible change", () => {
  const harness = registered();
  harness.now = 500;
  const set = harness.ok(layer({ weight: 0, endsInMs: 1_000 }));
  expect(set.instance.override?.endsAt).toBe(1_500);
  expect(harness.registry.nextDeadline()).toBe(1_500);
  harness.pass(999);
  expect(harness.events).toEqual([]);
  expect(harness.pass(1)).toMatchObject({ expired: 0, suspected: 0 });
  expect(harness.events).toMatchObject([{ type: "put", revision: 3, instance: { override: null } }]);
  expect(harness.registry.nextDeadline()).toBe(registryLimits.ttlMsMax);
});

test("an override ends at its time after a restart and after a new registration", () => {
  const harness = registered();
  harness.ok(layer({ weight: 0, endsInMs: 1_000 }));
  harness.ok({ ...register("a", { ttlMs: registryLimits.ttlMsMax }), session: "s2" });
  harness.restart();
  expect(harness.registry.nextDeadline()).toBe(1_000);
  harness.ok(deregister("a"));
  expect(harness.registry.nextDeadline()).toBeNull();
});

test("overrides end in order of time and incarnation, even if an instance was replaced", () => {
  const harness = new Harness();
  for (const id of ["a", "b", "c"]) {
    harness.ok(register(id, { ttlMs: registryLimits.ttlMsMax }));
    harness.ok({ ...layer({ weight: 0, endsInMs: 1_000 }), id });
  }
  harness.ok({ ...register("a", { ttlMs: registryLimits.ttlMsMax }), session: "s2" });
  harness.pass(1_000);
  expect(harness.events.map((event) => event.type === "put" && event.instance.id)).toEqual(["b", "c", "a"]);
});

test("the override of a removed instance does not hold up the ends of others", () => {
  const harness = registered();
  harness.ok(layer({ weight: 0, endsInMs: 1_000 }));
  harness.ok(register("b", { ttlMs: registryLimits.ttlMsMax }));
  harness.ok({ ...layer({ weight: 0, endsInMs: 2_000 }), id: "b" });
  harness.ok(deregister("a"));
  expect(harness.registry.nextDeadline()).toBe(2_000);
});

test("setting the same override again changes nothing, another end or reason does", () => {
  const harness = registered();
  harness.ok(layer({ tags: ["y"] }));
  expect(harness.ok(layer({ tags: ["y"] })).changed).toBe(false);
  expect(harness.ok(layer({ tags: ["z"] })).changed).toBe(true);
  expect(harness.ok(layer({ tags: ["z"], reason: "because" })).changed).toBe(true);
  expect(harness.ok(layer({ tags: ["z"], reason: "because", endsInMs: 5 })).changed).toBe(true);
  expect(harness.ok(cleared).changed).toBe(true);
  expect(harness.ok(cleared).changed).toBe(false);
});

test("setting an override does not renew the lease", () => {
  const harness = new Harness();
  harness.ok(register("a"));
  harness.now = 29_000;
  harness.ok(layer({ weight: 0 }));
  expect(harness.pass(1_000).expired).toBe(1);
});

const refused: readonly Partial<Layer>[] = [
  { weight: 65_536 },
  { weight: -1 },
  { tags: Array.from({ length: registryLimits.tags + 1 }, (_, i) => `t${i}`) },
  { tags: ["x".repeat(registryLimits.tagChars + 1)] },
  { reason: "x".repeat(registryLimits.reasonChars + 1) },
  { endsInMs: 0 },
  { endsInMs: registryLimits.overrideEndsInMsMax + 1 },
];

test.each(refused)("an override beyond a limit is refused: %j", (changes) => {
  const harness = registered();
  expect(harness.fails(layer(changes)).code).toBe("invalid_argument");
  expect(harness.find(aKey("a")).override).toBeNull();
});

test("large overrides of instances that are gone are kept within a size, the same ones after a restart", () => {
  const tags = Array.from({ length: 8 }, (_, i) => String(i).padEnd(registryLimits.tagChars));
  const override = { weight: null, tags, status: null, reason: "", endsInMs: null };
  const harness = new Harness();
  for (let i = 0; i < 70; i += 1) {
    harness.ok(register(`i${i}`, { port: i + 1 }));
    harness.ok({ kind: "setOverride", ...aKey(`i${i}`), override });
    harness.ok(deregister(`i${i}`));
    if (i === 40) harness.restart();
  }
  // 63 of them fit.
  expect(harness.ok(register("i6")).instance.override).toBeNull();
  expect(harness.ok(register("i7")).instance.override).not.toBeNull();
});
