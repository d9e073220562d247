/** Teams with limited tokens on Consul's port. */

import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import type { AccessToken, Grant } from "../../../../src/base/lib/access-token.ts";
import { serveConsul, type Reply } from "../serve-consul.ts";

function tokenOf(name: string, more: Partial<AccessToken>): AccessToken {
  const sha256 = createHash("sha256").update(name).digest();
  return { name, sha256, rights: [], namespace: null, servicePrefix: null, ...more };
}

function team(name: string): AccessToken {
  const grants = (["read", "write"] as const).flatMap((right): Grant[] => [
    { right, on: "services", namespace: null, prefix: `${name}-` },
    { right, on: "keys", namespace: null, prefix: `${name}/` },
  ]);
  return tokenOf(name, { grants });
}

const tokens = [
  team("a"),
  team("b"),
  tokenOf("staging", { rights: ["read", "write"], namespace: "staging" }),
  tokenOf("reader", { rights: ["read"] }),
  tokenOf("checker", { rights: ["read", "write", "check"] }),
  tokenOf("admin", { rights: ["read", "write", "operate"] }),
];

type Ask = (token: string, request: string, body?: string | object) => Promise<Reply>;

async function serveTeams(): Promise<Ask> {
  const { ask } = await serveConsul({ tokens });
  return (token, request, body) => {
    const [method = "", path = ""] = request.split(" ");
    return ask(method, path, body, { "X-Consul-Token": token });
  };
}

test("a team works with its own services, and lists leave out those of others", async () => {
  const ask = await serveTeams();
  for (const name of ["a", "b"])
    await ask(name, "PUT /agent/service/register", { Name: `${name}-web`, Check: { TTL: "10s" } });
  expect((await ask("a", "PUT /agent/check/pass/service:a-web")).status).toBe(200);
  for (const path of [
    "catalog/services",
    "agent/services",
    "agent/checks",
    "health/state/any",
    "catalog/node/127.0.0.1",
  ]) {
    expect((await ask("admin", `GET /${path}`)).text).toContain("b-web");
    const { text } = await ask("a", `GET /${path}`);
    expect([text.includes("a-web"), text.includes("b-web")], path).toEqual([true, false]);
  }
  const refused = [
    await ask("a", "GET /health/service/b-web"),
    await ask("a", "GET /agent/service/b-web"),
    await ask("a", "PUT /agent/check/pass/service:b-web"),
    await ask("a", "PUT /agent/check/deregister/service:b-web"),
    await ask("a", "PUT /agent/service/deregister/b-web"),
    await ask("a", "PUT /agent/service/register", { ID: "b-web", Name: "a-thief" }),
    await ask("a", "PUT /agent/check/register", { Name: "of the node", TTL: "1s" }),
    await ask("a", "PUT /catalog/deregister", { Node: "127.0.0.1" }),
  ];
  expect(refused.map(({ status }) => status)).toEqual(refused.map(() => 403));
  expect(Object.keys((await ask("admin", "GET /agent/services")).json)).toEqual(["a-web", "b-web"]);
});

test("a team adds its service to a node of the catalog, and cannot change the node", async () => {
  const ask = await serveTeams();
  const node = { Node: "db-1", Address: "10.0.0.7" };
  await ask("admin", "PUT /catalog/register", node);
  expect((await ask("a", "PUT /catalog/register", { ...node, Service: { Service: "a-db" } })).status).toBe(
    200,
  );
  const moved = { ...node, Address: "10.0.0.8", Service: { Service: "a-db", Port: 1 } };
  expect((await ask("a", "PUT /catalog/register", moved)).status).toBe(403);
  expect((await ask("a", "GET /catalog/service/a-db")).json).toMatchObject([{ ...node, ServicePort: 0 }]);
});

test("a token of one namespace uses it without naming it, and the same id elsewhere is another instance", async () => {
  const ask = await serveTeams();
  await ask("admin", "PUT /agent/service/register", { Name: "web", Port: 1 });
  expect((await ask("staging", "PUT /agent/service/register", { Name: "web", Port: 2 })).status).toBe(200);
  expect((await ask("staging", "GET /catalog/service/web")).json).toMatchObject([{ ServicePort: 2 }]);
  expect((await ask("admin", "GET /catalog/service/web?ns=staging")).json).toMatchObject([
    { ServicePort: 2 },
  ]);
  expect((await ask("staging", "GET /catalog/service/web?ns=default")).status).toBe(403);
  await ask("staging", "PUT /agent/service/deregister/web");
  expect((await ask("admin", "GET /catalog/service/web")).json).toMatchObject([{ ServicePort: 1 }]);
});

test("a team works with its own keys and events, and never sees those of others", async () => {
  const ask = await serveTeams();
  for (const name of ["a", "b"]) {
    expect((await ask(name, `PUT /kv/${name}/secret`, name)).json).toBe(true);
    expect((await ask(name, `PUT /event/fire/${name}%2Fdeploy`)).status).toBe(200);
  }
  expect((await ask("a", "GET /kv/?keys")).json).toEqual(["a/secret"]);
  expect((await ask("a", "GET /event/list")).json).toMatchObject([{ Name: "a/deploy" }]);
  const tree = await ask("a", "PUT /txn", [{ KV: { Verb: "get-tree", Key: "" } }]);
  expect(tree.json.Results).toMatchObject([{ KV: { Key: "a/secret" } }]);
  const refused = [
    await ask("a", "GET /kv/b/secret"),
    await ask("a", "PUT /kv/b/secret", "b"),
    await ask("a", "DELETE /kv/b/none"),
    await ask("a", "DELETE /kv/?recurse"),
    await ask("a", "PUT /txn", [{ KV: { Verb: "get", Key: "b/secret" } }]),
  ];
  expect(refused.map(({ status }) => status)).toEqual(refused.map(() => 403));
});

test("a transaction that only reads needs only the right to read", async () => {
  const ask = await serveTeams();
  await ask("a", "PUT /kv/a/1", "x");
  expect((await ask("reader", "PUT /txn", [{ KV: { Verb: "get", Key: "a/1" } }])).status).toBe(200);
  expect((await ask("reader", "PUT /txn", [{ KV: { Verb: "delete", Key: "a/none" } }])).status).toBe(403);
});

test("without the right to check, a token adds a TTL check beside the probe of another token", async () => {
  const ask = await serveTeams();
  const Check = { TCP: "127.0.0.1:1", Interval: "10s" };
  await ask("checker", "PUT /agent/service/register", {
    Name: "a-web",
    Address: "127.0.0.1",
    Port: 1,
    Check,
  });
  const added = await ask("a", "PUT /agent/check/register", { Name: "beat", ServiceID: "a-web", TTL: "10s" });
  expect(added.status).toBe(200);
});

test("without the right to check, a probe beside a TTL check is refused, and nothing is registered", async () => {
  const ask = await serveTeams();
  const Checks = [
    { TCP: "10.0.0.5:80", Interval: "10s" },
    { TTL: "10s", Status: "passing" },
  ];
  const refused = await ask("a", "PUT /agent/service/register", { Name: "a-web", Checks });
  expect(refused).toMatchObject({ status: 403, text: expect.stringContaining("check") });
  expect((await ask("a", "GET /health/service/a-web")).json).toEqual([]);
  const onlyTtl = { Name: "a-web", Checks: Checks.slice(1) };
  expect((await ask("a", "PUT /agent/service/register", onlyTtl)).status).toBe(200);
});

test("a token sees the session of another only while it locks a key that the token may read", async () => {
  const ask = await serveTeams();
  const { ID } = (await ask("admin", "PUT /session/create")).json;
  const seenBy = async (token: string) => (await ask(token, `GET /session/info/${ID}`)).json.length;
  expect([await seenBy("a"), await seenBy("admin")]).toEqual([0, 1]);
  await ask("admin", `PUT /kv/a/leader?acquire=${ID}`, "");
  expect([await seenBy("a"), await seenBy("b")]).toEqual([1, 0]);
});

test("an empty header does not hide the token in the query", async () => {
  const ask = await serveTeams();
  expect((await ask("", "PUT /kv/a/x?token=a")).status).toBe(200);
});

test("the failing checks and the nodes of a team are only those of its services", async () => {
  const ask = await serveTeams();
  for (const name of ["a", "b"]) {
    const Checks = [
      { Name: `${name}-ping`, ServiceID: `${name}-web`, Status: "critical" },
      { Name: `${name}-disk`, Status: "critical" },
    ];
    const entry = { Node: `${name}-node`, Address: "10.0.0.1", Service: { Service: `${name}-web` }, Checks };
    expect((await ask("admin", "PUT /catalog/register", entry)).status).toBe(200);
  }
  const names = async (token: string, path: string, field: string): Promise<string[]> =>
    (await ask(token, `GET ${path}`)).json.map((one: Record<string, string>) => one[field]);
  expect(await names("admin", "/health/state/critical", "Name")).toEqual([
    "a-disk",
    "b-disk",
    "a-ping",
    "b-ping",
  ]);
  expect(await names("a", "/health/state/critical", "Name")).toEqual(["a-disk", "a-ping"]);
  expect(await names("admin", "/catalog/nodes", "Node")).toEqual(["127.0.0.1", "a-node", "b-node"]);
  expect(await names("a", "/catalog/nodes", "Node")).toEqual(["127.0.0.1", "a-node"]);
});
