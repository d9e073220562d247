/** Tokens that the cluster stores, their quotas and the audit trail, through the API and the command line. */

import { hash } from "node:crypto";
import { afterEach, expect, test, vi } from "vitest";
import type { Json } from "../../../src/api/types.ts";
import { accessRights, type AccessRight, type AccessToken } from "../../../src/base/lib/access-token.ts";
import { RollcallError } from "../../../src/base/lib/errors.ts";
import { silentLogger, type LogFields, type Logger } from "../../../src/base/observability/logger.ts";
import { storeEndpoints } from "../../../src/protocols/native/endpoints.ts";
import { unknownStaleMs } from "../../../src/serving/member.ts";
import { policies } from "../../../src/serving/policy.ts";
import { RefusalLog } from "../../../src/serving/access/refusals.ts";
import { noOutput } from "../../../src/serving/request.ts";
import { rollcall, type Ended } from "../../cli/commands.ts";
import { servedMember } from "../../cli/served-member.ts";
import { aWorld } from "../../guarantees/world.ts";
import { put, transaction } from "../../state/keyspace/keys.ts";
import { aRequest } from "../../support/clusters/local-core.ts";
import { serve, type Reply, type Served } from "./harness.ts";
import { failureLimits } from "../../../src/serving/access/tokens.ts";

const dayMs = 86_400_000;

/** Each secret is the name of its token. */
function inFile(name: string, rights: readonly AccessRight[]): AccessToken {
  return { name, sha256: hash("sha256", name, "buffer"), rights, namespace: null, servicePrefix: null };
}

const tokens = [inFile("admin", accessRights), inFile("operator", ["read", "write", "operate", "check"])];
const shop = { name: "shop", grants: { read: ["services"], write: ["services:shop-"] } };

interface Secured extends Served {
  readonly as: (secret: string, method: string, path: string, body?: unknown) => Promise<Reply>;
  readonly works: (secret: string) => Promise<boolean>;
  readonly add: (more?: object) => Promise<string>;
  readonly logged: readonly LogFields[];
}

async function secured(): Promise<Secured> {
  const logged: LogFields[] = [];
  const log = (fields: LogFields, line: string): void => void logged.push({ line, ...fields });
  const logger = { ...silentLogger, info: log, warn: log };
  const served = await serve({ tokens, logger, gateways: storeEndpoints });
  // The member's wall clock is part of its envelopes.
  vi.useFakeTimers({ toFake: ["Date"], now: 1_760_000_001_000 });
  const as: Secured["as"] = (secret, method, path, body) =>
    served.ask(method, path, { body, headers: { authorization: `Bearer ${secret}` } });
  return {
    ...served,
    as,
    logged,
    works: async (secret) => (await as(secret, "GET", "/v1/whoami")).status === 200,
    add: async (more) => (await as("admin", "POST", "/v1/tokens", { ...shop, ...more })).json.token as string,
  };
}

afterEach(() => void vi.useRealTimers());

test("the clients of a token that expires are named, and after its rotation those with the previous secret", async () => {
  const { as, add, works } = await secured();
  const ending = async () => (await as("admin", "GET", "/v1/clients")).json.endingCredentials?.inUse;
  const secret = await add({ lifetimeMs: 8 * dayMs });
  await works(secret);
  expect(await ending()).toBeUndefined();
  vi.setSystemTime(Date.now() + 7 * dayMs);
  const named = { token: "shop", addresses: ["127.0.0.1"], endsAt: expect.any(String) };
  expect(await ending()).toEqual([{ ...named, reason: "token_expires" }]);
  const { token } = (await as("admin", "POST", "/v1/tokens/shop/rotate", { overlapMs: 8 * dayMs })).json;
  expect(await ending()).toEqual([{ ...named, reason: "previous_secret" }]);
  vi.setSystemTime(Date.now() - 7 * dayMs);
  await works(token);
  expect(await ending()).toEqual([]);
});

test("a stored token has its grants until it is removed, and only its hash is stored", async () => {
  const { as, add, works, member } = await secured();
  const secret = await add();
  const instance = { host: "10.0.0.1", port: 80 };
  expect((await as(secret, "PUT", "/v1/services/shop-web/instances/a", instance)).status).toBe(201);
  expect((await as(secret, "PUT", "/v1/services/pay/instances/a", instance)).status).toBe(403);
  const list = await as("admin", "GET", "/v1/tokens");
  expect(list.json.tokens).toMatchObject([
    { source: "file" },
    { source: "file" },
    { ...shop, source: "cluster" },
  ]);
  const records = member.registry
    .takeChanges()
    .puts.map(([, bytes]) => Buffer.from(bytes).toString("latin1"));
  expect(records.join() + list.text).not.toContain(secret);
  expect(records.join()).toContain(hash("sha256", secret));
  await as("admin", "DELETE", "/v1/tokens/shop");
  expect(await works(secret)).toBe(false);
});

test("a change with ifGrants does not undo another change, and may be sent twice", async () => {
  const { as, add } = await secured();
  await add();
  const change = (body: object) => as("admin", "PATCH", "/v1/tokens/shop", body);
  const narrow = { read: ["services:shop-", "keys"] };
  await change({ grants: narrow });
  const refused = await change({ grants: { ...shop.grants, check: ["services"] }, ifGrants: shop.grants });
  expect([refused.status, refused.json.detail]).toEqual([412, expect.stringContaining("grants of shop")]);
  const wanted = { grants: { read: ["keys"] }, ifGrants: { read: narrow.read.toReversed() } };
  for (const _ of ["first", "again"]) expect((await change(wanted)).json.grants).toEqual(wanted.grants);
});

test("the trail is searched by any words of a row, in any case", async () => {
  const { as, add } = await secured();
  const secret = await add({ grants: { write: ["keys"] } });
  await as(secret, "PUT", "/v1/keys/etcd/value?key=shop/flags", { value: "" });
  await as("admin", "DELETE", "/v1/keys/etcd/value?key=shop/flags");
  const actions = async (search: string): Promise<string[]> => {
    const { json } = await as("admin", "GET", `/v1/audit?search=${encodeURIComponent(search)}`);
    return (json as Json<"auditPage">).entries.map(({ action }) => action);
  };
  expect(await actions("Shop/Flags")).toEqual(["key.delete", "key.write"]);
  expect(await actions("key.delete")).toEqual(["key.delete"]);
  expect(await actions("by: SHO")).toEqual(["key.write"]);
  expect(await actions("flags by:adm")).toEqual(["key.delete"]);
  expect(await actions("key.delete 127.0.0.1 · native")).toEqual(["key.delete"]);
  expect(await actions("flags nothing")).toEqual([]);
});

test("an operator's token from before the upgrade cannot manage tokens, and a team cannot change its quota", async () => {
  const { as, add } = await secured();
  const secret = await add();
  const calls = [
    as("operator", "POST", "/v1/tokens", { ...shop, name: "mine" }),
    as("operator", "POST", "/v1/tokens/shop/rotate"),
    as("operator", "DELETE", "/v1/tokens/shop"),
    as(secret, "GET", "/v1/tokens"),
    as(secret, "DELETE", "/v1/quotas/token/shop"),
  ];
  for (const { status } of await Promise.all(calls)) expect(status).toBe(403);
});

test("a cluster without tokens stores none, and the names and secrets of the file are taken", async () => {
  expect((await (await serve()).ask("POST", "/v1/tokens", { body: shop })).status).toBe(409);
  const { as } = await secured();
  expect((await as("admin", "POST", "/v1/tokens", { ...shop, name: "admin" })).status).toBe(409);
  expect((await as("admin", "POST", "/v1/tokens", { ...shop, sha256: hash("sha256", "admin") })).status).toBe(
    409,
  );
  expect((await as("admin", "DELETE", "/v1/tokens/operator")).json.detail).toContain("token file");
  expect((await as("admin", "POST", "/v1/tokens", { name: "none", grants: {} })).status).toBe(400);
});

test("after a rotation both secrets work for the overlap, and a rotation without one ends all earlier secrets", async () => {
  const { as, add, works } = await secured();
  const rotate = (body: object): Promise<Reply> => as("admin", "POST", "/v1/tokens/shop/rotate", body);
  const first = await add();
  const second = (await rotate({ overlapMs: dayMs })).json.token as string;
  expect([await works(first), await works(second)]).toEqual([true, true]);
  expect((await rotate({})).status, "the first secret would end without warning").toBe(409);
  vi.setSystemTime(Date.now() + dayMs);
  expect([await works(first), await works(second)]).toEqual([false, true]);
  expect((await as(first, "GET", "/v1/whoami")).json.detail).toContain("has expired");
  const third = (await rotate({ overlapMs: 0 })).json.token as string;
  expect([await works(second), await works(third)]).toEqual([false, true]);
});

test.each([
  ["is removed", ({ as }: Secured) => as("admin", "DELETE", "/v1/tokens/shop")],
  [
    "loses a grant",
    ({ as }: Secured) => as("admin", "PATCH", "/v1/tokens/shop", { grants: { read: ["keys"] } }),
  ],
  ["expires", () => vi.setSystemTime(Date.now() + dayMs)],
])("the subscriptions of a stored token end when it %s, and not when it is rotated", async (_, end) => {
  const served = await secured();
  const subscribe = (secret: string) =>
    served.core.identify(aRequest(noOutput, secret), policies.readService).subscribe();
  const subscription = subscribe(await served.add({ lifetimeMs: dayMs }));
  const witness = subscribe(await served.add({ name: "witness" }));
  await served.as("admin", "POST", "/v1/tokens/shop/rotate");
  await served.as("admin", "DELETE", "/v1/tokens/witness");
  await expect.poll(() => witness.isRevoked).toBe(true);
  expect(subscription.isOver).toBe(false);
  await end(served);
  await expect.poll(() => subscription.isOver).toBe(true);
});

test("a member that has not caught up since its start does not call a token unknown, or count it as wrong", async () => {
  const { as, member } = await secured();
  member.stale = unknownStaleMs;
  for (let i = 0; i <= failureLimits.failuresMax; i += 1)
    expect((await as("stored-meanwhile", "GET", "/v1/services")).status).toBe(503);
  member.stale = 0;
  expect((await as("wrong", "GET", "/v1/services")).status, "none of them has counted").toBe(401);
});

test("a team sees its own quotas, and refusals are logged once for each client, without the secret", async () => {
  const { as, add, logged } = await secured();
  const secret = await add({ grants: { write: ["blue/services"] } });
  for (const whose of ["token/shop", "token/pay", "namespace/blue", "namespace/green"])
    await as("admin", "PUT", `/v1/quotas/${whose}`, { instances: 0 });
  expect((await as(secret, "GET", "/v1/quotas")).json.quotas).toMatchObject([
    { name: "blue" },
    { name: "shop" },
  ]);
  for (let i = 0; i < 2; i += 1) {
    expect((await as(secret, "PUT", "/v1/services/web/instances/a", { host: "h", port: 1 })).status).toBe(
      507,
    );
    await as("wrong-secret", "GET", "/v1/services");
  }
  expect(logged.filter(({ line }) => line === "audit: refused")).toMatchObject([
    { code: "storage_full", by: "shop", protocol: "native", address: "127.0.0.1" },
    { code: "unauthenticated", by: null },
  ]);
  expect(JSON.stringify(logged)).not.toContain("wrong-secret");
});

test("the next line about a refusal counts those that were left out", async () => {
  const { as, logged } = await secured();
  for (let i = 0; i < 3; i += 1) await as("wrong-secret", "GET", "/v1/services");
  await as("operator", "GET", "/v1/tokens");
  expect(logged.filter(({ line }) => line === "audit: refused").at(-1)).toMatchObject({
    by: "operator",
    omitted: 2,
  });
});

test("a backup, and a membership change whose entry cannot be written, are in the log", async () => {
  const { as, url, member, logged } = await secured();
  await (await fetch(`${url}/v1/cluster/backup`, { headers: { authorization: "Bearer operator" } })).bytes();
  vi.spyOn(member, "submit").mockRejectedValueOnce(new RollcallError("unavailable", "No leader."));
  await as("operator", "DELETE", "/v1/cluster/members/n4");
  expect(logged.filter(({ line }) => String(line).startsWith("audit"))).toMatchObject([
    { line: "audit", action: "backup", by: "operator" },
    { line: "audit: not stored", action: "member.remove", subject: "n4", reason: "No leader." },
  ]);
  expect(member.registry.administration.audit({ limit: 1 })).toEqual([]);
});

test("the trail has tokens, settings and membership, in pages", async () => {
  const { as, add } = await secured();
  await add();
  await as("operator", "PUT", "/v1/services/web/settings", { protectionMinInstances: 3 });
  await as("operator", "DELETE", "/v1/cluster/members/n4");
  const { entries, next } = (await as("operator", "GET", "/v1/audit?limit=2")).json;
  expect(entries).toMatchObject([
    { action: "member.remove", subject: "n4", by: "operator", protocol: "native", address: "127.0.0.1" },
    { action: "service.settings", subject: "default/web", detail: "protectionMinInstances" },
  ]);
  expect((await as("operator", "GET", `/v1/audit?cursor=${next}`)).json).toMatchObject({
    entries: [{ action: "token.add", subject: "shop", by: "admin" }],
  });
});

test("doctor and the metrics warn of a quota that fills up and of a token that expires", async () => {
  const { url } = await servedMember({ tokens });
  vi.useFakeTimers({ toFake: ["Date"], now: 1_760_000_001_000 });
  const run = (line: string, token = "admin"): Promise<Ended> =>
    rollcall(...line.split(" "), "-s", url, `--token=${token}`);
  const secret = (await run("tokens add shop --write services --expires 40d")).printed.trim();
  await run("quotas set token shop --instances 5");
  expect((await run("quotas set token shop --bytes 1MiB")).printed).toContain(
    "0 of 5 instances, and uses 0 B of 1 MiB",
  );
  for (const id of "abcd") await run(`register web ${id} --host h --port 1`, secret);
  expect((await run("doctor")).printed).toContain("The token shop uses 4 of the 5 instances of its quota.");
  expect((await run("doctor -o name")).printed).not.toContain("token_expires");
  vi.setSystemTime(Date.now() + 35 * dayMs);
  expect((await run("doctor")).printed).toContain("The token shop expires in 5d.");
  const metrics = await (
    await fetch(`${url}/metrics`, { headers: { authorization: "Bearer admin" } })
  ).text();
  expect(metrics).toMatch(/rollcall_quota_used_ratio\{scope="token",name="shop".*\} 0.8/);
  const [results] = JSON.parse((await run("usage -o json")).printed).pools.idempotencyResults;
  expect(results).toMatchObject({ name: "shop", count: 4 });
  expect(metrics).toContain(
    `rollcall_usage_bytes{scope="token",name="shop",member="n1"} ${4096 + results.bytes}\n`,
  );
  for (const code of ["quota_low", "token_expires"])
    expect(metrics).toMatch(new RegExp(`code="${code}".*\\} 1`));
});

test("a stored token named NAME-old shares neither leases nor a quota with the token NAME", async () => {
  const { as, add, core } = await secured();
  const grants = { write: ["services", "keys:pay/"] };
  const secrets = [await add({ name: "pay", grants }), await add({ name: "pay-old", grants })];
  const [pay, old] = secrets.map((secret) => core.identify(aRequest(noOutput, secret), policies.writeKeys));
  const lease = { kind: "grantLease", ttlMs: 60_000, atEnd: "delete", data: new Uint8Array() } as const;
  for (const [owner, other] of [
    [pay!, old!],
    [old!, pay!],
  ] as const) {
    const id = `etcd/${owner.name}`;
    await owner.write({ ...lease, id });
    await expect(other.write({ kind: "revokeLease", id })).rejects.toMatchObject({ code: "forbidden" });
  }
  await as("admin", "PUT", "/v1/quotas/token/pay-old", { instances: 0 });
  const register = async (secret: string): Promise<number> =>
    (await as(secret, "PUT", "/v1/services/web/instances/a", { host: "10.0.0.1", port: 80 })).status;
  expect([await register(secrets[1]!), await register(secrets[0]!)]).toEqual([507, 201]);
});

test("a member that is cut off accepts a removed token until it is back", async () => {
  const { leader, follower } = await aWorld([], [], { withoutLeaderMsMax: 600_000 });
  const { token } = (await (await leader.ask("POST", "/v1/tokens", shop)).json()) as {
    readonly token: string;
  };
  const status = async (): Promise<number> =>
    (
      await fetch(`${follower.at("native").url}/v1/services`, {
        headers: { authorization: `Bearer ${token}` },
      })
    ).status;
  follower.member.catchUp(leader.member);
  follower.member.cutOff();
  await leader.ask("DELETE", "/v1/tokens/shop");
  expect(await status()).toBe(200);
  follower.member.leaderId = leader.member.id;
  follower.member.catchUp(leader.member);
  expect(await status()).toBe(401);
});

test("the trail has overrides, removed services and changes of members, and no registration, drain or read", async () => {
  const { as } = await secured();
  const instance = "/v1/services/web/instances/a";
  const requests = [
    ["PUT", instance, { host: "h", port: 1 }],
    ["PUT", `${instance}/override`, { weight: 0, reason: "test" }],
    ["DELETE", `${instance}/override`],
    ["PATCH", instance, { status: "draining" }],
    ["GET", instance],
    ["DELETE", instance],
    ["DELETE", "/v1/services/web"],
    ["DELETE", "/v1/anonymous"],
    [
      "POST",
      "/v1/cluster/members",
      { id: "n4", peerUrl: "http://127.0.0.1:7504", clientUrl: "http://127.0.0.1:7404" },
    ],
    ["POST", "/v1/cluster/members/n4/promote"],
    ["POST", "/v1/cluster/leader", { to: "n2" }],
  ] as const;
  for (const [method, path, body] of requests)
    expect((await as("admin", method, path, body)).status, path).toBeLessThan(300);
  const { entries } = (await as("admin", "GET", "/v1/audit")).json as Json<"auditPage">;
  expect(entries.map(({ action, subject }) => `${action} ${subject}`).toReversed()).toEqual([
    "override.set default/web/a",
    "override.remove default/web/a",
    "service.remove default/web",
    "token.remove @anonymous",
    "member.add n4",
    "member.promote n4",
    "leader.transfer n2",
  ]);
});

test("a rotated token keeps its leases and its quota and gets a new lifetime, and a removed one leaves its data", async () => {
  const { as, add, works, core, member } = await secured();
  const first = await add({ lifetimeMs: 10 * dayMs, grants: { write: ["services", "keys"] } });
  const callerOf = (secret: string) => core.identify(aRequest(noOutput, secret), policies.writeKeys);
  const register = async (secret: string, id: string): Promise<number> =>
    (await as(secret, "PUT", `/v1/services/web/instances/${id}`, { host: "h", port: 1 })).status;
  const lease = { id: "etcd/1", ttlMs: 60_000, atEnd: "delete", data: new Uint8Array() } as const;
  await callerOf(first).write({ kind: "grantLease", ...lease });
  await as("admin", "PUT", "/v1/quotas/token/shop", { instances: 1 });
  await register(first, "a");

  vi.setSystemTime(Date.now() + 1_000);
  member.advance(1_000);
  const { token, expiresAt } = (await as("admin", "POST", "/v1/tokens/shop/rotate")).json;
  expect(Date.parse(expiresAt) - Date.now()).toBe(10 * dayMs);
  expect(await register(token, "b")).toBe(507);
  await callerOf(token).write({ kind: "revokeLease", id: lease.id });
  expect(await works(first)).toBe(true);
  await as("admin", "PATCH", "/v1/tokens/shop", { endPrevious: true });
  expect([await works(first), await works(token)]).toEqual([false, true]);

  await callerOf(token).write(transaction([put("etcd/kept", "1")]));
  await as("admin", "DELETE", "/v1/tokens/shop");
  expect([member.registry.instanceCount, member.registry.key("etcd/kept")?.name]).toEqual([1, "etcd/kept"]);
});

test("a member logs at most 100 refusals in 10 seconds", () => {
  vi.useFakeTimers({ toFake: ["performance"] });
  const info = vi.fn<Logger["info"]>();
  const log = new RefusalLog({ ...silentLogger, info });
  const refuse = (client: number) =>
    log.add({ protocol: "etcd", address: `10.0.0.${client}` }, null, "forbidden", "");
  for (let client = 0; client < 110; client += 1) refuse(client);
  vi.advanceTimersByTime(9_999);
  refuse(0);
  expect(info).toHaveBeenCalledTimes(100);
  vi.advanceTimersByTime(1);
  refuse(0);
  expect(info).toHaveBeenLastCalledWith(expect.objectContaining({ omitted: 11 }), "audit: refused");
});

test("a quota keeps the limit that a request does not name, and null removes it", async () => {
  const { as } = await secured();
  const set = async (body: object) => (await as("admin", "PUT", "/v1/quotas/token/shop", body)).json;
  await set({ instances: 5, bytes: 1_000 });
  expect(await set({ instances: 6 })).toMatchObject({ instances: 6, bytes: 1_000 });
  expect(await set({ instances: null })).toMatchObject({ instances: null, bytes: 1_000 });
  expect((await set({ bytes: null })).detail).toContain("DELETE removes a quota");
});
