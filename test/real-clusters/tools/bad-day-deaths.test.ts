// How ./scripts/torture bad-days judges dead providers, and the calls that reach them.

import { expect, onTestFinished, test } from "vitest";
import {
  held,
  untilReused,
  usual,
  withMember,
  withPauses,
  type Dead,
} from "../../../scripts/lib/torture/bad-days/bounds.ts";
import { Caller, ProviderServer } from "../../../scripts/lib/torture/bad-days/calls.ts";
import { allowanceMs, longest, Stay } from "../../../scripts/lib/torture/bad-days/stays.ts";
import { freePortRun } from "../../support/machine/free-ports.ts";

const lease: Dead = {
  protocol: { ttlMs: 10_000 },
  death: "killed",
  serviceHeardAfterMs: Infinity,
  reusedAfterMs: Infinity,
};
const connection: Dead = { ...lease, protocol: { ttlMs: 30_000, lingerMs: 250 } };

test("a bound depends on the protocol, on the death, and on what happened since", () => {
  expect([lease, connection, { ...connection, death: "vanished" as const }].map(usual)).toEqual([
    12_000, 2_250, 32_000,
  ]);
  expect([lease, connection].map(withMember)).toEqual([20_000, 30_000]);
  expect(withPauses(2_000, 8_000)(lease)).toBe(14_000);
  expect([lease, { ...lease, serviceHeardAfterMs: 15_000 }].map(held)).toEqual([300_000, 75_000]);
  expect([1_000, 40_000].map((reusedAfterMs) => untilReused({ ...lease, reusedAfterMs }))).toEqual([
    12_000, 40_000,
  ]);
});

function leftAfter(membersMs: number, consumerMs: number): Stay {
  const stay = new Stay(lease, usual, 0);
  stay.see("members", false, membersMs);
  stay.see("consumer", false, consumerMs);
  return stay;
}

test("a dead provider is late if either consumer keeps it beyond the bound and the allowance", () => {
  const lastMs = 12_000 + allowanceMs;
  expect(leftAfter(lastMs, lastMs).outcome(99_000).isLate).toBe(false);
  expect(leftAfter(lastMs + 1, 1).outcome(99_000).isLate).toBe(true);
  expect(leftAfter(1, lastMs + 1).outcome(99_000).isLate).toBe(true);
});

test("a dead provider that returns to a list is waited for, but only until it is clearly late", () => {
  const stay = leftAfter(1_000, 1_000);
  expect(stay.isDecided(2_000)).toBe(true);
  stay.see("members", true, 2_000);
  expect([16_000, 25_000].map((nowMs) => stay.isDecided(nowMs))).toEqual([false, true]);
  expect(longest([stay, leftAfter(1, 3_000)].map((one) => one.outcome(25_000)))).toEqual({
    members: { ms: 25_000, isOpen: true },
    consumer: { ms: 3_000, isOpen: false },
    boundMs: 12_000,
    isLate: true,
  });
});

test("a call fails at a dead address, at another service, and without a list", async () => {
  const port = await freePortRun([0]);
  const [cart, list] = [{ namespace: "default", service: "cart" }, [`127.0.0.1:${port}`]];
  const server = new ProviderServer(cart, () => Promise.resolve());
  onTestFinished(() => server.die("killed"));
  await server.listen({ host: "127.0.0.1", port });
  const caller = new Caller(cart);
  expect(await caller.call(list)).toBe("ok");
  expect(await caller.call([])).toBe("empty list");
  expect(await new Caller({ ...cart, namespace: "staging" }).call(list)).toBe("wrong service");
  server.die("killed");
  expect(await caller.call(list)).toBe("dead address");
});
