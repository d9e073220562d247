// The life of a call at a gRPC port, with etcd's methods as the example.

import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { performServerHandshake } from "node:http2";
import { connect, type Socket } from "node:net";
import { PassThrough } from "node:stream";
import { expect, test } from "vitest";
import { putRequest, putResponse } from "../../../../src/protocols/etcd/messages.ts";
import { etcdServer } from "../../../../src/protocols/etcd/server.ts";
import { stateOf } from "../../../../src/serving/listeners/grpc/ended-calls.ts";
import { serve, type ServeOptions } from "../../../protocols/native/harness.ts";
import { EtcdClient, EtcdStream } from "../../../support/clients/etcd-client.ts";

const put = { key: Buffer.from("a"), value: Buffer.from("1") };

async function serveCalls(options: ServeOptions = {}) {
  const { member, server, core } = await serve(options);
  const port = await server.openProtocol({ host: "127.0.0.1", port: 0 }, (shared) => etcdServer(shared, []));
  const client = new EtcdClient(`http://127.0.0.1:${port}`);
  return {
    member,
    core,
    client,
    openPut: () => new EtcdStream(client.open("KV/Put"), putRequest, putResponse),
  };
}

test("a call whose request does not end in time is refused, and gives its slot back", async () => {
  const { member, core, openPut } = await serveCalls({ timeouts: { bodyMs: 100 } });
  const call = openPut();
  call.send(put);
  await expect(call.next()).rejects.toThrow("did not arrive in time");
  await expect.poll(() => core.overload.admission.inFlight).toBe(0);
  expect(member.registry.key("etcd/a")).toBeNull();
});

test.each([
  [0, "there is no request"],
  [3, "there is more than one request"],
])("a unary call with %i requests is refused", async (count, reason) => {
  const { member, core, openPut } = await serveCalls();
  const call = openPut();
  for (let i = 0; i < count; i += 1) call.send(put);
  call.end();
  await expect(call.next()).rejects.toThrow(reason);
  await expect.poll(() => core.overload.admission.inFlight).toBe(0);
  expect(member.registry.key("etcd/a")).toBeNull();
});

test("a request that is too large gives its slot back", async () => {
  const { core, client } = await serveCalls();
  await expect(client.ask("put", { ...put, value: Buffer.alloc(3 * 1024 * 1024) })).rejects.toThrow(
    "larger than max",
  );
  await expect.poll(() => core.overload.admission.inFlight).toBe(0);
});

test("a stream with a message that is too large is no subscription any more", async () => {
  const { core, client } = await serveCalls();
  const watch = client.watch();
  watch.send({ create: { key: Buffer.alloc(3 * 1024 * 1024) } });
  await expect(watch.next()).rejects.toThrow("larger than max");
  await expect.poll(() => core.metrics.render()).toMatch(/^rollcall_subscriptions\{.*\} 0$/m);
});

test("a stream of keep-alives without any request ends", async () => {
  const { client } = await serveCalls();
  const call = client.keepAlive();
  call.end();
  await expect(call.next()).rejects.toThrow("the call has ended");
});

test("a watch lives through hundreds of other calls on its connection", async () => {
  const { core, client } = await serveCalls();
  const watch = client.watch();
  watch.send({ create: { key: put.key } });
  expect(await watch.next()).toMatchObject({ created: true });
  for (let round = 0; round < 30; round += 1)
    await Promise.all(Array.from({ length: 10 }, () => client.ask("range", { key: put.key })));
  await client.ask("put", put);
  expect((await watch.next()).events).toHaveLength(1);
  await expect.poll(() => core.overload.admission.inFlight).toBe(0);
});

test("Node keeps the streams of a connection where ended-calls.ts looks for them", () => {
  const session = performServerHandshake(new PassThrough()).on("error", () => {});
  expect(stateOf(session)?.streams.size).toBe(0);
  session.destroy();
});

test("a client that has given up before its connection is accepted costs no HTTP/2 session", async () => {
  const { server } = await serve();
  const sessions: string[] = [];
  const serveHttp2 = (socket: Socket): void =>
    void socket.once("data", (bytes: Buffer) => (sessions.push(bytes.toString()), socket.destroy())).resume();
  const protocol = { serve: serveHttp2, serveHttp2, stop: () => {} };
  const port = await server.openProtocol({ host: "127.0.0.1", port: 0 }, () => protocol);
  // This process accepts nothing until the client has ended.
  execFileSync("bash", ["-c", `printf 'PRI gone' >/dev/tcp/127.0.0.1/${port}`]);
  const waiting = connect(port, "127.0.0.1").resume();
  waiting.write("PRI waiting");
  await once(waiting, "close");
  expect(sessions).toEqual(["PRI waiting"]);
});
