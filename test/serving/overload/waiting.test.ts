/** The bounds of the wait at a busy member. `test/guarantees/busy.test.ts` has what each protocol gets from it. */

import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { afterEach, beforeEach, expect, test } from "vitest";
import { consulRoutes } from "../../../src/protocols/consul/routes.ts";
import { etcdServer } from "../../../src/protocols/etcd/server.ts";
import { waitMsMax } from "../../../src/serving/overload/waiting.ts";
import { serve, type ServeOptions } from "../../protocols/native/harness.ts";
import { token } from "../../protocols/nacos/serve-nacos.ts";
import { EtcdClient } from "../../support/clients/etcd-client.ts";
import { advanceDuring, advanceUntil, restoreClock, stopClock } from "../../support/time/fake-clock.ts";

beforeEach(stopClock);
afterEach(restoreClock);

const listen = { host: "127.0.0.1", port: 0 };
const key = Buffer.from("a");

/** A member with two slots for ordinary requests, and places for four that wait. */
async function small(options: ServeOptions = {}) {
  const served = await serve({
    admissionLimits: { requestsMax: 4, reserved: 2, servedAnyway: 0 },
    ...options,
  });
  const { server, core } = served;
  const etcdPort = await server.openProtocol(listen, (shared) => etcdServer(shared, []), "etcd");
  return {
    ...served,
    etcd: new EtcdClient(`http://127.0.0.1:${etcdPort}`),
    consulPort: await server.open(listen, consulRoutes("dc1"), "consul"),
    /** Returns the function that gives them back. */
    takeSlots: () => {
      const leaves = [1, 2].map(() => core.overload.admission.enter("registration")!);
      return () => leaves.forEach((leave) => leave());
    },
    untilWaiting: (count: number) => advanceUntil(() => core.overload.waiting.count === count),
  };
}

test("after its time, a request gets the refusal that etcd's clients repeat, unless it is a write (long)", async () => {
  const { etcd, takeSlots, core } = await small();
  takeSlots();
  const startMs = performance.now();
  const calls = [etcd.watch().next(), etcd.ask("range", { key }), etcd.ask("put", { key })];
  const [unavailable, resourceExhausted] = [14, 8];
  expect(await advanceDuring(Promise.allSettled(calls))).toMatchObject(
    [unavailable, unavailable, resourceExhausted].map((code) => ({ reason: { code } })),
  );
  expect(performance.now() - startMs).toBeGreaterThan(waitMsMax - 2_000);
  expect(await core.metrics.render()).toMatch(/^rollcall_http_rejected_total{.*"registration".*} 1$/m);
});

test("when too many wait, and at our own API, a request is refused at once", async () => {
  const { etcd, takeSlots, untilWaiting, get } = await small();
  const leave = takeSlots();
  expect((await get("/v1/services/web/instances")).json.code).toBe("overloaded");
  const puts = Array.from({ length: 4 }, () => etcd.ask("put", { key }));
  await untilWaiting(4);
  await expect(etcd.ask("put", { key })).rejects.toThrow("too many requests");
  leave();
  await advanceDuring(Promise.all(puts));
});

test("the write of a client that has given up is dropped", async () => {
  const { etcd, takeSlots, untilWaiting, get } = await small();
  const leave = takeSlots();
  const put = etcd.ask("put", { key }).catch(() => "given up");
  await untilWaiting(1);
  etcd.kill();
  expect(await put).toBe("given up");
  await untilWaiting(0);
  const untilMs = performance.now() + 2_000;
  leave();
  await advanceUntil(() => performance.now() > untilMs);
  expect((await get("/v1/keys/etcd/value?key=a")).status).toBe(404);
});

test("a later request of the same connection does not overtake one that waits", async () => {
  const { consulPort, takeSlots, untilWaiting } = await small();
  const leave = takeSlots();
  const socket = connect(consulPort, "127.0.0.1");
  socket.write("PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 5\r\n\r\nfirst");
  await untilWaiting(1);
  leave();
  socket.write("GET /v1/kv/a?raw HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
  expect(await advanceDuring(text(socket))).toMatch(/true.*200 OK.*first$/s);
});

test("a request that waits for its rate limit holds no slot, and does not delay the member's stop", async () => {
  const { etcd, core, untilWaiting, server } = await small({ rates: { reads: 0, writes: 0.1 } });
  await etcd.ask("put", { key });
  const waiting = etcd.ask("put", { key });
  await untilWaiting(1);
  expect(core.overload.admission.inFlight).toBe(0);
  await etcd.ask("range", { key });
  const stopped = server.stop(60_000);
  await expect(waiting).rejects.toThrow("too many requests");
  await advanceDuring(stopped);
});

test("a keep-alive does not wait for room among the watches, so that it can go to another member", async () => {
  const { etcd } = await small({ watchLimits: { streamsMax: 0 } });
  await expect(etcd.keepAlive().next()).rejects.toMatchObject({ code: 14 });
});

test("no request waits while bodies take half of their memory", async () => {
  const { etcd, untilWaiting } = await small({ rates: { reads: 0, writes: 0.1 }, bodyBytesMax: 4_000 });
  const txn = (bytes: number) => etcd.ask("txn", { success: [{ put: { key, value: Buffer.alloc(bytes) } }] });
  await txn(1);
  const waiting = txn(1_200);
  await untilWaiting(1);
  await expect(txn(1_200)).rejects.toThrow("too many requests");
  await advanceDuring(waiting);
});

test("a long poll that waits for room gets no data after its token was removed", async () => {
  const [reader, writer] = [token("reader", ["read"]), token("writer", ["read", "write"])];
  const { consulPort, core, untilWaiting } = await small({
    tokens: [reader, writer],
    watchLimits: { streamsMax: 0 },
  });
  const url = `http://127.0.0.1:${consulPort}/v1/kv/a`;
  await fetch(`${url}?token=writer`, { method: "PUT", body: "secret" });
  const index = (await fetch(`${url}?token=reader`)).headers.get("X-Consul-Index");
  const poll = fetch(`${url}?token=reader&index=${index}`);
  await untilWaiting(1);
  core.setTokens([writer]);
  expect(await (await advanceDuring(poll)).text()).toContain("open watches");
});
