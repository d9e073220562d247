/** The members keep probing a Consul service that was removed for silence. */

import { expect, test } from "vitest";
import { registryLimits } from "../../../src/state/registry/limits.ts";
import { tcpCheck } from "../../support/values/checks.ts";
import { deregister } from "../../support/values/commands.ts";
import { Fleet, type Outcome } from "./fleet.ts";

async function removedAfter(outcome: Outcome): Promise<Fleet> {
  const fleet = new Fleet();
  fleet.add(["a"], tcpCheck({ intervalMs: 2_000, timeoutMs: 1_000, deregisterAfterMs: 5_000 }), {
    host: "m",
  });
  await fleet.pass(500);
  fleet.target = () => outcome;
  await fleet.pass(15_000);
  expect(fleet.counts.total).toBe(0);
  fleet.target = () => "passing";
  fleet.probes.length = 0;
  return fleet;
}

test.each([
  ["silent", 1],
  ["noRoute", 1],
  ["refused", 0],
  ["critical", 0],
] as const)("after a removal for the outcome %s, a passing probe brings back %i", async (outcome, up) => {
  const fleet = await removedAfter(outcome);
  await fleet.pass(2_200);
  expect(fleet.counts).toMatchObject({ total: up, up });
});

test("members that have restarted probe it too, and a bad response does not bring it back", async () => {
  const fleet = new Fleet({ state: (await removedAfter("silent")).state });
  fleet.target = () => "critical";
  await fleet.pass(5_000);
  expect(fleet.counts.total).toBe(0);
  fleet.target = () => "passing";
  await fleet.pass(2_200);
  expect(fleet.counts.up).toBe(1);
});

test.each(["a deregistration", "an hour"])("the probes end after %s", async (end) => {
  const fleet = await removedAfter("silent");
  if (end === "an hour") fleet.state.advance(registryLimits.removedServiceKeptMs);
  else fleet.state.commit(deregister("a"));
  await fleet.pass(5_000);
  expect(fleet.probes).toEqual([]);
});
