// gRPC through the proxy, as streams of HTTP/2.

import { once } from "node:events";
import {
  constants,
  createSecureServer,
  createServer,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from "node:http2";
import { createServer as createTcpServer } from "node:net";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { ProxyMetrics } from "../../src/proxy/metrics.ts";
import { certificatesFor } from "../support/machine/certificates.ts";
import { seededRandom } from "../support/random.ts";
import { askGrpc, grpcHeaders, http2Caller, http2Instance, listen, startProxy } from "./proxied.ts";

const grpc = { "content-type": "application/grpc" };
const large = Buffer.alloc(2_000_000, "0123456789abcdefghijklmnopqrstuvwxyz");

function respond(
  stream: ServerHttp2Stream,
  trailers: Record<string, string> = { "grpc-status": "0" },
): ServerHttp2Stream {
  const options = { waitForTrailers: true, sendDate: false };
  stream.respond(grpc, options);
  return stream.on("wantTrailers", () => stream.sendTrailers(trailers));
}

const echo = (stream: ServerHttp2Stream): unknown => stream.pipe(respond(stream));
const says = (name: string) => (stream: ServerHttp2Stream) =>
  stream.resume().on("end", () => respond(stream).end(name));

async function byHand() {
  const server = createServer().on("stream", (stream) => stream.on("error", () => {}));
  const next = () =>
    once(server, "stream") as Promise<[ServerHttp2Stream, IncomingHttpHeaders, number, string[]]>;
  return { ...(await listen(server)), next };
}

test("a call keeps its metadata, its messages and its trailers", async () => {
  const a = await byHand();
  const caller = http2Caller((await startProxy({ a })).url);
  const reply = askGrpc(caller, "order", { "trace-bin": ["AA", "BB"], "grpc-timeout": "5S" });
  const [stream, headers, , raw] = await a.next();
  expect(headers).toMatchObject({
    ...grpcHeaders,
    ":authority": `127.0.0.1:${a.port}`,
    "grpc-timeout": "5S",
  });
  expect(raw.join(" ")).toContain("trace-bin AA trace-bin BB");
  stream.pipe(respond(stream, { "grpc-status": "5", "grpc-message": "no%20such" }));
  expect(Object.keys((await reply).headers)).toEqual([":status", "content-type"]);
  expect(await reply).toMatchObject({
    text: "order",
    trailers: { "grpc-status": "5", "grpc-message": "no%20such" },
  });
});

test("the calls of one connection go to all instances", async () => {
  const instances = { a: await http2Instance(says("a")), b: await http2Instance(says("b")) };
  const caller = http2Caller((await startProxy(instances, { random: seededRandom(1) })).url);
  const replies = await Promise.all(Array.from({ length: 40 }, () => askGrpc(caller, "")));
  expect(new Set(replies.map((reply) => reply.text))).toEqual(new Set(["a", "b"]));
});

test("a stream in both directions passes each message at once, and then a large one", async () => {
  const caller = http2Caller((await startProxy({ a: await http2Instance(echo) })).url);
  const stream = caller.request(grpcHeaders);
  for (const message of ["one", "two"]) {
    stream.write(message);
    expect(String(await once(stream, "data"))).toBe(message);
  }
  expect(await text(stream.end(large))).toBe(large.toString());
});

test("a response without messages stays one frame of headers", async () => {
  const a = await http2Instance((stream: ServerHttp2Stream) =>
    stream.respond({ ...grpc, "grpc-status": "7" }, { endStream: true }),
  );
  const stream = http2Caller((await startProxy({ a })).url).request(grpcHeaders);
  stream.write(large);
  const [headers, flags] = await once(stream, "response");
  expect([headers["grpc-status"], flags & constants.NGHTTP2_FLAG_END_STREAM]).toEqual(["7", 1]);
});

test("a call ends although its instance has responded without reading the body", async () => {
  const a = await http2Instance((stream: ServerHttp2Stream) => respond(stream).end("no"));
  const { url, proxy } = await startProxy({ a });
  expect((await askGrpc(http2Caller(url), large)).text).toBe("no");
  await expect(proxy.drain()).resolves.toBeUndefined();
});

test("a call goes past an instance that is dead, one that is frozen, and one that refuses the stream (long)", async () => {
  const instances = {
    a: await http2Instance(echo),
    b: await listen(createTcpServer()),
    c: await http2Instance((stream: ServerHttp2Stream) =>
      stream.once("data", () => stream.close(constants.NGHTTP2_REFUSED_STREAM)),
    ),
    d: await http2Instance(echo),
  };
  const caller = http2Caller((await startProxy(instances)).url);
  await instances.a.crash();
  expect(await askGrpc(caller, "order")).toMatchObject({ text: "order", trailers: { "grpc-status": "0" } });
});

test.each(["before its response", "in its response"])(
  "a call whose instance dies %s is UNAVAILABLE, and is not repeated",
  async (when) => {
    let repeats = 0;
    const [a, b] = [await byHand(), await http2Instance(() => (repeats += 1))];
    const metrics = new ProxyMetrics();
    const reply = askGrpc(http2Caller((await startProxy({ a, b }, { metrics })).url), "order");
    const [stream] = await a.next();
    if (when === "in its response") await new Promise((resolve) => respond(stream).write("half", resolve));
    await a.crash();
    expect((await reply).trailers).toMatchObject({
      "grpc-status": "14",
      "grpc-message": expect.stringMatching(/^orders%3A /),
    });
    expect([repeats, await metrics.registry.metrics()]).toEqual([
      0,
      expect.stringMatching(/errors_total\{.*\} 1\n/),
    ]);
  },
);

test("a service without instances is UNAVAILABLE for gRPC, and 503 for other HTTP/2", async () => {
  const caller = http2Caller((await startProxy({})).url);
  expect((await askGrpc(caller, "")).trailers).toMatchObject({
    "grpc-status": "14",
    "grpc-message": "orders%3A no instance is listed",
  });
  expect(await askGrpc(caller, "", { "content-type": "text/plain" })).toMatchObject({
    status: 503,
    text: "orders: no instance is listed\n",
  });
});

test.each(["cancels", "dies"])(
  "when the caller %s, the instance sees a cancellation, and no end of the body",
  async (how) => {
    const a = await byHand();
    const caller = http2Caller((await startProxy({ a })).url);
    const cancel = new AbortController();
    caller
      .request(grpcHeaders, { signal: cancel.signal })
      .on("error", () => {})
      .write("half");
    const [stream] = await a.next();
    let hasEnded = false;
    stream.resume().on("end", () => (hasEnded = !stream.aborted));
    if (how === "cancels") cancel.abort();
    else caller.destroy();
    await new Promise((resolve) => stream.on("close", resolve));
    expect([stream.rstCode, hasEnded]).toEqual([constants.NGHTTP2_CANCEL, false]);
  },
);

test("more streams than an instance takes on one connection are open at once", async () => {
  const a = await http2Instance((stream: ServerHttp2Stream) => respond(stream).write("open"), {
    settings: { maxConcurrentStreams: 3 },
  });
  const caller = http2Caller((await startProxy({ a })).url);
  const first = Array.from({ length: 20 }, async () =>
    String(
      await once(
        caller.request(grpcHeaders).on("error", () => {}),
        "data",
      ),
    ),
  );
  expect(await Promise.all(first)).toEqual(Array(20).fill("open"));
});

test("a call reaches an instance with the scheme grpc, and goes past an address that is no URL", async () => {
  const [a, b] = [
    { host: "::1%lo", port: 1 },
    { ...(await http2Instance(says("b"))), scheme: "grpc" },
  ];
  expect((await askGrpc(http2Caller((await startProxy({ a, b })).url), "order")).text).toBe("b");
});

test.each(["https", "grpcs"])("an instance with %s is called with its CA", async (scheme) => {
  const { cert, key, ca } = certificatesFor("n1").of("n1");
  const a = { ...(await listen(createSecureServer({ cert, key }).on("stream", says("a")))), scheme };
  expect((await askGrpc(http2Caller((await startProxy({ a }, { ca: [ca] })).url), "")).text).toBe("a");
  expect((await askGrpc(http2Caller((await startProxy({ a })).url), "")).trailers["grpc-message"]).toContain(
    "certificate",
  );
});

test("an instance that cancels a call, as gRPC does at its deadline, is not ejected, but a dead one is", async () => {
  const a = await byHand();
  const { url, list } = await startProxy({ a });
  const ejections: unknown[] = [];
  list.on("ejected", (ejection) => ejections.push(ejection));
  const caller = http2Caller(url);
  const ejectionsAfter = async (end: (stream: ServerHttp2Stream) => unknown): Promise<number> => {
    const reply = askGrpc(caller, "order");
    await end((await a.next())[0]);
    await reply;
    return ejections.length;
  };
  expect(await ejectionsAfter((stream) => stream.close(constants.NGHTTP2_CANCEL))).toBe(0);
  expect(await ejectionsAfter(a.crash)).toBe(1);
});

test("a proxy that stops sends GOAWAY, and lets its running calls end", async () => {
  const a = await byHand();
  const { url, proxy } = await startProxy({ a });
  const caller = http2Caller(url);
  const reply = askGrpc(caller, "order");
  const [stream] = await a.next();
  const closed = proxy.drain().then(() => proxy.close());
  await once(caller, "goaway");
  respond(stream.resume()).end(large);
  await closed;
  const { body, trailers } = await reply;
  expect([body.length, trailers["grpc-status"]]).toEqual([large.length, "0"]);
});
