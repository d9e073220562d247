import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { etcdServer } from "../../../src/protocols/etcd/server.ts";
import { atOnce } from "../../../src/serving/clients/hand-over.ts";
import type { MemberCore } from "../../../src/serving/core.ts";
import { policies } from "../../../src/serving/policy.ts";
import { noOutput } from "../../../src/serving/request.ts";
import { serve } from "../../protocols/native/harness.ts";
import { EtcdClient } from "../../support/clients/etcd-client.ts";
import { advanceDuring, restoreClock, stopClock } from "../../support/time/fake-clock.ts";
import { aRequest, localCore } from "../../support/clusters/local-core.ts";

beforeEach(stopClock);
afterEach(restoreClock);

/** The list grows by the time at which each subscription ends, since this call. */
function subscribe(core: MemberCore, count: number): readonly number[] {
  const [endsMs, startMs] = [[] as number[], performance.now()];
  for (let i = 0; i < count; i += 1)
    core
      .identify(aRequest(noOutput), policies.anyToken)
      .subscribe()
      .onEnd(({ cause }) => cause === "stopping" && endsMs.push(performance.now() - startMs));
  return endsMs;
}

test("a member with few clients hands them over without any wait", async () => {
  const { core } = localCore();
  const endsMs = subscribe(core, atOnce);
  await core.handOver(5_000);
  expect(endsMs).toEqual(Array.from({ length: atOnce }, () => 0));
});

test.for([
  { count: 1_000, lastMs: 3_000, mostInSecond: 400 },
  { count: 10_000, lastMs: 5_000, mostInSecond: 2_100 },
])("$count clients leave evenly, and the last after $lastMs ms", async ({ count, lastMs, mostInSecond }) => {
  const { core } = localCore();
  const endsMs = subscribe(core, count);
  await Promise.all([core.handOver(5_000), vi.advanceTimersByTimeAsync(10_000)]);
  expect([endsMs.length, endsMs.at(-1)]).toEqual([count, lastMs]);
  for (const ofSecond of Map.groupBy(endsMs, (ms) => Math.floor(ms / 1_000)).values())
    expect(ofSecond.length).toBeLessThanOrEqual(mostInSecond);
});

test("the rest leave at once when no other member can take them", async () => {
  const { core, member } = localCore();
  const endsMs = subscribe(core, 1_000);
  setTimeout(() => (member.hasServingPeer = () => false), 950);
  await Promise.all([core.handOver(5_000), vi.advanceTimersByTimeAsync(10_000)]);
  expect([endsMs.length, endsMs.at(-1)]).toEqual([1_000, 1_000]);
});

test("a subscription that opens during the hand-over is handed over too", async () => {
  const { core } = localCore();
  subscribe(core, 1_000);
  let lateMs: readonly number[] = [];
  setTimeout(() => (lateMs = subscribe(core, 1)), 950);
  await Promise.all([core.handOver(5_000), vi.advanceTimersByTimeAsync(10_000)]);
  expect(lateMs).toEqual([50]);
});

test("a member that has closed its ports reports a backlog, so that the leader holds its providers", async () => {
  const { core, member } = localCore();
  const hasBacklog = () => member.servingReports().get(member.id)!.hasBacklog;
  subscribe(core, 2 * atOnce);
  core.setStopping();
  expect(hasBacklog()).toBe(false);
  const handedOver = core.handOver(5_000);
  expect(hasBacklog()).toBe(true);
  await advanceDuring(handedOver);
});

test("streams of renewals leave before the watches, and most of them just after a renewal", async () => {
  const { core } = localCore();
  const [count, everyMs] = [1_000, 3_500];
  const agesMs: number[] = [];
  const watchesMs = subscribe(core, count);
  let watchesBefore = 0;
  for (let i = 0; i < count; i += 1) {
    const stream = core.identify(aRequest(noOutput), policies.anyToken).subscribe();
    let renewedAtMs = 0;
    const renew = (): void => {
      renewedAtMs = performance.now();
      stream.renewed();
      if (!stream.isOver) setTimeout(renew, everyMs);
    };
    setTimeout(renew, (i * everyMs) / count);
    stream.onEnd(() => {
      agesMs.push(performance.now() - renewedAtMs);
      watchesBefore = watchesMs.length;
    });
  }
  await vi.advanceTimersByTimeAsync(everyMs);
  await Promise.all([core.handOver(5_000), vi.advanceTimersByTimeAsync(5_000)]);
  expect([agesMs.length, watchesMs.length]).toEqual([count, count]);
  expect(watchesBefore).toBe(0);
  expect(agesMs.filter((ms) => ms < 500).length).toBeGreaterThan(0.7 * count);
});

test("etcd's keep-alive stream leaves before the watches", async () => {
  const { core, server } = await serve();
  const listen = { host: "127.0.0.1", port: 0 };
  const client = new EtcdClient(
    `http://127.0.0.1:${await server.openProtocol(listen, (shared) => etcdServer(shared, []))}`,
  );
  const { id } = await client.ask("leaseGrant", { ttl: 10 });
  const renewals = client.keepAlive();
  renewals.send({ id });
  await renewals.next();
  subscribe(core, 2 * atOnce);

  const handedOver = server.handOver(5_000);
  await expect(renewals.next()).rejects.toMatchObject({ code: 14 });
  await advanceDuring(handedOver);
});

test("a client is served until its turn, and cannot come back afterwards", async () => {
  const { core, server } = await serve();
  const listen = { host: "127.0.0.1", port: 0 };
  const url = `http://127.0.0.1:${await server.openProtocol(listen, (shared) => etcdServer(shared, []))}`;
  const [client, key] = [new EtcdClient(url), Buffer.from("a")];
  const watch = client.watch();
  watch.send({ create: { key } });
  await watch.next();
  // The newest leave first.
  subscribe(core, atOnce);

  const handedOver = server.handOver(5_000);
  await client.ask("put", { key });
  expect((await watch.next()).events).toHaveLength(1);
  await expect(new EtcdClient(url).ask("range", { key })).rejects.toThrow(/ECONNREFUSED|canceled/);
  await advanceDuring(handedOver);
  await expect(watch.next()).rejects.toMatchObject({ code: 14 });
  await expect.poll(() => client.isClosed).toBe(true);
});
