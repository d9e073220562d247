import { createHash } from "node:crypto";
import { expect, onTestFinished, test, vi } from "vitest";
import { failureLimits } from "../../../src/serving/access/tokens.ts";
import { endpoints, pathsOf } from "../../../src/protocols/native/endpoints.ts";
import { accessRights, type AccessToken } from "../../../src/base/lib/access-token.ts";
import { loggerTo } from "../../../src/base/observability/logger.ts";
import type { Policy } from "../../../src/serving/policy.ts";
import { open, serve, type Ask, type Served } from "./harness.ts";

function tokenOf(secret: string, more: Partial<AccessToken> = {}): AccessToken {
  const sha256 = createHash("sha256").update(secret).digest();
  return { name: secret, sha256, rights: accessRights, namespace: null, servicePrefix: null, ...more };
}

const tokens: readonly AccessToken[] = [
  tokenOf("all-of-it"),
  ...accessRights.map((right) => tokenOf(`only-${right}`, { rights: [right] })),
  tokenOf("only-team-a", { namespace: "team-a" }),
  tokenOf("only-web", { servicePrefix: "web-", namespace: "default" }),
];

type AskAs = (secret: string | null, method: string, path: string, asked?: Ask) => ReturnType<Served["ask"]>;

async function serveWithTokens(): Promise<Served & { readonly as: AskAs }> {
  const served = await serve({ tokens });
  const as: AskAs = (secret, method, path, asked = {}) => {
    const authorization: Record<string, string> =
      secret === null ? {} : { Authorization: `Bearer ${secret}` };
    return served.ask(method, path, { ...asked, headers: { ...authorization, ...asked.headers } });
  };
  return { ...served, as };
}

const body = { host: "h", port: 1 };
const instance = "/v1/services/web-1/instances/a";

/** Every endpoint, with names in its path. */
function calls(): { readonly method: string; readonly path: string; readonly policy: Policy }[] {
  return endpoints.flatMap((endpoint) =>
    pathsOf(endpoint).map((path) => ({
      method: endpoint.method,
      path: path.replaceAll(/\{\w+\}/g, "x"),
      policy: endpoint.policy,
    })),
  );
}

test("a client that knows only an address has its token in it, as the password", async () => {
  const { ask } = await serveWithTokens();
  const statusWith = async (credentials: string): Promise<number> => {
    const Authorization = `Basic ${Buffer.from(credentials).toString("base64")}`;
    return (await ask("GET", "/v1/services/web-1/instances", { headers: { Authorization } })).status;
  };
  expect([await statusWith(":only-web"), await statusWith("anybody:only-web")]).toEqual([200, 200]);
  // `echo :TOKEN | base64`
  expect(await statusWith(":only-web\n")).toBe(200);
  expect([await statusWith("only-web:"), await statusWith(":wrong"), await statusWith("")]).toEqual([
    401, 401, 401,
  ]);
});

test("a token works whose digest was made with a line break, as `echo TOKEN | sha256sum` does", async () => {
  const { get } = await serve({ tokens: [tokenOf("by-echo\n"), tokenOf("on-windows\r\n")] });
  const statusWith = async (token: string): Promise<number> =>
    (await get("/v1/services", { Authorization: `Bearer ${token}` })).status;
  expect([await statusWith("by-echo"), await statusWith("on-windows")]).toEqual([200, 200]);
  expect(await statusWith("by-ech")).toBe(401);
});

test("without configured tokens every request is allowed; with them only health checks, documentation and logging in need none", async () => {
  const { ask } = await serve();
  expect((await ask("PUT", instance, { body })).status).toBe(201);
  const { as } = await serveWithTokens();
  for (const { method, path, policy } of calls()) {
    const isNeeded = policy.right !== "open" && !["/v1/login", "/v1/sign-in"].includes(path);
    const { status, json, headers } = await as(null, method, path);
    const isAsked = [
      status === 401,
      json?.code === "unauthenticated",
      headers["www-authenticate"] !== undefined,
    ];
    expect([path, ...isAsked]).toEqual([path, isNeeded, isNeeded, isNeeded]);
  }
});

test("an endpoint checks the right of the token before anything else", async () => {
  const { as } = await serveWithTokens();
  for (const { method, path, policy } of calls()) {
    const { right } = policy;
    if (right === "open" || right === "any") continue;
    for (const other of accessRights.filter((one) => one !== right)) {
      const { status, json } = await as(`only-${other}`, method, `${path}?nonsense=1`);
      expect([status, json.code, `${method} ${path}`]).toEqual([403, "forbidden", `${method} ${path}`]);
    }
    expect((await as(`only-${right}`, method, `${path}?nonsense=1`)).status, path).toBe(400);
  }
});

test("a wrong or malformed token is refused, and appears neither in the log nor in the answer", async () => {
  const lines: string[] = [];
  const logger = loggerTo({ write: (line: string) => void lines.push(line) }, { level: "debug", fields: {} });
  const { ask } = await serve({ tokens, logger });
  for (const header of ["Bearer wrong-secret", "Bearer", "Basic YTpi", "all-of-it", "Bearer all-of-it x"]) {
    const reply = await ask("GET", instance, { headers: { Authorization: header } });
    expect([reply.status, reply.json.outcome], header).toEqual([401, "none"]);
    expect(reply.text).not.toContain("wrong-secret");
  }
  expect(lines.join("")).not.toContain("secret");
});

test("too many wrong tokens from an address get 429, but a valid token from there still works", async () => {
  const { as } = await serveWithTokens();
  const clock = vi.spyOn(performance, "now").mockReturnValue(Math.ceil(performance.now()));
  onTestFinished(() => clock.mockRestore());
  for (let i = 0; i < failureLimits.failuresMax; i += 1)
    expect((await as(`guess-${i}`, "GET", instance)).status).toBe(401);
  const { status, json, headers } = await as("one-more-guess", "GET", instance);
  expect([status, json.code, headers["retry-after"]]).toEqual([429, "rate_limited", "60"]);
  expect((await as("all-of-it", "PUT", instance, { body })).status).toBe(201);
  expect((await as("all-of-it", "POST", `${instance}/renew`)).status).toBe(200);
  expect((await as(null, "GET", "/livez")).status).toBe(200);
});

test("a limited token covers its namespace and its services only", async () => {
  const { as } = await serveWithTokens();
  const inA = "/v1/namespaces/team-a/services";
  const listed = (service: string, namespace = "default"): object => ({ service, namespace, id: "a" });
  const cases: [secret: string, method: string, path: string, body: object | undefined, allowed: boolean][] =
    [
      ["only-team-a", "PUT", `${inA}/web/instances/a`, body, true],
      ["only-team-a", "PUT", "/v1/namespaces/default/services/web-1/instances/a", body, false],
      ["only-team-a", "GET", inA, undefined, true],
      ["only-team-a", "GET", "/v1/namespaces/default/services/web/instances", undefined, false],
      ["only-team-a", "GET", "/v1/cluster", undefined, true],
      ["only-team-a", "POST", "/v1/cluster/compact", undefined, false],
      ["only-team-a", "POST", "/v1/renewals", { renewals: [listed("web", "team-a")] }, true],
      ["only-team-a", "POST", "/v1/renewals", { renewals: [listed("web", "team-a"), listed("web")] }, false],
      ["only-web", "PUT", instance, body, true],
      ["only-web", "PUT", "/v1/services/db/instances/a", body, false],
      ["only-web", "GET", "/v1/services?prefix=web-1", undefined, true],
      ["only-web", "GET", "/v1/services/db/history", undefined, false],
      ["only-web", "GET", "/v1/watch?prefix=db", undefined, false],
      ["only-web", "GET", "/v1/watch?service=web-1&service=db", undefined, false],
      ["only-web", "GET", "/v1/watch?service=web-1&namespace=other", undefined, false],
      ["only-web", "POST", "/v1/batch", { operations: [{ op: "deregister", ...listed("web-1") }] }, true],
      ["only-web", "POST", "/v1/batch", { operations: [{ op: "deregister", ...listed("db") }] }, false],
    ];
  for (const [secret, method, path, given, allowed] of cases) {
    const reply = await as(secret, method, path, given === undefined ? {} : { body: given });
    expect([reply.status === 403, `${secret} ${method} ${path}`]).toEqual([
      !allowed,
      `${secret} ${method} ${path}`,
    ]);
  }
  const presence = JSON.stringify({ instances: [{ service: "db", id: "a", incarnation: 1 }] });
  const headers = { "Content-Type": "application/x-ndjson" };
  const attached = await as("only-web", "POST", "/v1/presence", { raw: `${presence}\n`, headers });
  expect(attached.json.code).toBe("forbidden");
});

test("lists and watches leave out what a limited token does not cover", async () => {
  const { as, port } = await serveWithTokens();
  for (const path of ["services/web-1", "services/db", "namespaces/team-a/services/pay"])
    await as("all-of-it", "PUT", `/v1/${path}/instances/a`, { body });
  const names = async (secret: string, path: string, field: string): Promise<string[]> =>
    (await as(secret, "GET", path)).json[field].map(({ name }: { name: string }) => name);
  // First, so that the whole list is in the cache.
  expect(await names("all-of-it", "/v1/services", "services")).toEqual(["db", "web-1"]);
  expect(await names("only-web", "/v1/services", "services")).toEqual(["web-1"]);
  expect(await names("only-web", "/v1/services?prefix=we", "services")).toEqual(["web-1"]);
  expect(await names("only-team-a", "/v1/namespaces", "namespaces")).toEqual(["team-a"]);
  expect((await as("only-web", "GET", "/v1/history")).json.events).toMatchObject([{ service: "web-1" }]);
  const headers = { Authorization: "Bearer only-web", Accept: "application/x-ndjson" };
  let text = "";
  for await (const chunk of await open({ port, path: "/v1/watch", headers }))
    if ((text += chunk).includes("\n")) break;
  expect(Object.keys(JSON.parse(text).services)).toEqual(["web-1"]);
});

test("a token that is limited to one namespace uses it where a request names none", async () => {
  const { as, member } = await serveWithTokens();
  expect((await as("only-team-a", "PUT", instance, { body })).json.instance.namespace).toBe("team-a");
  const renewals = [{ service: "web-1", id: "a" }];
  expect(
    (await as("only-team-a", "POST", "/v1/renewals", { body: { renewals } })).json.results,
  ).toMatchObject([{ ok: true }]);
  expect(member.registry.namespaces()).toMatchObject([{ name: "team-a" }]);
});

test("a limited token can watch its own services", async () => {
  const { port } = await serveWithTokens();
  const headers = { Authorization: "Bearer only-web" };
  const response = await open({ port, path: "/v1/watch?service=web-1&prefix=web-", headers });
  expect(response.statusCode).toBe(200);
  response.destroy();
});

test("the history names the token that was used for a change", async () => {
  const { as } = await serveWithTokens();
  await as("only-web", "PUT", instance, { body });
  await as("all-of-it", "POST", `${instance}/drain`, { body: { reason: "deploy 7", waitMs: 0 } });
  const { events } = (await as("only-web", "GET", "/v1/services/web-1/history")).json;
  expect(events).toMatchObject([
    { type: "status", by: "all-of-it", reason: "up -> draining: deploy 7" },
    { type: "registered", by: "only-web" },
  ]);
});

test("the health of a namespace counts all services that the token may read, and no others", async () => {
  const { as } = await serveWithTokens();
  const down = { body: { ...body, status: "down" } };
  for (const name of ["web-1", ...Array.from({ length: 501 }, (_, index) => `db-${index}`)])
    await as("all-of-it", "PUT", `/v1/services/${name}/instances/a`, down);
  await as("all-of-it", "PUT", "/v1/services/web-2/instances/a", { body });
  const seenBy = async (secret: string): Promise<unknown> =>
    (await as(secret, "GET", "/v1/namespaces?health=true")).json.namespaces;
  expect(await seenBy("all-of-it")).toMatchObject([{ unhealthy: 502 }]);
  expect(await seenBy("only-web")).toMatchObject([{ unhealthy: 1 }]);
});
