import { expect, test } from "vitest";
import { registryLimits } from "../../../src/state/registry/limits.ts";
import { defaultServiceSettings, type ServiceSettings } from "../../../src/state/registry/model.ts";
import { Harness } from "../machine/harness.ts";

function set(harness: Harness, changes: Partial<ServiceSettings>): ReturnType<Harness["do"]> {
  return harness.do({ kind: "setSettings", namespace: "default", service: "web", changes });
}

test("settings begin with the defaults, and each change gives the service a new revision", () => {
  const harness = new Harness();
  expect(harness.registry.settings("default", "web")).toEqual(defaultServiceSettings);
  expect(set(harness, { protectionMinInstances: 3 })).toMatchObject({ ok: true, revision: 1 });
  expect(harness.events).toEqual([
    { type: "service", revision: 1, namespace: "default", service: "web", protected: false },
  ]);
  set(harness, { protectionHoldMs: 60_000 });
  const expected = { ...defaultServiceSettings, protectionMinInstances: 3, protectionHoldMs: 60_000 };
  expect(harness.registry.settings("default", "web")).toEqual(expected);
  expect(harness.registry.service("default", "web").revision).toBe(2);
  harness.restart();
  expect(harness.registry.settings("default", "web")).toEqual(expected);
});

test("settings equal to the present ones change nothing and create no service", () => {
  const harness = new Harness();
  expect(set(harness, { protectionMinInstances: 5 })).toMatchObject({ ok: true, revision: 0 });
  expect(harness.registry.namespaces()).toEqual([]);
});

test("an empty service is not forgotten while it has settings of its own", () => {
  const harness = new Harness();
  set(harness, { protectionMinInstances: 3 });
  harness.now += registryLimits.emptyServiceKeptMs;
  harness.pass(0);
  expect(harness.registry.settings("default", "web").protectionMinInstances).toBe(3);
  set(harness, { protectionMinInstances: 5 });
  expect(harness.registry.namespaces()).toHaveLength(1);
  harness.pass(registryLimits.emptyServiceKeptMs);
  expect(harness.registry.namespaces()).toEqual([]);
  expect(harness.registry.service("default", "web").revision).toBe(2);
});

const limits: readonly (readonly [keyof ServiceSettings, min: number, max: number])[] = [
  ["protectionMinInstances", 0, registryLimits.protectionMinInstancesMax],
  ["protectionMaxExpiredPercent", 0, 100],
  ["protectionWindowMs", registryLimits.protectionWindowMsMin, registryLimits.protectionWindowMsMax],
  ["protectionHoldMs", registryLimits.protectionHoldMsMin, registryLimits.protectionHoldMsMax],
];

test.each(limits)("%s may be from %i to %i", (name, min, max) => {
  const harness = new Harness();
  for (const value of [min, max]) expect(set(harness, { [name]: value })).toMatchObject({ ok: true });
  for (const value of [min - 1, max + 1]) {
    expect(set(harness, { [name]: value })).toMatchObject({ ok: false, code: "invalid_argument" });
  }
  expect(harness.registry.settings("default", "web")[name]).toBe(max);
});

test("settings for an invalid name are refused", () => {
  const harness = new Harness();
  const command = { kind: "setSettings", namespace: "default", service: "web", changes: {} } as const;
  for (const part of ["namespace", "service"]) {
    expect(harness.fails({ ...command, [part]: "a\nb" }).detail).toContain(part);
  }
});

test("a traffic split is kept, told to watches, and in the history with its author", () => {
  const harness = new Harness();
  const split = [
    ["v2", 5],
    ["v1", 95],
  ] as const;
  expect(set(harness, { trafficSplit: split })).toMatchObject({ ok: true, revision: 1 });
  const sorted = [
    ["v1", 95],
    ["v2", 5],
  ];
  expect(harness.events).toEqual([
    {
      type: "service",
      revision: 1,
      namespace: "default",
      service: "web",
      protected: false,
      trafficSplit: sorted,
    },
  ]);
  harness.restart();
  expect(harness.registry.settings("default", "web").trafficSplit).toEqual(sorted);
  expect(harness.registry.eventsSince(0)).toEqual(harness.events);
  set(harness, { protectionMinInstances: 3 });
  expect(harness.registry.settings("default", "web").trafficSplit).toEqual(sorted);
  set(harness, { trafficSplit: [] });
  const query = { id: null, beforeRevision: null, limit: 3 };
  expect(harness.registry.history("default", "web", query).map(({ type, reason }) => [type, reason])).toEqual(
    [
      ["settings", "trafficSplit v1=95 v2=5 -> none"],
      ["settings", "protectionMinInstances 5 -> 3"],
      ["settings", "trafficSplit none -> v1=95 v2=5"],
    ],
  );
});

test.each<readonly [string, ServiceSettings["trafficSplit"]]>([
  [
    "more than 100 %",
    [
      ["v1", 95],
      ["v2", 6],
    ],
  ],
  ["less than nothing", [["v1", -1]]],
  [
    "a version twice",
    [
      ["v1", 1],
      ["v1", 2],
    ],
  ],
  ["an empty version", [["", 1]]],
  ["too many versions", Array.from({ length: registryLimits.splitVersions + 1 }, (_, i) => [`v${i}`, 1])],
])("a traffic split with %s is refused", (_, trafficSplit) => {
  expect(set(new Harness(), { trafficSplit })).toMatchObject({ ok: false, code: "invalid_argument" });
});
