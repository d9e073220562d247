import { PassThrough } from "node:stream";
import { expect, onTestFinished, test, vi } from "vitest";
import { stateDiffers } from "../../../src/cluster/replica/replica.ts";
import type { Core, SubscriptionOptions, SubscriptionEnd } from "../../../src/serving/contract.ts";
import { policies } from "../../../src/serving/policy.ts";
import { waitFor } from "../../../src/serving/follow/wait.ts";
import { aToken } from "../../guarantees/world.ts";
import { aRequest, localCore } from "../../support/clusters/local-core.ts";

/** Returns the causes with which the subscription has ended. */
function subscribe(core: Core, token: string | null, options: SubscriptionOptions = {}): string[] {
  const causes: string[] = [];
  const caller = core.identify(aRequest(new PassThrough(), token), policies.listServices);
  caller.subscribe(options).onEnd(({ cause }) => void causes.push(cause));
  return causes;
}

test("a subscription ends when its token is removed or narrowed, and outlives a rotation", () => {
  const { core } = localCore({ tokens: ["removed", "narrowed", "rotated"].map((name) => aToken(name)) });
  const ends = ["removed", "narrowed", "rotated"].map((name) => subscribe(core, name));
  core.setTokens([
    aToken("narrowed", { read: ["services:a-"] }),
    { ...aToken("rotated"), name: "rotated-old" },
  ]);
  expect(ends).toEqual([["revoked"], ["grantsChanged"], []]);
});

test("a secret that ends is told apart from a token that is removed, and a certificate outlives both secrets", () => {
  const { core } = localCore({ tokens: [aToken("shop"), aToken("pay")] });
  const ends: Record<string, SubscriptionEnd> = {};
  const certified = {
    ...aRequest(new PassThrough()),
    credentials: () => ({ token: null, certificateName: "shop" }),
  };
  const [shop, pay] = [aRequest(new PassThrough(), "shop"), aRequest(new PassThrough(), "pay")];
  for (const [name, request] of Object.entries({ shop, pay, certified }))
    core
      .identify(request, policies.listServices)
      .subscribe()
      .onEnd((end) => void (ends[name] = end));
  core.setTokens([{ ...aToken("new secret"), name: "shop" }]);
  expect(ends).toMatchObject({ shop: { isRemoved: false }, pay: { isRemoved: true } });
  expect(ends).not.toHaveProperty("certified");
});

test("a connection that adopts new grants can use them at once", () => {
  const { core } = localCore({ tokens: [aToken("shop", { read: ["services:a"] })] });
  const caller = core.identify(aRequest(new PassThrough(), "shop"), policies.listServices);
  caller.subscribe().adoptsGrantsIf(() => true);
  expect(() => caller.view.instances("default", "b")).toThrow("may not read");
  core.setTokens([aToken("shop", { read: ["services:a", "services:b"] })]);
  expect(caller.view.instances("default", "b")).toEqual([]);
});

test("a token that was removed while its request waited opens nothing", () => {
  const { core } = localCore({ tokens: [aToken("a"), aToken("b")] });
  const caller = core.identify(aRequest(new PassThrough(), "a"), policies.listServices);
  core.setTokens([aToken("b")]);
  expect(() => caller.subscribe()).toThrow("The token is no longer valid");
});

test("an election sends nobody away; a member that stays without a leader does, and lets the client return", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { core, member } = localCore();
  const { address } = aRequest(new PassThrough());
  const [leaving, staying] = [subscribe(core, null), subscribe(core, null, { staysWithoutLeader: true })];
  member.leaderId = null;
  vi.advanceTimersByTime(2_500);
  member.leaderId = "n2";
  vi.advanceTimersByTime(2_500);
  expect(leaving).toEqual([]);

  member.leaderId = null;
  vi.advanceTimersByTime(3_250);
  expect([leaving, staying, core.turnsAway(address), core.turnsAway("10.0.0.200")]).toEqual([
    ["cutOff"],
    [],
    true,
    false,
  ]);
  vi.advanceTimersByTime(2_000);
  expect(core.turnsAway(address)).toBe(false);
  const returned = subscribe(core, null);
  vi.advanceTimersByTime(2_000);
  expect(returned).toEqual([]);
  vi.advanceTimersByTime(1_000);
  expect(returned).toEqual(["cutOff"]);
});

test("a watch that stays without a leader ends once another member is known to serve", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { core, member } = localCore();
  const watch = subscribe(core, null, { staysWithoutLeader: true });
  member.givenDownReason = { kind: "cutOff", isOtherBetter: true };
  vi.advanceTimersByTime(1_000);
  expect(watch).toEqual(["cutOff"]);
});

test("a long poll is refused when its token is removed", async () => {
  const { core } = localCore({ tokens: [aToken("a"), aToken("b")] });
  const caller = core.identify(aRequest(new PassThrough(), "a"), policies.discover);
  const poll = waitFor(caller, { awaited: [{ namespace: "default", service: "web" }], waitMs: 60_000 });
  core.setTokens([aToken("b")]);
  await expect(poll).rejects.toThrow("The token is no longer valid");
});

test("a long poll is refused, and not answered, when the member finds its state wrong", async () => {
  const { core } = localCore();
  const caller = core.identify(aRequest(new PassThrough()), policies.discover);
  const poll = waitFor(caller, { awaited: [{ namespace: "default", service: "web" }], waitMs: 60_000 });
  core.refuseAll(stateDiffers());
  await expect(poll).rejects.toThrow("differs from the majority");
});
