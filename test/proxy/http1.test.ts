// HTTP/1.1 through the proxy: what arrives, what is repeated, and what is refused.

import { once } from "node:events";
import {
  Agent,
  createServer,
  get,
  request,
  type IncomingMessage,
  type RequestListener,
  type ServerResponse,
} from "node:http";
import { createServer as createTlsServer } from "node:https";
import { connect, createServer as createTcpServer } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test, vi } from "vitest";
import { proxyLimits } from "../../src/proxy/limits.ts";
import { ProxyMetrics } from "../../src/proxy/metrics.ts";
import { certificatesFor } from "../support/machine/certificates.ts";
import { ask, http1Instance, listen, startProxy } from "./proxied.ts";

const echo: RequestListener = (from, to) => from.pipe(to);
const says =
  (name: string): RequestListener =>
  (from, to) =>
    void from.resume().on("end", () => to.end(name));
const large = Buffer.alloc(3 * proxyLimits.keptBodyBytes, "0123456789abcdefghijklmnopqrstuvwxyz");

/** An instance whose requests the test answers. */
async function byHand() {
  const server = createServer();
  const next = () => once(server, "request") as Promise<[IncomingMessage, ServerResponse]>;
  return { ...(await listen(server)), next };
}

function raw(port: number, bytes: string): Promise<string> {
  const socket = connect(port, "127.0.0.1");
  socket.write(bytes);
  return text(socket);
}

test("a request and its response arrive as they were sent, without the headers of one hop", async () => {
  const a = await byHand();
  const { url } = await startProxy({ a });
  const headers = {
    "X-Twice": ["1", "2"],
    "X-Name": "Jos\xe9",
    connection: "close, x-hop",
    "x-hop": "no",
    authorization: "Bearer own",
  };
  const reply = ask(`${url}/a%2Fb//c?d=%20`, { method: "PATCH", headers, body: Buffer.from("body") });
  const [from, to] = await a.next();
  expect([from.method, from.url, await text(from)]).toEqual(["PATCH", "/a%2Fb//c?d=%20", "body"]);
  expect({ ...from.headersDistinct }).toEqual({
    host: [`127.0.0.1:${a.port}`],
    connection: ["keep-alive"],
    "content-length": ["4"],
    "x-twice": ["1", "2"],
    "x-name": ["Jos\xe9"],
    authorization: ["Bearer own"],
  });
  to.writeEarlyHints({ link: "</a.css>; rel=preload" });
  to.writeHead(418, {
    "set-cookie": ["a=1", "b=2"],
    "x-name": "Jos\xe9",
    connection: "x-hop",
    "x-hop": "no",
  }).write(Buffer.from("tea"));
  to.addTrailers({ "x-sum": "7" });
  to.end();
  const { headers: got, ...rest } = await reply;
  expect(rest).toMatchObject({ status: 418, text: "tea", trailers: { "x-sum": "7" } });
  expect([got["set-cookie"], got["x-name"], got["x-hop"]]).toEqual([["a=1", "b=2"], "Jos\xe9", undefined]);
});

test.each([
  ["no body", undefined],
  ["a large body", large],
  ["a chunked body", [large, Buffer.from("!"), large]],
] as const)(
  "%s passes in both directions, also past a dead instance, and the connection stays usable",
  async (_, body) => {
    const [a, b] = [await http1Instance(echo), await http1Instance(echo)];
    const { url } = await startProxy({ a, b });
    await a.crash();
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    onTestFinished(() => agent.destroy());
    const expected = Buffer.concat([body ?? []].flat());
    for (let i = 0; i < 2; i += 1)
      expect((await ask(url, { method: "POST", body, agent })).body.equals(expected)).toBe(true);
  },
);

test("HEAD, 204 and HTTP/1.0 work, and an offer of HTTP/2 is an ordinary request", async () => {
  const a = await http1Instance(({ url }, to) =>
    to.writeHead(url === "/none" ? 204 : 200, url === "/none" ? {} : { "content-length": 2 }).end("ok"),
  );
  const { url, port } = await startProxy({ a });
  expect(await ask(url, { method: "HEAD" })).toMatchObject({
    status: 200,
    headers: { "content-length": "2" },
    text: "",
  });
  expect(await ask(`${url}/none`)).toMatchObject({ status: 204, text: "" });
  expect(await raw(port, "GET / HTTP/1.0\r\n\r\n")).toMatch(/^HTTP\/1.1 200 OK\r\n.*\r\n\r\nok$/s);
  const headers = { connection: "Upgrade, HTTP2-Settings", upgrade: "h2c", "http2-settings": "AAMAAABk" };
  expect(await ask(url, { method: "POST", headers, body: "x" })).toMatchObject({ status: 200, text: "ok" });
});

test.each([
  { what: "a GET", options: {}, calls: 2 },
  { what: "a PUT with a small body", options: { method: "PUT", body: "x" }, calls: 2 },
  { what: "a PUT with a large body", options: { method: "PUT", body: large }, calls: 1 },
  { what: "a POST", options: { method: "POST", body: "x" }, calls: 1 },
])("$what whose connection breaks reaches $calls instances", async ({ options, calls }) => {
  let seen = 0;
  const a = await http1Instance((from, to) => from.resume().on("end", () => (seen += 1) && to.destroy()));
  const b = await http1Instance((from, to) => from.resume().on("end", () => (seen += 1) && to.end()));
  const { status, text: said, headers } = await ask((await startProxy({ a, b })).url, options);
  expect([seen, status]).toEqual([calls, calls === 2 ? 200 : 502]);
  expect(`${String(headers["rollcall-proxy-error"] ?? "")} ${said}`).toMatch(
    calls === 2 ? /^ $/ : /^unreachable orders: P\w+ http:\/\/127.0.0.1:\d+\/: other side closed\n$/,
  );
});

test("a failure names the service and its cause", async () => {
  const a = await byHand();
  const { url, fake, list } = await startProxy({ a }, { timeoutMs: 100 });
  expect(await ask(url, { method: "POST" })).toMatchObject({
    status: 504,
    text: expect.stringMatching(/^orders: .*no answer within/),
  });
  fake.put("orders", "a", { port: a.port, status: "down" });
  await once(list, "change");
  expect(await ask(url)).toMatchObject({ status: 503, text: "orders: no instance is listed\n" });
});

test("a slow GET also goes to a second instance, but is not cut, and the loser is cancelled", async () => {
  const [a, b] = [await byHand(), await byHand()];
  const { url } = await startProxy({ a, b }, { hedgeAfterMs: 20 });
  const reply = ask(url);
  const [[, first], [, second]] = await Promise.all([a.next(), b.next()]);
  first.end("news");
  expect((await reply).text).toBe("news");
  await expect.poll(() => second.destroyed).toBe(true);
});

test("events pass one by one, outlast a drain, and end when the instance has been gone for a while", async () => {
  const a = await byHand();
  const { url, fake, list, proxy } = await startProxy({ a });
  const responded = once(
    get(url).on("error", () => {}),
    "response",
  ) as Promise<[IncomingMessage]>;
  const [, to] = await a.next();
  to.writeHead(200, { "content-type": "text/event-stream" }).flushHeaders();
  const [events] = await responded;
  const passes = async (event: string): Promise<void> => {
    to.write(event);
    expect(String(await once(events, "data"))).toBe(event);
  };
  const after = async (status: "draining" | "down", ...timesMs: number[]): Promise<void> => {
    fake.put("orders", "a", { port: a.port, status });
    await once(list, "change");
    for (const ms of timesMs) proxy.endCallsOfGone(performance.now() + ms);
  };
  await after("draining", 0, 10 * proxyLimits.goneMs);
  await passes("data: 1\n\n");
  await after("down", 0, proxyLimits.goneMs / 2);
  await passes("data: 2\n\n");
  proxy.endCallsOfGone(performance.now() + proxyLimits.goneMs);
  await expect(text(events)).rejects.toThrow("aborted");
});

test("a body that breaks off is not passed on as whole, in either direction", async () => {
  const a = await byHand();
  const { url } = await startProxy({ a });
  const reply = ask(url);
  const [, to] = await a.next();
  to.write("half", () => to.destroy());
  await expect(reply).rejects.toMatchObject({ code: "ECONNRESET" });
  const upload = request(url, { method: "POST" }).on("error", () => {});
  upload.write("half");
  const [from] = await a.next();
  upload.destroy();
  await expect(text(from)).rejects.toThrow("aborted");
});

test("an instance may respond before it has read the body", async () => {
  const a = await http1Instance((_, to) => to.writeHead(413).end("too large"));
  const { url } = await startProxy({ a });
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  onTestFinished(() => agent.destroy());
  for (let i = 0; i < 2; i += 1)
    expect(await ask(url, { method: "POST", body: Array(50).fill(large), agent })).toMatchObject({
      status: 413,
      text: "too large",
    });
});

test("a reader that has stopped stops the sender, in both directions", async () => {
  const a = await byHand();
  const { url } = await startProxy({ a });
  const upload = request(url, { method: "POST" }).on("error", () => {});
  upload.on("response", (response) => response.pause()).write(large);
  const [, download] = await a.next();
  for (const sender of [upload, download]) {
    let sent = 0;
    const fill = (): void => void sender.write(large, () => (sent += large.length) < 1e9 && fill());
    fill();
    // Each request takes many turns of the event loop, in which the sender could go on.
    for (let before = -1; before < sent; await ask(url, { method: "CONNECT" }).catch(() => {})) before = sent;
    expect(sent).toBeLessThan(50e6);
  }
});

test("a WebSocket passes bytes in both directions, and its refusal is an ordinary response", async () => {
  const server = createServer().on("upgrade", ({ url, headers }, socket) => {
    if (url === "/refused") return void socket.end("HTTP/1.1 401 No\r\ncontent-length: 3\r\n\r\nwho");
    socket.write(
      `HTTP/1.1 101 Go\r\nconnection: upgrade\r\nupgrade: websocket\r\nsec-websocket-accept: ${headers["sec-websocket-key"]}\r\n\r\nhello `,
    );
    socket.pipe(socket);
  });
  const [a, b] = [await http1Instance(echo), await listen(server)];
  const { url } = await startProxy({ a, b });
  await a.crash();
  const headers = { connection: "Upgrade", upgrade: "websocket", "sec-websocket-key": "k" };
  const [response, socket, head] = await once(get(url, { headers }), "upgrade");
  expect(response.headers).toMatchObject({ upgrade: "websocket", "sec-websocket-accept": "k" });
  socket.end(large);
  expect(head + (await text(socket))).toBe(`hello ${large.toString()}`);
  expect(await ask(`${url}/refused`, { headers })).toMatchObject({ status: 401, text: "who" });
});

test("an instance with https needs its CA, and a POST goes past one that is not trusted", async () => {
  const [own, foreign] = [certificatesFor("n1").of("n1"), certificatesFor("n1").of("n1")];
  const secure = async ({ cert, key }: typeof own, name: string) => ({
    ...(await listen(createTlsServer({ cert, key }, says(name)))),
    scheme: "https",
  });
  const [a, b] = [await secure(foreign, "a"), await secure(own, "b")];
  const { url } = await startProxy({ a, b }, { ca: [own.ca] });
  expect((await ask(url, { method: "POST", body: "x", headers: { host: "shop.example.com" } })).text).toBe(
    "b",
  );
  expect(await ask((await startProxy({ b })).url)).toMatchObject({
    status: 502,
    text: expect.stringContaining("certificate"),
  });
});

test("a redirect to the instance itself leads back to the proxy, and a foreign Host is kept", async () => {
  const a = await http1Instance(({ headers }, to) =>
    to.writeHead(307, { location: `http://${headers.host}/new/` }).end(),
  );
  const { url } = await startProxy({ a });
  expect((await ask(url)).headers.location).toBe(`${url}/new/`);
  expect((await ask(url, { headers: { host: "shop.example.com" } })).headers.location).toBe(
    "http://shop.example.com/new/",
  );
});

test.each([
  [
    "a length beside an encoding",
    "POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 5\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\r\n",
    400,
  ],
  ["two lengths", "POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 1\r\ncontent-length: 2\r\n\r\nxx", 400],
  [
    "another encoding",
    "POST / HTTP/1.1\r\nhost: a\r\ntransfer-encoding: gzip, chunked\r\n\r\n0\r\n\r\n",
    400,
  ],
  ["an encoding in HTTP/1.0", "POST / HTTP/1.0\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\r\n", 400],
  ["two hosts", "GET / HTTP/1.1\r\nhost: a\r\nhost: b\r\n\r\n", 400],
  ["a URL of another server", "GET http://other.invalid/ HTTP/1.1\r\nhost: other.invalid\r\n\r\n", 400],
  [
    "too many bytes of headers",
    `GET / HTTP/1.1\r\nhost: a\r\nx: ${"x".repeat(proxyLimits.headerBytes)}\r\n\r\n`,
    431,
  ],
])("a request with %s reaches no instance", async (_, bytes, status) => {
  let seen = 0;
  const { port } = await startProxy({ a: await http1Instance((__, to) => (seen += 1) && to.end()) });
  expect([(await raw(port, bytes)).slice(0, 12), seen]).toEqual([`HTTP/1.1 ${status}`, 0]);
});

test("a complete call gets no refusal for stray bytes after it, because the instance may have received it", async () => {
  const { port } = await startProxy({ a: await http1Instance((_, to) => to.end()) });
  expect(await raw(port, "POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 6\r\n\r\nZürich")).toBe("");
});

const browser = { "accept-language": "en" };
const foreign = {
  ...browser,
  origin: "https://page.example",
  "sec-fetch-mode": "cors",
  "sec-fetch-site": "cross-site",
};

test.each([
  ["a page of another site", 403, foreign],
  [
    "a page at another local port",
    403,
    { ...browser, "sec-fetch-mode": "no-cors", "sec-fetch-site": "same-site" },
  ],
  [
    "a link on another site",
    403,
    { ...browser, "sec-fetch-mode": "navigate", "sec-fetch-site": "cross-site" },
  ],
  [
    "the WebSocket of a page",
    403,
    { ...browser, origin: "https://page.example", connection: "upgrade", upgrade: "websocket" },
  ],
  [
    "a preflight at 0.0.0.0",
    403,
    {
      ...browser,
      host: "0.0.0.0:PORT",
      origin: "http://page.example",
      "sec-fetch-mode": "cors",
      "access-control-request-method": "GET",
    },
  ],
  [
    "the speculation rules of a page",
    403,
    { ...browser, "sec-fetch-mode": "navigate", "sec-fetch-site": "none", "sec-purpose": "prefetch" },
  ],
  ["an image at 0.0.0.0", 403, { ...browser, host: "0.0.0.0:PORT", "user-agent": "Mozilla/5.0" }],
  [
    "a page that has pointed its name here",
    403,
    { ...browser, host: "page.example:PORT", "x-forwarded-for": "1.2.3.4" },
  ],
  [
    "an address that was typed in",
    200,
    { ...browser, "sec-fetch-mode": "navigate", "sec-fetch-site": "none" },
  ],
  ["Node's fetch", 200, { "accept-language": "*", "sec-fetch-mode": "cors" }],
  ["a program that passes on its user's language", 200, browser],
  ["nginx with its defaults", 200, { ...foreign, "sec-fetch-site": "same-origin" }],
  ["nginx with the user's Host", 200, { ...foreign, host: "shop.example.com" }],
  ["nginx with X-Forwarded-For", 200, { ...foreign, "x-forwarded-for": "1.2.3.4" }],
])("a request from %s gets %i", async (_, status, given) => {
  const { url, port } = await startProxy({ a: await http1Instance(says("a")) });
  const headers = JSON.parse(JSON.stringify(given).replace("PORT", String(port))) as Record<string, string>;
  expect((await ask(url, { headers })).status).toBe(status);
});

test("a route reaches only the instances of its version and tags", async () => {
  const labelled = async (name: string, version: string, tags: string[]) => ({
    ...(await http1Instance(says(name))),
    version,
    tags,
  });
  const instances = {
    a: await labelled("a", "v1", ["eu"]),
    b: await labelled("b", "v2", []),
    c: await labelled("c", "v2", ["eu"]),
  };
  expect((await ask((await startProxy(instances, { route: "orders,version=v2,tag=eu" })).url)).text).toBe(
    "c",
  );
});

test("metrics show the errors of a version, also those that a retry has hidden", async () => {
  const a = { ...(await http1Instance((_, to) => to.writeHead(503).end())), version: "v2" };
  const b = { ...(await http1Instance(says("b"))), version: "v1" };
  const metrics = new ProxyMetrics();
  expect((await ask((await startProxy({ a, b }, { metrics })).url)).text).toBe("b");
  const lines = (await metrics.registry.metrics())
    .replaceAll('namespace="default",service="orders",', "")
    .split("\n");
  expect(lines.filter((line) => /^rollcall_proxy_\w+_(total|count)/.test(line)).toSorted()).toEqual([
    'rollcall_proxy_calls_total{version="v1"} 1',
    'rollcall_proxy_calls_total{version="v2"} 1',
    'rollcall_proxy_errors_total{version="v1"} 0',
    'rollcall_proxy_errors_total{version="v2"} 1',
    'rollcall_proxy_response_seconds_count{version="v1"} 1',
    'rollcall_proxy_response_seconds_count{version="v2"} 1',
  ]);
});

test("a proxy that stops lets its running calls end", async () => {
  const a = await byHand();
  const { url, proxy } = await startProxy({ a });
  const reply = ask(url, { method: "POST" });
  const [, to] = await a.next();
  const closed = proxy.drain().then(() => proxy.close());
  await expect(ask(url)).rejects.toMatchObject({ code: "ECONNREFUSED" });
  to.end(large);
  await closed;
  expect((await reply).body.length).toBe(large.length);
});

test("a proxy that stops sends a busy caller away after its response, so that no call is cut", async () => {
  const a = await byHand();
  const { url, proxy } = await startProxy({ a });
  const agent = new Agent({ keepAlive: true });
  onTestFinished(() => agent.destroy());
  const reply = ask(url, { method: "POST", agent });
  const [, to] = await a.next();
  const drained = proxy.drain();
  to.end();
  expect((await reply).headers.connection).toBe("close");
  await drained;
});

test("pipelined requests end with their connection", async () => {
  const waiting = new Set<ServerResponse>();
  const a = await http1Instance((_, to) => waiting.add(to.on("close", () => waiting.delete(to))));
  const { port, proxy } = await startProxy({ a });
  const socket = connect(port, "127.0.0.1");
  socket.write("GET / HTTP/1.1\r\nhost: a\r\n\r\n".repeat(3));
  await expect.poll(() => waiting.size).toBe(3);
  socket.destroy();
  await expect.poll(() => waiting.size).toBe(0);
  await proxy.drain();
});

test.each([
  ["a small body", "content-length: 3", "abc"],
  ["no body", "content-length: 0", ""],
  ["a chunked body", "transfer-encoding: chunked", "3\r\nabc\r\n0\r\n\r\n"],
  ["a body that comes later", "content-length: 3", null],
])("text beyond ASCII stays as it is in the head of a response with %s", async (_, framing, body) => {
  const lines = [
    "HTTP/1.1 200 Schön €",
    "x-name: größe €",
    'content-disposition: inline; filename="größe €"',
  ];
  const head = `${lines.toSpliced(1, 0, framing).join("\r\n")}\r\n\r\n`;
  const server = createTcpServer((socket) => socket.once("data", () => socket.write(head + (body ?? ""))));
  const caller = connect((await startProxy({ a: await listen(server) })).port, "127.0.0.1");
  onTestFinished(() => void caller.destroy());
  caller.write("GET / HTTP/1.1\r\nhost: a\r\n\r\n");
  expect(String(await once(caller, "data")).split("\r\n")).toEqual(expect.arrayContaining(lines));
});

test("an Origin that names the proxy names the instance, as Host does, and any other is kept", async () => {
  const a = await http1Instance(({ headers }, to) => to.end(headers.origin));
  const { url } = await startProxy({ a });
  expect((await ask(url, { headers: { origin: url } })).text).toBe(`http://127.0.0.1:${a.port}`);
  const headers = { origin: "https://shop.example.com", "x-forwarded-for": "1.2.3.4" };
  expect((await ask(url, { headers })).text).toBe(headers.origin);
});

test("the refusal of an upload arrives, although the instance closes without reading it", async () => {
  const refusal = "HTTP/1.1 413 Too large\r\nconnection: close\r\ncontent-length: 0\r\n\r\n";
  const server = createTcpServer((socket) =>
    socket.once("data", () => socket.write(refusal, () => socket.resetAndDestroy())),
  );
  const { url } = await startProxy({ a: await listen(server) });
  const agent = new Agent({ keepAlive: true });
  onTestFinished(() => agent.destroy());
  const body = Buffer.alloc(5_000_000);
  for (let i = 0; i < 10; i += 1) expect((await ask(url, { method: "POST", body, agent })).status).toBe(413);
});

test("a WebSocket to an instance with https prints no warning", async () => {
  const { cert, key, ca } = certificatesFor("n1").of("n1");
  const server = createTlsServer({ cert, key }).on("upgrade", (_, socket) =>
    socket.end("HTTP/1.1 101 Go\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\nhello"),
  );
  const { url } = await startProxy({ a: { ...(await listen(server)), scheme: "https" } }, { ca: [ca] });
  const warn = vi.spyOn(process, "emitWarning");
  onTestFinished(() => warn.mockRestore());
  const headers = { connection: "Upgrade", upgrade: "websocket" };
  const [, socket, head] = await once(get(url, { headers }), "upgrade");
  expect([head + (await text(socket)), warn.mock.calls]).toEqual(["hello", []]);
});
