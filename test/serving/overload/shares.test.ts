import { PassThrough } from "node:stream";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Core, Subscription } from "../../../src/serving/contract.ts";
import { policies } from "../../../src/serving/policy.ts";
import { Shares } from "../../../src/serving/overload/shares.ts";
import { rollcall } from "../../cli/commands.ts";
import { serve } from "../../protocols/native/harness.ts";
import { admin, aToken } from "../../guarantees/world.ts";
import { aRequest, localCore } from "../../support/clusters/local-core.ts";

/** Returns how much the holder got. */
function takeAll(shares: Shares, holder: string): number {
  let taken = 0;
  while (shares.take(holder, 1)) taken += 1;
  return taken;
}

function subscribe(core: Core, token: string | null): Subscription {
  const policy = token === null ? policies.probe : policies.listServices;
  return core.identify(aRequest(new PassThrough(), token), policy).subscribe();
}

test("one token can take a whole pool, and two that leak still leave some for a third", () => {
  const shares = new Shares(8_000);
  expect([takeAll(shares, "a"), takeAll(shares, "b"), takeAll(shares, "c")]).toEqual([8_000, 889, 99]);
});

test("a token that leaks does not get the places that another token gives back", () => {
  const shares = new Shares(1_000);
  shares.take("pay", 300);
  for (let turn = 0; turn < 1_000; turn += 1) {
    shares.giveBack("pay", 1);
    takeAll(shares, "shop");
    expect(shares.take("pay", 1)).toBe(true);
  }
});

test("a pool never holds more than its limit and an eighth", async () => {
  const steps = fc.array(fc.tuple(fc.constantFrom("a", "b", "c", null), fc.integer({ min: 1, max: 60 })), {
    size: "large",
  });
  const holds = (asked: readonly (readonly [string | null, number])[]): void => {
    const shares = new Shares(80);
    for (const [holder, amount] of asked) shares.take(holder, amount);
    expect(shares.total).toBeLessThanOrEqual(90);
  };
  await fc.assert(fc.property(steps, holds), { seed: 1 });
});

test("a connection counts for its token once it has shown one, and those that show none make room", () => {
  const { core } = localCore({ tokens: [aToken("shop"), aToken("pay")], watchLimits: { streamsMax: 16 } });
  const as = (token: string) => core.identify(aRequest(new PassThrough(), token), policies.anyToken);
  for (let i = 0; i < 16; i += 1) subscribe(core, null).bind(as("shop"));
  const [ofShop, ofPay] = [subscribe(core, null), subscribe(core, null)];
  expect(() => ofShop.bind(as("shop"))).toThrow('The token "shop" holds');
  ofPay.bind(as("pay"));
  expect(() => subscribe(core, null)).toThrow("already has 18");
  expect([ofShop.isOver, ofPay.isOver]).toEqual([true, false]);
});

test("doctor names the tokens that hold most watches, and the readiness probe does not", async () => {
  const { url, core } = await serve({
    tokens: [admin, aToken("shop")],
    watchLimits: { streamsMax: 10 },
  });
  for (let i = 0; i < 9; i += 1) subscribe(core, "shop");
  expect((await rollcall("doctor", "-s", url, "--token=admin")).printed).toContain(
    "is at 90 % of its limit for open watches and waiting requests: the token shop holds 100 %.",
  );
  expect(await (await fetch(`${url}/readyz`)).text()).not.toContain("shop");
});
