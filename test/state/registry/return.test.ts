/** Which Consul services are remembered after their removal, and within which bounds. */

import { expect, test } from "vitest";
import { versionBefore } from "../../../src/state/common/versions.ts";
import type { Register } from "../../../src/state/registry/commands.ts";
import { registryLimits } from "../../../src/state/registry/limits.ts";
import { anEnvelope, Harness } from "../machine/harness.ts";
import { checked, report, ttlCheck } from "../../support/values/checks.ts";
import { aKey, register } from "../../support/values/commands.ts";

const address = { host: "10.0.0.7", port: 80 };
const shop = { by: "shop" };

function service(id: string, declared: Parameters<typeof register>[1] = address): Register {
  return {
    ...checked(id, [ttlCheck("ttl", 1_000, 1_000)], { node: address.host }),
    declared: register(id, declared).declared,
  };
}

function removed(harness = new Harness()): Harness {
  harness.ok(service("a"), shop);
  harness.ok(report("a", "ttl", "passing"));
  harness.pass(1_000);
  harness.pass(1_000);
  expect(harness.ids()).toEqual([]);
  harness.restart();
  return harness;
}

function returns(harness: Harness, id = "a"): boolean {
  return harness.ok(report(id, "ttl", "passing")).accepted[0]!;
}

test("a service returns after a restart, for the token that registered it, if that token's quota allows", () => {
  const harness = removed();
  const quota = { kind: "setQuota", scope: "token", name: "shop", bytes: null } as const;
  harness.ok({ ...quota, instances: 1 });
  harness.ok(register("other"), shop);
  expect(harness.fails(report("a", "ttl", "passing")).detail).toMatch(/quota of token shop/);
  harness.ok({ ...quota, instances: 2 });
  expect([returns(harness), harness.registry.ownerOf(aKey("a"))]).toEqual([true, "shop"]);
});

test("nothing is remembered until all members are upgraded", () => {
  expect(returns(removed(new Harness(versionBefore("silentServicesReturn"))))).toBe(false);
});

test.each([
  ["the same token", shop, false],
  [
    "another token on that machine",
    { by: "pay", origin: { protocol: "consul", address: address.host } },
    false,
  ],
  ["another token elsewhere", { by: "pay" }, true],
])("only a rightful new owner of the address ends the return: %s", (_, sender, isBack) => {
  const harness = removed();
  harness.ok(register("next", address, "api"), sender);
  expect(returns(harness)).toBe(isBack);
});

test("an instance that moves to the address ends the return", () => {
  const harness = removed();
  harness.ok(register("next"), shop);
  harness.ok({ kind: "patch", ...aKey("next"), changes: address, incarnation: null, ifRevision: null }, shop);
  expect(returns(harness)).toBe(false);
});

test("a service that had registered under a new id before its removal leaves no twin", () => {
  const harness = new Harness();
  harness.ok(service("a"));
  harness.ok(register("next", address));
  harness.pass(1_000);
  expect(returns(harness)).toBe(false);
});

test("two services of one process both return", () => {
  const harness = new Harness();
  const neighbour = { ...service("b"), service: "api" };
  harness.ok(neighbour, shop);
  removed(harness).ok(neighbour, shop);
  expect(returns(harness)).toBe(true);
});

test.each([
  { kind: "removeToken", name: "shop" },
  { kind: "removeService", namespace: "default", service: "web" },
] as const)("$kind ends the return", (command) => {
  const harness = removed();
  const grants = [{ right: "write", on: "services", namespace: null, prefix: "" }] as const;
  harness.ok({ kind: "addToken", name: "shop", digest: "a".repeat(64), grants, lifetimeMs: null });
  harness.ok(command);
  expect(returns(harness)).toBe(false);
});

test.each([
  ["many", registryLimits.removedServices, 0],
  ["large", 300, 7],
])("a token with too %s removed services loses only its own oldest (long)", (_, count, tagCount) => {
  const harness = removed();
  const tags = Array.from({ length: tagCount }, (_, i) => String(i).padEnd(registryLimits.tagChars, "x"));
  harness.entry(
    ...Array.from({ length: count }, (_, i) =>
      anEnvelope(service(`i${i}`, { port: 0, tags }), { by: "pay" }),
    ),
  );
  while (harness.registry.instanceCount > 0) harness.pass(1_000);
  expect(["a", "i0", `i${count - 1}`].map((id) => returns(harness, id))).toEqual([true, false, true]);
});
