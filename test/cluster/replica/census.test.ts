// Single judgements of the census. `bad-days.test.ts` has whole days.

import { expect, test } from "vitest";
import { Census, censusSize } from "../../../src/cluster/replica/expiry/census.ts";
import { Harness } from "../../state/machine/harness.ts";
import { register } from "../../support/commands.ts";

test("one short lease that ends between the renewals of the fleet is no silence, also beside another death", () => {
  const harness = new Harness();
  harness.ok(register("dead", { host: "dead", ttlMs: 20_000 }));
  harness.pass(10_000);
  for (let i = 0; i < 60; i += 1) harness.ok(register("a", { host: `h${i}`, ttlMs: 20_000 }, `s${i}`));
  harness.ok(register("short", { ttlMs: 2_000 }));
  const isSilentAfter = (ms: number): boolean =>
    new Census(harness.registry.expiry.providers(censusSize), harness.now + ms).isFleetSilent(null);
  expect([isSilentAfter(2_000), isSilentAfter(20_000)]).toEqual([false, true]);
});
