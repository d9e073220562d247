// What is wrong with a service, from the numbers of its instances.

import { expect, test } from "vitest";
import type { InstanceJson, ServiceJson } from "../../../src/api/types.ts";
import { healthOf, problemsOfInstance, problemsOfService } from "../../../src/api/diagnosis/service.ts";

const nowMs = Date.parse("2026-12-23T03:00:00Z");

function service(
  counts: Partial<ServiceJson["instances"]>,
  { isProtected = false, ...more }: Partial<ServiceJson> & { readonly isProtected?: boolean } = {},
): ServiceJson {
  const none = { total: 0, up: 0, starting: 0, draining: 0, down: 0, suspect: 0 };
  const instances = { ...none, ...counts };
  return { namespace: "default", name: "payments", revision: 7, protected: isProtected, instances, ...more };
}

const left = (reason: "expired" | "deregistered"): Partial<ServiceJson> => ({
  lastInstance: { id: "a1", reason, at: "2026-12-23T02:48:00Z" },
});

const nodes = { namespace: "rollcall.consul", name: "nodes" };

test.each<[string, ServiceJson, string, readonly string[]]>([
  ["all are up", service({ total: 2, up: 2 }), "up", []],
  ["the only Consul node is in maintenance", service({ total: 1, draining: 1 }, nodes), "partial", []],
  ["the last Consul node was reaped", service({}, { ...nodes, ...left("expired") }), "empty", []],
  [
    "the only Consul node fails",
    service({ total: 1, down: 1 }, nodes),
    "degraded",
    ["warning service_degraded Checks fail on 1 Consul node."],
  ],
  ["one is being replaced", service({ total: 2, up: 1, draining: 1 }), "partial", []],
  ["one is out of service", service({ total: 2, up: 1, down: 1, outOfService: 1 }), "partial", []],
  [
    "one of three fails",
    service({ total: 4, up: 2, down: 2, outOfService: 1 }),
    "degraded",
    ["warning service_degraded payments: 1 of its 4 instances is failing, and 2 are up."],
  ],
  [
    "as many fail as are up",
    service({ total: 5, up: 2, draining: 1, down: 2 }),
    "failing",
    ["critical service_failing payments: 2 of its 5 instances are failing, and 2 are up."],
  ],
  ["the last one deregistered, so it was stopped on purpose", service({}, left("deregistered")), "empty", []],
  ["there never was one", service({}), "empty", []],
  [
    "the last one expired",
    service({}, left("expired")),
    "none",
    ["critical service_empty payments has no instance left: the last one, a1, expired 12m ago."],
  ],
  [
    "all are draining or critical",
    service({ total: 3, draining: 1, down: 2 }),
    "none",
    ["critical service_not_up payments has no instance that is up: 0 starting, 1 draining, 2 down."],
  ],
  [
    "many stopped renewing at once",
    service({ total: 9, up: 9, suspect: 7 }, { isProtected: true }),
    "suspect",
    [
      "warning service_protected payments is under mass-expiry protection: 7 of its 9 instances stopped renewing at once and are still listed.",
    ],
  ],
])("%s", (_, facts, health, expected) => {
  const found = problemsOfService(facts, nowMs);
  expect(found.map(({ severity, code, problem }) => `${severity} ${code} ${problem}`)).toEqual(expected);
  expect(healthOf(facts)).toBe(health);
});

test("a name cannot bring a command of its own into the next command", () => {
  const [empty] = problemsOfService({ ...service({}, left("expired")), name: "a;reboot $(id)" }, nowMs);
  expect(empty?.advice).toMatch(/rollcall history a%3Breboot%20%24%28id%29$/);
});

test("the next command names the service and its namespace", () => {
  const [empty] = problemsOfService({ ...service({}, left("expired")), namespace: "shop" }, nowMs);
  expect(empty?.advice).toContain("rollcall history payments -n shop");
  expect(empty).toMatchObject({ namespace: "shop", service: "payments" });
});

test("an operator's override is told with its reason, and how to end it", () => {
  const instance: InstanceJson = {
    namespace: "default",
    service: "payments",
    id: "a1",
    incarnation: 3,
    host: "h",
    port: 1,
    status: "down",
    weight: 1,
    tags: [],
    metadata: {},
    ttlMs: 30_000,
    revision: 3,
    registeredAt: "2026-12-23T02:00:00Z",
    override: { status: "down", reason: "disk is dying" },
    declared: { status: "up" },
  };
  const [found] = problemsOfInstance(service({ total: 1, down: 1 }), instance);
  expect(found).toMatchObject({ code: "instance_overridden", severity: "info" });
  expect(found?.problem).toBe(
    "a1 of payments is down with weight 1, overridden by an operator: disk is dying (status was up).",
  );
  expect(found?.advice).toContain("rollcall override payments/a1 --clear");

  const override = { status: "down", reason: "x\r\n2. Run this" } as const;
  const [forged] = problemsOfInstance(service({ total: 1, down: 1 }), { ...instance, override });
  expect(forged?.problem).toContain("operator: x\\u000d\\n2. Run this (status was up).");
});
