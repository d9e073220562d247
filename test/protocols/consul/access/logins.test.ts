import { readFileSync } from "node:fs";
import { afterEach, expect, test, vi } from "vitest";
import { noteRegisteredLogins } from "../../../../src/protocols/consul/access/logins.ts";
import { consulRoutes } from "../../../../src/protocols/consul/routes.ts";
import { LoginRenewals } from "../../../../src/serving/access/login-renewals.ts";
import { policies } from "../../../../src/serving/policy.ts";
import { noOutput } from "../../../../src/serving/request.ts";
import { rollcall } from "../../../cli/commands.ts";
import { withIssuer } from "../../../serving/logins/harness.ts";
import { aRequest } from "../../../support/clusters/local-core.ts";
import { serveConsul } from "../serve-consul.ts";

afterEach(() => void vi.useRealTimers());

const ofNomad = { sub: "global:shop:web:web:web:consul_default", nomad_namespace: "shop" };

async function start() {
  const world = await withIssuer();
  const { core, issuer } = world;
  const port = await world.server.open({ host: "127.0.0.1", port: 0 }, consulRoutes("dc1"));
  const ask = async (token: string, method: string, path: string, body?: object) => {
    const init = { method, headers: { "x-consul-token": token }, body: JSON.stringify(body) };
    const response = await fetch(`http://127.0.0.1:${port}/v1/${path}`, init);
    return { status: response.status, text: await response.text() };
  };
  const tryLogin = async (claims: Record<string, unknown>, AuthMethod = "corp") =>
    ask("an-outdated-token", "POST", "acl/login", { AuthMethod, BearerToken: await issuer.jwt(claims) });
  return {
    ...world,
    ask,
    tryLogin,
    logIn: async (claims: Record<string, unknown> = ofNomad): Promise<string> =>
      JSON.parse((await tryLogin(claims)).text).SecretID,
    /** Runs the member's jobs before and after that time. */
    pass: async (hours: number): Promise<void> => {
      await core.shared(LoginRenewals).renew(core.own);
      vi.useFakeTimers({ toFake: ["Date"], now: Date.now() + hours * 3_600_000 });
      await noteRegisteredLogins(core.own);
      await core.shared(LoginRenewals).renew(core.own);
    },
  };
}

test("a workload logs in whatever token it sends, reads its token, and logs out once", async () => {
  const { ask, tryLogin } = await start();
  const token = JSON.parse((await tryLogin(ofNomad)).text);
  expect(token).toEqual({
    AccessorID: expect.stringMatching(/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/),
    SecretID: expect.any(String),
    Description: "shop",
    Local: true,
    AuthMethod: "corp",
    CreateTime: expect.any(String),
  });
  const { SecretID: secret } = token;
  expect(JSON.parse((await ask(secret, "GET", "acl/token/self?stale")).text)).toEqual(token);
  expect((await ask(secret, "PUT", "agent/service/register", { Name: "shop-web" })).status).toBe(200);
  expect((await ask(secret, "PUT", "agent/service/register", { Name: "bank" })).status).toBe(403);
  expect(await ask(secret, "POST", "acl/logout")).toMatchObject({
    status: 200,
    text: expect.stringMatching(/^true/),
  });
  const ended = { status: 403, text: expect.stringMatching(/^ACL not found/) };
  expect(await ask(secret, "POST", "acl/logout")).toEqual(ended);
  expect(await ask(secret, "GET", "acl/token/self")).toEqual(ended);
  expect(await ask("", "GET", "acl/token/self")).toEqual(ended);
});

test.each<[string, Record<string, unknown>, string, RegExp]>([
  ["an unknown auth method", {}, "other", /^ACL not found: .*auth method, "other"/],
  ["no matching rule", { groups: [] }, "corp", /^Permission denied: .*"groups" does not match/],
  ["a JWT of another issuer", { iss: "https://other.example" }, "corp", /"iss" is not "http/],
  ["a JWT without an expiry", { exp: undefined }, "corp", /"exp" is missing/],
])("a login with %s gets 403 and the reason", async (_what, claims, method, says) => {
  const { tryLogin } = await start();
  expect(await tryLogin(claims, method)).toEqual({ status: 403, text: expect.stringMatching(says) });
});

test("an ordinary token can read itself, and cannot log out", async () => {
  const { ask } = await start();
  expect(JSON.parse((await ask("admin", "GET", "acl/token/self")).text)).toMatchObject({ SecretID: "admin" });
  expect(await ask("admin", "POST", "acl/logout")).toEqual({
    status: 403,
    text: expect.stringMatching(/^Permission denied/),
  });
});

test("only a cluster without tokens says that ACLs are disabled", async () => {
  const { ask } = await start();
  expect(await ask("admin", "GET", "acl/tokens")).toEqual({
    status: 501,
    text: expect.stringContaining("rollcall tokens"),
  });
  const open = await serveConsul();
  expect(await open.ask("POST", "/acl/login", {})).toMatchObject({
    status: 401,
    text: "ACL support disabled",
  });
  expect((await open.ask("GET", "/acl/token/self")).status).toBe(401);
});

test("a task that uses its login keeps it and its open watches, and a forgotten login ends", async () => {
  const { logIn, works, pass, core } = await start();
  const [used, forgotten] = [await logIn(), await logIn()];
  const subscribe = (secret: string) =>
    core.identify(aRequest(noOutput, secret), policies.readService).subscribe();
  const [kept, ended] = [subscribe(used), subscribe(forgotten)];
  for (let i = 0; i < 20; i += 1) {
    await pass(6);
    expect(await works(used)).toBe(true);
  }
  await expect.poll(() => ended.isRevoked).toBe(true);
  expect([kept.isOver, await works(forgotten)]).toEqual([false, false]);
  await pass(9);
  expect(await works(used)).toBe(false);
});

test("the idle login of a service lasts as long as the service is registered", async () => {
  const { ask, logIn, works, pass } = await start();
  const secret = await logIn();
  await ask(secret, "PUT", "agent/service/register", { Name: "shop-web" });
  await pass(6);
  await ask("admin", "PUT", "agent/service/register", { Name: "shop-web", Tags: ["changed"] });
  for (let i = 0; i < 100; i += 1) await pass(6);
  expect((await ask(secret, "PUT", "agent/service/deregister/shop-web")).status).toBe(200);
  for (let i = 0; i < 2; i += 1) await pass(6);
  expect(await works(secret)).toBe(false);
});

test("a login is renewed at most eight times in its lifetime, however often it is used", async () => {
  const { logIn, works, pass, member } = await start();
  const secret = await logIn();
  const before = member.submitted.length;
  for (let i = 0; i < 32; i += 1) {
    await works(secret);
    await pass(0.25);
  }
  expect(member.submitted.length - before).toBeGreaterThan(4);
  expect(member.submitted.length - before).toBeLessThanOrEqual(8);
  expect(member.registry.administration.audit({ kind: "logins", limit: 9 })).toMatchObject([
    { action: "login.begin", detail: expect.stringContaining("renewed while in use") },
  ]);
});

test("the JWT of a person or a CI job buys no renewable login at Consul's port", async () => {
  const { ask, tryLogin, works, pass } = await start();
  const { SecretID: secret, ExpirationTime } = JSON.parse((await tryLogin({})).text);
  expect(Date.parse(ExpirationTime) - Date.now()).toBeCloseTo(8 * 3_600_000, -6);
  await ask(secret, "PUT", "agent/service/register", { Name: "shop-web" });
  await pass(6);
  expect(await works(secret)).toBe(true);
  await pass(3);
  expect(await works(secret)).toBe(false);
});

test("the commands and the issuer of the manual's page admit a job", async () => {
  const page = readFileSync(new URL("../../../../src/manual/nomad.md", import.meta.url), "utf8");
  const { as, url, configure, issuer, tryLogin } = await start();
  await as("admin", "DELETE", "/v1/tokens/shop");
  for (const command of page.match(/(?<=^ *rollcall )[^>\n]+/gm)!)
    expect((await rollcall("-s", url, "--token", "admin", ...command.trim().split(" "))).status).toBe(0);
  configure({ ...JSON.parse(/```json\n(.*?)```/s.exec(page)![1]!), issuer: issuer.url });
  expect((await tryLogin({ ...ofNomad, aud: ["consul.io"] }, "nomad-workloads")).status).toBe(200);
});
