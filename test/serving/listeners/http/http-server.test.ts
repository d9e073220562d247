import { once } from "node:events";
import { Agent, createServer } from "node:http";
import { connect, type AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { connectionLimits } from "../../../../src/serving/listeners/http/http-server.ts";
import {
  listenAtOnePort,
  listenersPerPort,
} from "../../../../src/serving/listeners/http/connections/listeners.ts";
import { advanceDuring, restoreClock, stopClock } from "../../../support/time/fake-clock.ts";
import { waitFor } from "../../../support/time/wait-for.ts";
import { dial, statusesIn } from "../../../protocols/native/dial.ts";
import { open, serve, serveNothing, until } from "../../../protocols/native/harness.ts";

const path = "/v1/services/web/instances/a";

test("the error for a port in use names the port", async () => {
  const other = createServer();
  await new Promise<void>((resolve) => other.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void other.close());
  const { port } = other.address() as AddressInfo;
  await expect(serveNothing({ listen: { host: "127.0.0.1", port } })).rejects.toThrow(
    `EADDRINUSE: address already in use 127.0.0.1:${port}`,
  );
});

test("a member does not share a port with another member", async () => {
  const { port } = await serve();
  await expect(serveNothing({ listen: { host: "127.0.0.1", port } })).rejects.toThrow("EADDRINUSE");
});

test("several sockets listen at one port, and each can serve a client", async () => {
  const servers = Array.from({ length: listenersPerPort }, () => createServer((_, answer) => answer.end()));
  onTestFinished(() => servers.forEach((server) => server.close()));
  const { port } = await listenAtOnePort(servers, { host: "127.0.0.1", port: 0 });
  expect(servers.map((server) => (server.address() as AddressInfo).port)).toEqual(servers.map(() => port));
  const statuses = await Promise.all(
    Array.from({ length: 64 }, async () => (await open({ port, path: "/", agent: false })).statusCode),
  );
  expect(new Set(statuses)).toEqual(new Set([200]));
});

test("headers and bodies that arrive too slowly are refused", async () => {
  const { raw, get } = await serve({ timeouts: { headersMs: 300, bodyMs: 500, checkEveryMs: 10 } });
  expect(await raw("GET /livez HTTP/1.1\r\nHost: x\r\nX-Slow: ")).toMatch(/^HTTP\/1\.1 408 /);
  const slowBody = await raw(
    `PUT ${path} HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 50\r\n\r\n{`,
  );
  expect(slowBody).toMatch(/^HTTP\/1\.1 400 [^]*The body did not arrive within 500 ms/);
  const unwanted = await raw("GET /livez HTTP/1.1\r\nHost: x\r\nContent-Length: 50\r\n\r\n{");
  expect(unwanted).toMatch(/^HTTP\/1\.1 200 /);
  expect((await get("/livez")).status).toBe(200);
});

test("a write that arrives after its 408 is not carried out, and its repeat is", async () => {
  const { port, raw } = await serve({ timeouts: { headersMs: 300, checkEveryMs: 10 } });
  const body = JSON.stringify({ host: "10.0.0.1", port: 80 });
  const headers = `Host: x\r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: ${body.length}`;
  const write = `PUT ${path} HTTP/1.1\r\n${headers}\r\n\r\n${body}`;
  // A browser opens connections in advance, and may write to one before it has read the refusal.
  for (const sentInTime of [0, 20]) {
    const socket = connect({ host: "127.0.0.1", port, allowHalfOpen: true });
    let text = "";
    socket.setEncoding("utf8").on("data", (chunk: string) => (text += chunk));
    socket.write(write.slice(0, sentInTime));
    await once(socket, "end");
    expect(text).toMatch(/^HTTP\/1\.1 408 [^]*"outcome": "not_applied"/);
    await once(socket.end(write.slice(sentInTime)), "close");
  }
  expect(await raw(write)).toMatch(/^HTTP\/1\.1 201 /);
});

test("a broken body leaves the outcome unknown, because a route may act without reading it", async () => {
  const { raw } = await serve();
  const response = await raw(
    `DELETE ${path} HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\nnonsense`,
  );
  expect(response).toMatch(/^HTTP\/1\.1 400 [^]*"outcome": "unknown"/);
});

test("watches and waiting requests outlive the timeouts for headers and bodies", async () => {
  const { get, port, register } = await serve({
    timeouts: { headersMs: 300, bodyMs: 400, checkEveryMs: 5 },
  });
  await register("a");
  const watch = await open({ port, path: "/v1/watch" });
  let isEnded = false;
  watch.resume().once("close", () => (isEnded = true));
  const answered = await get("/v1/services/web/instances?afterRevision=1&waitMs=1000");
  expect([answered.status, isEnded]).toEqual([200, false]);
});

test("headers that are too large are refused", async () => {
  const { raw } = await serve();
  const large = `X-Large: ${"x".repeat(connectionLimits.headerBytesMax)}\r\n`;
  expect(await raw(`GET /livez HTTP/1.1\r\nHost: x\r\n${large}\r\n`)).toMatch(
    /^HTTP\/1\.1 431 [^]*"too_large"/,
  );
});

test("errors from before the application look like all others", async () => {
  const { raw } = await serve();
  const large = `X-Large: ${"x".repeat(connectionLimits.headerBytesMax)}\r\n`;
  const cases: [request: string, status: number][] = [
    ["NONSENSE\r\n\r\n", 400],
    ["GET /v1/services HTTP/1.1\r\nConnection: close\r\n\r\n", 400],
    ["GET /v1/services HTTP/1.1\r\nHost: a\r\nhost: b\r\nConnection: close\r\n\r\n", 400],
    [`GET /v1/services HTTP/1.1\r\nHost: x\r\n${large}\r\n`, 431],
    ["GET /v1/services HTTP/1.1\r\nHost: x\r\nExpect: wonders\r\nConnection: close\r\n\r\n", 200],
  ];
  for (const [request, status] of cases) {
    const [head = "", body = ""] = (await raw(request)).split("\r\n\r\n");
    expect(head).toContain(`HTTP/1.1 ${status} `);
    for (const name of ["Member", "Leader", "Term", "Revision", "Stale-Ms", "Request-Id"])
      expect(head).toContain(`Rollcall-${name}: `);
    if (status === 200) continue;
    const problem = JSON.parse(body);
    expect(head).toContain(`Rollcall-Request-Id: ${problem.requestId}`);
    expect(problem).toMatchObject({ status, type: `/errors/${problem.code}`, retryable: false });
  }
});

test("after a body was refused for its length, the connection can be used again", async () => {
  const { port, get } = await serve();
  const socket = connect({ host: "127.0.0.1", port });
  let text = "";
  socket.setEncoding("utf8").on("data", (chunk: string) => (text += chunk));
  socket.write(
    `PUT ${path} HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 300000\r\n\r\n`,
  );
  await until(() => text.includes('"too_large"'));
  // The client may still send the refused body. Then the next request is answered.
  socket.write(`${"x".repeat(300_000)}GET /livez HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n`);
  await until(() => text.endsWith("\r\n\r\nok\n"));
  expect((await get("/livez")).status).toBe(200);
});

test("a stopping server answers open requests, accepts no new connections, and ends waiting requests at once", async () => {
  const { server, register, get, member, port } = await serve();
  await register("a");
  member.held = [];
  const write = register("b");
  const waiting = get("/v1/services/web/instances?afterRevision=1&waitMs=60000");
  await until(() => member.held?.length === 1 && member.reads === 1);
  const stopped = server.stop(10_000);
  expect((await waiting).json.instances).toHaveLength(1);
  await expect(open({ port, path: "/livez" })).rejects.toThrow("ECONNREFUSED");
  member.release();
  const { status, headers } = await write;
  expect([status, headers.connection]).toEqual([201, "close"]);
  await stopped;
});

test("a stopping server closes an idle connection at once, while a write is still open", async () => {
  const { server, port, member, register } = await serve();
  const agent = new Agent({ keepAlive: true });
  onTestFinished(() => agent.destroy());
  const response = await open({ port, path: "/livez", agent });
  const idle = response.socket;
  await once(response.resume(), "end");
  member.held = [];
  const write = register("b");
  await until(() => member.held?.length === 1);
  expect(idle.closed).toBe(false);

  // With the clock stopped, no timeout can close the connection instead.
  stopClock();
  onTestFinished(restoreClock);
  const stopped = server.stop(10_000);
  await once(idle, "close");
  member.release();
  expect((await write).status).toBe(201);
  await advanceDuring(stopped);
});

test("a stopping server closes a connection with an open request at the deadline", async () => {
  const { server, member, register } = await serve();
  member.held = [];
  const write = register("b").catch((error: unknown) => (error as Error).message);
  await until(() => member.held?.length === 1);
  await server.stop(30);
  expect(await write).toMatch(/socket hang up|ECONNRESET/);
});

test("a stopped server no longer listens to the member", async () => {
  const { server, member } = await serve();
  expect(member.listeners).toBe(1);
  await server.stop(1_000);
  expect(member.listeners).toBe(0);
});

test("idle connections beyond the limit are closed, and never keep out a client with a request", async () => {
  const { port, get } = await serve({ connectionsMax: 2 });
  const idle = Array.from({ length: 5 }, () =>
    connect({ host: "127.0.0.1", port })
      .on("error", () => {})
      .resume(),
  );
  onTestFinished(() => idle.forEach((socket) => socket.destroy()));
  // A client is connected before the member has accepted it. With the last of them, three are closed.
  await waitFor(() => idle.filter(({ closed }) => closed).length === 3, { what: "three are closed" });
  const { text } = await get("/metrics");
  expect(text).toMatch(/rollcall_http_connections_refused_total\{member="n1"\} 4\n/);
  expect(text).toMatch(/rollcall_http_connections\{member="n1"\} 2\n/);
});

test("a connection that has sent a renewal is closed after all other idle ones", async () => {
  const { port } = await serve({ connectionsMax: 2 });
  const renewal = "POST /v1/services/web/instances/a/renew HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n";
  const client = await dial(port);
  onTestFinished(() => void client.socket.destroy());
  client.socket.write(renewal);
  await waitFor(() => statusesIn(client.text()).length === 1, { what: "the renewal is answered" });
  const closed: Promise<unknown>[] = [];
  for (let i = 0; i < 3; i += 1) {
    const { socket } = await dial(port);
    onTestFinished(() => void socket.destroy());
    closed.push(new Promise((resolve) => socket.on("error", () => {}).once("close", resolve)));
  }
  await Promise.all(closed.slice(0, 2));
  client.socket.write(renewal);
  await waitFor(() => statusesIn(client.text()).length === 2, { what: "the next one is answered" });
  expect(client.socket.closed).toBe(false);
});

test("while all connections have a request, further ones are closed at once", async () => {
  const { port, get } = await serve({ connectionsMax: 1 });
  const watch = await open({ port, path: "/v1/watch" });
  watch.resume();
  await expect(get("/livez")).rejects.toThrow(/socket hang up|ECONNRESET/);
  watch.destroy();
});

test("an idle connection is closed after keepAliveMs", async () => {
  const { port } = await serve({ timeouts: { keepAliveMs: 20, checkEveryMs: 10 } });
  const socket = connect({ host: "127.0.0.1", port });
  const closed = new Promise((resolve) => socket.once("close", resolve));
  socket.resume().write("GET /livez HTTP/1.1\r\nHost: x\r\n\r\n");
  await closed;
  expect(socket.bytesRead).toBeGreaterThan(0);
});
