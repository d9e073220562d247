// The agent's ports in front of scripted members, which fail in ways that real ones seldom do.

import { once } from "node:events";
import { createServer, request, type IncomingMessage, type ServerResponse } from "node:http";
import { connect, type AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { afterEach, beforeEach, expect, onTestFinished, test } from "vitest";
import { Callers } from "../../src/agent/forward/callers.ts";
import { Failover } from "../../src/agent/forward/failover.ts";
import { HttpFront } from "../../src/agent/forward/http.ts";
import { silentLogger } from "../../src/base/observability/logger.ts";
import { advanceDuring, advanceUntil, restoreClock, stopClock } from "../support/time/fake-clock.ts";

beforeEach(stopClock);
afterEach(restoreClock);

async function scriptedMember(name: string) {
  const server = createServer((incoming, response) => {
    const isProbe = incoming.url === "/v1/catalog/datacenters?stale";
    if (!isProbe) member.requests.push(incoming);
    if (member.isFrozen) return;
    response.setHeader("X-Consul-KnownLeader", String(member.hasLeader));
    if (isProbe) response.end("[]");
    else member.respond(response);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const member = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    requests: [] as IncomingMessage[],
    isFrozen: false,
    hasLeader: true,
    respond: (response: ServerResponse): unknown => response.end(name),
    kill: () => server.close().closeAllConnections(),
  };
  onTestFinished(member.kill);
  return member;
}

async function start() {
  const [first, second] = [await scriptedMember("first"), await scriptedMember("second")];
  const members = new Failover([first.url, second.url], silentLogger);
  const callers = new Callers([]);
  const handleLocally = () => Promise.resolve(null);
  const front = new HttpFront({ members, callers, nodeName: "web 1", handleLocally, logger: silentLogger });
  const port = await front.listen({ host: "127.0.0.1", port: 0 });
  onTestFinished(async () => {
    await front.close();
    members.close();
  });
  const ask = async (method: string, path: string, headers = {}, body = ""): Promise<string> => {
    const sent = request({ host: "127.0.0.1", port, method, path, headers }).end(body);
    const [response] = (await advanceDuring(once(sent, "response"))) as [IncomingMessage];
    return `${response.statusCode} ${await text(response)}`;
  };
  await expect.poll(() => ask("GET", "/v1/kv/a")).toBe("200 first");
  first.requests.length = second.requests.length = 0;
  return { first, second, callers, port, ask };
}

type Scripted = Awaited<ReturnType<typeof scriptedMember>>;
const losses: readonly [string, (member: Scripted) => unknown][] = [
  ["is killed", (member) => member.kill()],
  ["freezes", (member) => (member.isFrozen = true)],
  ["loses the leader", (member) => (member.hasLeader = false)],
];

async function asked({ requests }: Scripted): Promise<IncomingMessage> {
  await advanceUntil(() => requests.length > 0);
  return requests[0]!;
}

test.each(losses)("a read goes to another member when its own %s", async (_, lose) => {
  const { first, ask } = await start();
  lose(first);
  expect(await ask("GET", "/v1/kv/a?stale")).toBe("200 second");
});

test.each(losses)(
  "a blocking query waits for the rest of its time elsewhere when its member %s",
  async (_, lose) => {
    const { first, second, ask } = await start();
    first.respond = () => {};
    const reply = ask("GET", "/v1/kv/a?wait=1m&index=7");
    await asked(first);
    lose(first);
    expect(await reply).toBe("200 second");
    expect(second.requests[0]!.url).toMatch(/^\/v1\/kv\/a\?index=7&wait=[45]\d{4}ms$/);
  },
);

test("a response that breaks off is asked for again", async () => {
  const { first, ask } = await start();
  first.respond = (response) => response.write("half", () => response.destroy());
  expect(await ask("GET", "/v1/kv/a")).toBe("200 second");
});

test.each(["GET", "PUT"])("a %s that a member has not read in time goes to another", async (method) => {
  const { first, ask } = await start();
  first.respond = (response) => response.writeHead(408).end();
  expect(await ask(method, "/v1/kv/a")).toBe("200 second");
});

test("a stale read is served when no member has a leader", async () => {
  const { first, second, ask } = await start();
  first.hasLeader = second.hasLeader = false;
  expect(await ask("GET", "/v1/kv/a?stale")).toMatch(/^200/);
});

test("a write of unknown outcome is sent once", async () => {
  const { first, second, ask } = await start();
  first.respond = (response) => response.writeHead(500).end("Not committed in time");
  expect(await ask("PUT", "/v1/kv/a")).toBe("500 Not committed in time");
  first.respond = (response) => response.destroy();
  expect(await ask("PUT", "/v1/kv/a")).toMatch(/^500 The outcome is unknown/);
  expect([first.requests.length, second.requests.length]).toEqual([2, 0]);
});

test("a write that has changed nothing goes to another member, and so do the next ones", async () => {
  const { first, ask } = await start();
  first.respond = (response) => response.writeHead(500).end("No cluster leader");
  expect(await ask("PUT", "/v1/kv/a")).toBe("200 second");
  expect(await ask("PUT", "/v1/kv/a")).toBe("200 second");
  expect(first.requests).toHaveLength(1);
});

test("a transaction is repeated only if it just reads", async () => {
  const { first, ask } = await start();
  first.respond = (response) => response.destroy();
  const get = { KV: { Verb: "get", Key: "a" } };
  expect(await ask("PUT", "/v1/txn", {}, JSON.stringify([get, { kv: { verb: "set" } }]))).toMatch(/unknown/);
  expect(await ask("PUT", "/v1/txn", {}, JSON.stringify([get]))).toBe("200 second");
});

test("without any member, the error names each one and its reason", async () => {
  const { first, second, ask } = await start();
  first.kill();
  second.kill();
  expect(await ask("GET", "/v1/kv/a")).toMatch(
    new RegExp(`^500 No member responds. ${first.url}: .+; ${second.url}: `),
  );
});

test("a caller that leaves ends its blocking query at the member", async () => {
  const { first, second, port } = await start();
  first.respond = () => {};
  const sent = request(`http://127.0.0.1:${port}/v1/kv/a?index=7`)
    .on("error", () => {})
    .end();
  const { socket } = await asked(first);
  sent.destroy();
  await once(socket, "close");
  expect(second.requests).toEqual([]);
});

test("a member gets the caller's token or the default token, and never that of the agent or of DNS", async () => {
  const { first, callers, ask } = await start();
  callers.useTokens({ agentToken: "agent", dnsToken: "dns" });
  await ask("GET", "/v1/kv/a");
  callers.useTokens({ agentToken: "agent", defaultToken: "default", dnsToken: "dns" });
  await ask("GET", "/v1/kv/a");
  await ask("GET", "/v1/kv/a?token=query");
  await ask("GET", "/v1/kv/a", { "X-Consul-Token": "header" });
  await ask("GET", "/v1/kv/a", { Authorization: "Bearer bearer" });
  expect(first.requests.map(({ headers }) => headers["x-consul-token"])).toEqual([
    undefined,
    "default",
    "query",
    "header",
    "bearer",
  ]);
});

test("DNS queries have the DNS token or the default token, and never the agent's", () => {
  const callers = new Callers([]);
  const tokens = [{ dnsToken: "dns", defaultToken: "default" }, { defaultToken: "default" }, {}].map(
    (settings) => {
      callers.useTokens({ agentToken: "agent", ...settings });
      return callers.dnsToken;
    },
  );
  expect(tokens).toEqual(["dns", "default", ""]);
});

test("a caller can name neither its address nor its node", async () => {
  const { first, ask } = await start();
  await ask("GET", "/v1/kv/a", { "X-Forwarded-For": "192.0.2.1", "X-Rollcall-Node": "db" });
  expect(first.requests[0]!.headers).not.toHaveProperty("x-forwarded-for");
  expect(first.requests[0]!.headers["x-rollcall-node"]).toBe("web%201");
});

test("the members learn that a tool only looks", async () => {
  const { first, ask } = await start();
  await ask("GET", "/v1/health/service/web", { "Rollcall-Observer": "true" });
  expect(first.requests[0]!.headers["rollcall-observer"]).toBe("true");
});

test("other machines are admitted only from the given networks", () => {
  const callers = new Callers(["198.51.100.0/24"]);
  expect(["127.0.0.9", "198.51.100.7", "203.0.113.7", ""].map((ip) => callers.admits(ip))).toEqual([
    true,
    true,
    false,
    false,
  ]);
});

test("a complete write gets no refusal for stray bytes after it, and a broken one gets 400", async () => {
  const { port } = await start();
  const responseTo = (rest: string): Promise<string> => {
    const socket = connect(port, "127.0.0.1");
    socket.write(`PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\n${rest}`);
    return text(socket);
  };
  expect(await responseTo("Content-Length: 6\r\n\r\nZürich")).toBe("");
  expect(await responseTo("Transfer-Encoding: chunked\r\n\r\nZürich")).toMatch(/^HTTP\/1\.1 400 /);
});

test("web pages and bad requests reach no member, even with a default token", async () => {
  const { first, callers, ask } = await start();
  callers.useTokens({ defaultToken: "default" });
  expect(await ask("GET", "/v1/kv/a", { "Sec-Fetch-Site": "cross-site" })).toMatch(/^403/);
  expect(await ask("GET", "/v1/kv/a", { Host: "shop.example", "Accept-Language": "en" })).toMatch(/^403/);
  expect(await ask("PUT", "/v1/kv/a", { "Accept-Language": "en" })).toMatch(/^403/);
  expect(await ask("GET", "/v1/kv/a?token=a%0Ab")).toMatch(/^403/);
  expect(await ask("GET", `${first.url}/v1/kv/a`)).toMatch(/^400/);
  expect(await ask("GET", "/v1/kv/a?index=1&wait=soon")).toMatch(/^400 .*wait/);
  expect(await ask("PUT", "/v1/kv/a", {}, "x".repeat(4 * 1024 * 1024 + 1))).toMatch(/^413/);
  expect(first.requests).toEqual([]);
});
