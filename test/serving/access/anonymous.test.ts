/** Requests without a token. The matrix of guarantees has what holds in every protocol. */

import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { unknownStaleMs } from "../../../src/serving/member.ts";
import { rollcall } from "../../cli/commands.ts";
import { servedMember } from "../../cli/served-member.ts";
import { admin, aToken, aWorld } from "../../guarantees/world.ts";
import { serve, type ServeOptions } from "../../protocols/native/harness.ts";
import { flags, ZooKeeperClient } from "../../support/clients/zookeeper-client.ts";

const asAdmin = { authorization: "Bearer admin" };
const networks = ["127.0.0.0/8"];
const writing = { write: ["services", "keys"] };

afterEach(() => void vi.useRealTimers());

async function opened(body: object = { grants: writing }, options: ServeOptions = {}) {
  const served = await serve({ tokens: [admin], ...options });
  expect(
    (await served.ask("PUT", "/v1/anonymous", { body: { networks, ...body }, headers: asAdmin })).status,
  ).toBe(200);
  return served;
}

test.for([{ admin: ["cluster"] }, { operate: ["cluster"] }])("the grants cannot be %j", async (grants) => {
  const { ask, get } = await opened();
  const refused = await ask("PUT", "/v1/anonymous", { body: { grants }, headers: asAdmin });
  expect([refused.status, refused.json.detail]).toEqual([
    400,
    expect.stringContaining("always need a token"),
  ]);
  expect((await get("/v1/anonymous", asAdmin)).json).toEqual({ grants: writing, networks });
});

test("without a token nobody changes the grants or the members", async () => {
  const { ask } = await opened({ grants: { ...writing, read: ["cluster"], operate: ["services"] } });
  const refused = [await ask("DELETE", "/v1/anonymous"), await ask("DELETE", "/v1/cluster/members/n1")];
  expect(refused.map(({ status }) => status)).toEqual([403, 403]);
  expect(refused[1]!.json.detail).toMatch(/^A request without a token lacks the `operate` right/);
});

test.for([
  [["10.0.0.0/8", "fd00::/8"], 401],
  [["10.0.0.0/8", "127.0.0.0/8"], 201],
] as const)("with the networks %j a client on this machine gets %i", async ([given, status]) => {
  const { register } = await opened({ grants: writing, networks: given });
  expect((await register("a")).status).toBe(status);
});

test("a change of the grants or the networks applies to the next request", async () => {
  const { ask, get, register } = await opened();
  const statuses = async (): Promise<number[]> => [
    (await get("/v1/services")).status,
    (await register("a")).status,
  ];
  const change = (body: object) => ask("PUT", "/v1/anonymous", { body, headers: asAdmin });
  expect(await statuses()).toEqual([200, 201]);
  await change({ grants: { read: ["services"] } });
  expect(await statuses()).toEqual([200, 403]);
  await change({ grants: writing, networks: ["10.0.0.0/8"] });
  expect(await statuses()).toEqual([401, 401]);
  await change({ grants: writing, networks: ["0.0.0.0/0", "::/0"] });
  expect(await statuses()).toEqual([200, 200]);
});

test("a change of the grants keeps the networks, and the first one must name them", async () => {
  const { ask, get } = await opened({ grants: writing, networks: ["10.0.0.0/8"] });
  const change = (body: object) => ask("PUT", "/v1/anonymous", { body, headers: asAdmin });
  const grants = { read: ["services"] };
  expect((await change({ grants })).json).toEqual({ grants, networks: ["10.0.0.0/8"] });
  expect((await change({ grants, networks: [] })).json.detail).toContain("must not be empty");
  expect((await get("/v1/services")).status).toBe(401);
  await ask("DELETE", "/v1/anonymous", { headers: asAdmin });
  expect((await change({ grants })).json.detail).toContain("give 0.0.0.0/0 and ::/0");
  expect((await get("/v1/services")).status).toBe(401);
});

test("a quota and the audit trail apply to requests without a token", async () => {
  const { ask, get, register } = await opened();
  await ask("PUT", "/v1/quotas/token/@anonymous", { body: { instances: 1 }, headers: asAdmin });
  expect([(await register("a")).status, (await register("b")).status]).toEqual([201, 507]);
  expect((await get("/v1/services/web/history")).json.events).toMatchObject([{ by: "@anonymous" }]);
  const { leader } = await aWorld(["consul"]);
  await leader.ask("PUT", "/v1/anonymous", { grants: writing, networks: ["127.0.0.0/8"] });
  await fetch(`http://127.0.0.1:${leader.at("consul").ports[0]}/v1/kv/a`, { method: "PUT", body: "1" });
  expect(leader.member.registry.administration.audit({ limit: 5 })).toMatchObject([
    { action: "key.write", by: "@anonymous", address: "127.0.0.1" },
    { subject: "@anonymous", by: "admin", detail: "write services, write keys; from 127.0.0.0/8" },
  ]);
  expect((await get("/v1/quotas")).json.quotas).toMatchObject([{ used: { instances: 1 } }]);
});

test("a browser without a token only reads, and only at a name that leads to this member", async () => {
  const { ask, get } = await opened();
  const browser = { "accept-language": "en" };
  const body = { host: "10.0.0.1", port: 80 };
  expect((await get("/v1/whoami", browser)).json).toMatchObject({ name: "@anonymous", rights: ["read"] });
  expect((await ask("PUT", "/v1/services/web/instances/a", { body, headers: browser })).status).toBe(403);
  expect((await get("/v1/services", { ...browser, host: "rebound.example.com" })).status).toBe(401);
});

test("a starting member sends programs without a token elsewhere, and asks operators for theirs", async () => {
  const { get, register, member } = await serve({ tokens: [admin] });
  member.stale = unknownStaleMs;
  expect([(await register("a")).status, (await get("/v1/whoami")).status]).toEqual([503, 401]);
});

test("the grants can be set before the members ask for tokens", async () => {
  const { ask, core, register } = await serve();
  await ask("PUT", "/v1/anonymous", { body: { grants: writing, networks } });
  core.setTokens([admin]);
  expect((await register("a")).status).toBe(201);
});

test("Consul's facts and empty lists need no token, and a wrong token is refused", async () => {
  const { leader } = await aWorld(["consul"]);
  await leader.ask("PUT", "/v1/services/web/instances/a", { host: "10.0.0.1", port: 80 });
  const get = async (path: string): Promise<string> => {
    const response = await fetch(`http://127.0.0.1:${leader.at("consul").ports[0]}/v1/${path}`);
    return `${response.status} ${response.ok ? await response.text() : ""}`.trim();
  };
  expect(await get("status/leader")).toMatch(/^200 ".+:\d+"$/);
  const paths = ["catalog/services", "health/service/web", "kv/?recurse", "kv/a", "agent/self"];
  const asConsul = ["200 {}", "200 []", "404", "403", "403"];
  expect(await Promise.all(paths.map(get))).toEqual(asConsul);
  expect(await get("catalog/services?token=wrong")).toBe("403");
  await leader.ask("PUT", "/v1/anonymous", { grants: { read: ["services:other"] }, networks });
  expect(await get("health/service/web")).toBe("200 []");
});

test("a blocking query for an empty list waits, and Spring's health indicator is no client without a token", async () => {
  const { leader } = await aWorld(["consul"]);
  const consul = `http://127.0.0.1:${leader.at("consul").ports[0]}/v1`;
  const withoutToken = async (): Promise<unknown> =>
    ((await (await leader.ask("GET", "/v1/clients?without=token")).json()) as { clients: unknown }).clients;
  await Promise.all(["status/leader", "catalog/services"].map((path) => fetch(`${consul}/${path}`)));
  expect(await withoutToken()).toEqual([]);
  const index = (await fetch(`${consul}/health/service/web`)).headers.get("x-consul-index");
  fetch(`${consul}/health/service/web?index=${index}`).catch(() => {});
  await expect.poll(withoutToken).toMatchObject([{ protocol: "consul", subscribed: true }]);
});

test("a ZooKeeper session belongs to the token that comes first, and can be continued with a token", async () => {
  const { leader } = await aWorld(["zookeeper"], [aToken("shop", { write: ["keys:shop/"] })]);
  await leader.ask("PUT", "/v1/anonymous", { grants: writing, networks });
  const connect = (before?: ZooKeeperClient): Promise<ZooKeeperClient> => {
    const client = new ZooKeeperClient(leader.at("zookeeper").ports[0]!);
    onTestFinished(() => client.disconnect());
    return client.start(300_000, before);
  };
  await (await (await connect()).authenticate("any:shop")).create("/shop");
  const without = await connect();
  await without.create("/shop/lock", "", flags.ephemeral);
  const owners = leader.member.registry.leases("zookeeper/").map(({ owner }) => owner);
  expect(owners).toEqual(expect.arrayContaining(["shop", "@anonymous"]));
  await leader.ask("DELETE", "/v1/anonymous");
  await without.closed();
  const withToken = await (await connect(without)).authenticate("any:shop");
  expect(await withToken.children("/shop")).toEqual(["lock"]);
});

test("clients and doctor say who comes without a token or without TLS, and when to close", async () => {
  vi.useFakeTimers({ toFake: ["Date", "performance"], now: Date.parse("2026-01-01T00:00:00Z") });
  const { url } = await servedMember({ tokens: [admin] });
  const run = async (line: string, token = "admin"): Promise<string> => {
    const ended = await rollcall(...line.split(" "), "-s", url, `--token=${token}`);
    return ended.printed + ended.noted;
  };
  expect(await run("doctor")).not.toContain("without");
  expect(await run("anonymous set --write services --networks 127.0.0.0/8,10.0.0.0/8")).toContain(
    "Requests without a token from 127.0.0.0/8, 10.0.0.0/8 may read services; write services.",
  );
  expect(await run("doctor")).toContain("That is too short to tell");
  await run("register web a --host h --port 1 --ttl 24h", "");
  expect(await run("clients --without token")).toMatch(/127\.0\.0\.1\tnative\t@anonymous[^]*recently/);
  vi.advanceTimersByTime(3 * 3_600_000);
  expect(await run("doctor")).toContain("But 1 instance that registered without one is still listed.");
  await run("register web a --host h --port 2 --ttl 24h");
  expect(await run("doctor")).toMatch(
    /All is well\.\n\nNo client has come without a token for 3h, since 2026-01-01T00:00:00.000Z\.\n.*safe to close: .*anonymous close/,
  );
  expect(await run("anonymous close")).toContain("have no grants");
});

test("a plain health check counts as a client without TLS, and a silent member leaves the time unknown", async () => {
  const { get, member, core } = await serve({ tokens: [admin], tlsOptional: ["native"] });
  await get("/readyz");
  expect(core.clients.list(null)).toMatchObject([{ token: null, isEncrypted: false }]);
  expect((await get("/v1/clients?without=tls", asAdmin)).json).toMatchObject({
    clients: [{ token: "admin", tls: false }],
    withoutTls: { clients: 1, connected: 0, noneSince: expect.any(String) },
  });
  member.unreachable = ["n2"];
  expect((await get("/v1/clients", asAdmin)).json.withoutTls.noneSince).toBeNull();
});
