import { afterEach, expect, test, vi } from "vitest";
import { removeExpiredLogins } from "../../../src/serving/logins/ending.ts";
import { policies } from "../../../src/serving/policy.ts";
import { noOutput } from "../../../src/serving/request.ts";
import { failureLimits } from "../../../src/serving/access/tokens.ts";
import { aRequest } from "../../support/clusters/local-core.ts";
import { withIssuer, type WithIssuer } from "./harness.ts";

afterEach(() => void vi.useRealTimers());

function pass(hours: number): void {
  vi.useFakeTimers({ toFake: ["Date"], now: Date.now() + hours * 3_600_000 });
}

test.each<[string, (world: WithIssuer, secret: string) => unknown]>([
  ["its holder logs out", ({ as }, secret) => as(secret, "POST", "/v1/logout")],
  ["an administrator ends it", ({ as }) => as("admin", "DELETE", "/v1/logins/corp:ada")],
  ["it expires", () => pass(5)],
])("a login and its subscriptions end when %s, and those of others stay", async (_, end) => {
  const world = await withIssuer();
  const subscribe = (secret: string) =>
    world.core.identify(aRequest(noOutput, secret), policies.readService).subscribe();
  const ada = await world.logIn();
  pass(4);
  const bob = await world.logIn({ sub: "bob" });
  const [own, other] = [subscribe(ada), subscribe(bob)];
  await end(world, ada);
  await expect.poll(() => own.isRevoked).toBe(true);
  expect([other.isOver, await world.works(ada), await world.works(bob)]).toEqual([false, false, true]);
});

test("an open watch of the HTTP API ends with its login", async () => {
  const { url, logIn, as } = await withIssuer();
  const headers = { authorization: `Bearer ${await logIn()}` };
  const watch = await fetch(`${url}/v1/watch?service=web`, { headers });
  expect(watch.status).toBe(200);
  await as("admin", "DELETE", "/v1/logins/corp:ada");
  expect(await watch.text()).toContain("snapshot");
});

test("a login follows the grants of its token, outlasts a rotation, and ends with the token", async () => {
  const { logIn, as, works } = await withIssuer();
  const secret = await logIn();
  expect((await as("admin", "POST", "/v1/tokens/shop/rotate", { overlapMs: 0 })).status).toBe(200);
  await as("admin", "PATCH", "/v1/tokens/shop", { grants: { read: ["services"] } });
  expect((await as(secret, "GET", "/v1/whoami")).json.grants).toEqual({ read: ["services"] });
  await as("admin", "DELETE", "/v1/tokens/shop");
  await as("admin", "POST", "/v1/tokens", { name: "shop", grants: { read: ["services"] } });
  expect(await works(secret)).toBe(false);
});

test("a login and its subscriptions end when its token expires", async () => {
  const { logIn, as, works, core } = await withIssuer();
  await as("admin", "DELETE", "/v1/tokens/shop");
  await as("admin", "POST", "/v1/tokens", {
    name: "shop",
    grants: { read: ["services"] },
    lifetimeMs: 2 * 3_600_000,
  });
  const secret = await logIn();
  const subscription = core.identify(aRequest(noOutput, secret), policies.readService).subscribe();
  pass(1);
  expect(await works(secret)).toBe(true);
  pass(2);
  expect((await as("admin", "GET", "/v1/logins")).json.logins, "its own time is not over").toHaveLength(1);
  expect(await works(secret)).toBe(false);
  await expect.poll(() => subscription.isRevoked).toBe(true);
});

test("logout ends one login of a person, and no token", async () => {
  const { logIn, as, works } = await withIssuer();
  const [laptop, phone] = [await logIn(), await logIn()];
  await as(laptop, "POST", "/v1/logout");
  expect([await works(laptop), await works(phone)]).toEqual([false, true]);
  expect((await as("admin", "POST", "/v1/logout")).status).toBe(409);
  expect((await as(phone, "DELETE", "/v1/logins/corp:ada")).status).toBe(403);
});

test("an expired login is not listed, and the leader removes it", async () => {
  const { logIn, as, core, member } = await withIssuer();
  await logIn();
  const written = member.submitted.length;
  await removeExpiredLogins(core.own);
  expect(member.submitted).toHaveLength(written);
  pass(9);
  expect((await as("admin", "GET", "/v1/logins")).json.logins).toEqual([]);
  await removeExpiredLogins(core.own);
  expect(member.registry.administration.logins.all()).toEqual([]);
});

test("a forgotten page with an ended login does not lock its address out", async () => {
  const { logIn, as, works } = await withIssuer();
  const secret = await logIn();
  await as(secret, "POST", "/v1/logout");
  for (let i = 0; i <= failureLimits.failuresMax; i += 1)
    expect((await as(secret, "GET", "/v1/services")).status).toBe(401);
  expect(await works(await logIn())).toBe(true);
});

test("the audit trail and the history name the person, and no log line has the secret", async () => {
  const { logIn, as, logged } = await withIssuer();
  const secret = await logIn();
  const path = "/v1/services/shop-web/instances/a";
  await as(secret, "PUT", path, { host: "10.0.0.1", port: 80 });
  await as(secret, "PATCH", path, { status: "draining" });
  await as(secret, "DELETE", path);
  await as(secret, "GET", "/v1/tokens");
  await as(secret, "POST", "/v1/logout");
  await as(secret, "GET", "/v1/services");
  const { entries } = (await as("admin", "GET", "/v1/audit?by=corp:ada")).json;
  const byAda = { by: "shop", person: { id: "corp:ada", name: "ada@example.com" } };
  const actions = ["login.end", "instance.deregister", "instance.drain", "login.begin"];
  expect(entries).toMatchObject(actions.map((action) => ({ action, ...byAda })));
  const { events } = (await as("admin", "GET", "/v1/services/shop-web/history")).json;
  expect(events).toMatchObject(Array(3).fill({ by: "ada@example.com (corp:ada) as shop" }));
  expect(JSON.stringify(logged)).toContain("ada@example.com");
  expect(JSON.stringify(logged)).not.toContain(secret);
});
