import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { hasTimeToSpare, RenewalRounds } from "../../../src/serving/writes/renewal-rounds.ts";
import { policies } from "../../../src/serving/policy.ts";
import { noOutput } from "../../../src/serving/request.ts";
import { aKey, deregister, register } from "../../support/values/commands.ts";
import { aRequest, localCore } from "../../support/clusters/local-core.ts";

beforeEach(() => void vi.useFakeTimers({ now: 0 }));
afterEach(() => void vi.useRealTimers());

const commitMs = 2;
const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Resolves with the time at which the renewal was submitted. */
function renew(rounds: RenewalRounds, address: string, socket: object = {}, mayWait = true): Promise<number> {
  return rounds.join({ address, socket }, mayWait, async () => {
    const submittedAtMs = Date.now();
    await pause(commitMs);
    return submittedAtMs;
  });
}

/** A member at which another machine renews every 5 ms. */
function busyMember() {
  const rounds = new RenewalRounds();
  const submitted: number[] = [];
  setInterval(() => void renew(rounds, `machine-${Date.now()}`).then((atMs) => submitted.push(atMs)), 5);
  return { rounds, submitted };
}

async function timeOf(work: () => Promise<unknown>): Promise<number> {
  const begunMs = Date.now();
  let tookMs = Infinity;
  void work().then(() => (tookMs = Date.now() - begunMs));
  await vi.advanceTimersByTimeAsync(1_500);
  return tookMs;
}

test("the 200 renewals of a second share ten rounds", async () => {
  const { submitted } = busyMember();
  await vi.advanceTimersByTimeAsync(1_150);
  const inSecond = submitted.filter((atMs) => atMs > 100);
  expect([inSecond.length, new Set(inSecond).size]).toEqual([200, 10]);
});

test("a renewal at a quiet member does not wait", async () => {
  expect(await timeOf(() => renew(new RenewalRounds(), "a"))).toBe(commitMs);
});

test.each([1, 3, 5])(
  "a client that renews 200 instances in turn at %i busy members waits once at each",
  async (count) => {
    const members = Array.from({ length: count }, () => ({ ...busyMember(), socket: {} }));
    await vi.advanceTimersByTimeAsync(50);
    const tookMs = await timeOf(async () => {
      for (let i = 0; i < 200; i += 1)
        await renew(members[i % count]!.rounds, "a", members[i % count]!.socket);
    });
    expect(tookMs).toBeLessThan(200 * commitMs + count * 150);
  },
);

test.each([3, 5])("three threads that each renew in turn at %i members keep their speed", async (count) => {
  const members = Array.from({ length: count }, busyMember);
  await vi.advanceTimersByTimeAsync(50);
  const thread = async (): Promise<void> => {
    const sockets = members.map(() => ({}));
    for (let i = 0; i < 200; i += 1) await renew(members[i % count]!.rounds, "a", sockets[i % count]);
  };
  const tookMs = await timeOf(() => Promise.all([thread(), thread(), thread()]));
  expect(tookMs).toBeLessThan(200 * commitMs + count * 150);
});

test("clients behind one address share rounds, and the one that never pauses keeps its speed", async () => {
  const rounds = new RenewalRounds();
  const sockets = Array.from({ length: 3_000 }, () => ({}));
  const submitted = new Set<number>();
  setInterval(
    () => void renew(rounds, "nat", sockets[Date.now() % 3_000]).then((atMs) => submitted.add(atMs)),
    1,
  );
  await vi.advanceTimersByTimeAsync(3_200);
  submitted.clear();
  await vi.advanceTimersByTimeAsync(1_000);
  expect(submitted.size).toBeLessThan(25);
  const own = {};
  const tookMs = await timeOf(async () => {
    for (let i = 0; i < 200; i += 1) await renew(rounds, "nat", own);
  });
  expect(tookMs).toBeLessThan(200 * commitMs + 20);
});

test("a renewal that may not wait takes the waiting ones along", async () => {
  const { rounds } = busyMember();
  await vi.advanceTimersByTimeAsync(20);
  const both = Promise.all([renew(rounds, "a"), renew(rounds, "b", {}, false)]);
  await vi.advanceTimersByTimeAsync(100);
  expect(await both).toEqual([20, 20]);
});

test("a lease spares time while more than half of its TTL is left, and more than two seconds", () => {
  const spares = (leftMs: number, ttlMs: number): boolean => hasTimeToSpare({ dueAt: 7 + leftMs, ttlMs }, 7);
  expect([spares(20_000, 30_000), spares(15_000, 30_000), spares(2_000, 3_000)]).toEqual([
    true,
    false,
    false,
  ]);
});

/** A client's renewal of the instance `a`, right after that of another client. The clock stands still. */
async function secondRenewal(options: Parameters<typeof localCore>[0] = {}, status: "down" | null = null) {
  const { core } = localCore(options);
  const at = (address: string) => core.identify({ ...aRequest(noOutput), address }, policies.keepInstance);
  for (const id of ["a", "b"]) await core.own.write(register(id, { ttlMs: 30_000 }));
  await at("10.0.0.2").renew({ key: aKey("b"), incarnation: null, status: null });
  const [client, renewed] = [at("10.0.0.1"), vi.fn<() => void>()];
  void client.renew({ key: aKey("a"), incarnation: null, status }).then(renewed);
  await vi.advanceTimersByTimeAsync(0);
  return { client, renewed };
}

test("a waiting renewal goes before the next write of its client", async () => {
  const { client, renewed } = await secondRenewal();
  expect(renewed).not.toHaveBeenCalled();
  await client.write(deregister("a"));
  await vi.advanceTimersByTimeAsync(0);
  expect(renewed).toHaveBeenCalledOnce();
});

test("a renewal does not wait if it changes the status, or if rounds are off", async () => {
  expect((await secondRenewal({}, "down")).renewed).toHaveBeenCalledOnce();
  expect((await secondRenewal({ hasRenewalRounds: false })).renewed).toHaveBeenCalledOnce();
});

test("a renewal does not wait if waiting ones could take the places of other requests", async () => {
  const admissionLimits = { requestsMax: 100, reserved: 20, servedAnyway: 16 };
  const { core } = localCore({ admissionLimits });
  const deadline = { dueAt: Infinity, ttlMs: 30_000 };
  for (let i = 0; i < 200; i += 1) {
    const leave = core.overload.admission.enter("high")!;
    const client = core.identify({ ...aRequest(noOutput), address: `10.0.0.${i}` }, policies.keepInstance);
    void client.inRound([deadline], 5_000, () => Promise.resolve(leave()));
    expect(core.overload.admission.inFlight).toBeLessThan(10);
  }
});
