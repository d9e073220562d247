/** The access token of Nacos' login, which stands for a token for five hours. */

import { hash } from "node:crypto";
import { expect, onTestFinished, test, vi } from "vitest";
import { seal } from "../../../../src/serving/access/temporary-secrets.ts";
import { failureLimits } from "../../../../src/serving/access/tokens.ts";
import { register } from "../../../support/values/commands.ts";
import { serveHttp, token } from "../serve-nacos.ts";

const password = "größe +&#?";
const shop = { ...token(password, ["read", "write"]), name: "shop" };
const admin = token("admin", ["read", "admin"]);

async function serveLogins(tokens: (typeof shop)[] | null = [shop, admin]) {
  // The time that the test's member stamps on its entries.
  vi.useFakeTimers({ toFake: ["Date"], now: 1_760_000_001_000 });
  onTestFinished(() => void vi.useRealTimers());
  const served = await serveHttp({ tokens });
  // The first entry brings the newest command version into force.
  served.member.commit(register("a", {}, "other"));
  const attempt = (secret: string) => served.ask("POST", "auth/login", { username: "any", password: secret });
  return {
    ...served,
    attempt,
    logIn: async (secret = password) => (await attempt(secret)).json.accessToken as string,
    use: async (accessToken: string) =>
      (await served.ask("GET", `ns/service/list?accessToken=${accessToken}`)).status,
  };
}

test("a login writes nothing, and its access token works in a URL at another member", async () => {
  const [first, second] = [await serveLogins(), await serveLogins()];
  const accessToken = await first.logIn();
  expect(accessToken).toMatch(/^[\w.-]+$/);
  expect(await second.use(accessToken)).toBe(200);
  expect(await second.use(encodeURIComponent(password))).toBe(200);
  expect(first.member.submitted).toEqual([]);
});

test("an access token ends at the announced time, and the instances of its connection stay", async () => {
  const { attempt, use, logIn, connect, core } = await serveLogins();
  const { accessToken, tokenTtl } = (await attempt(password)).json as {
    accessToken: string;
    tokenTtl: number;
  };
  const client = Object.assign(connect(), { accessToken });
  const instance = { ip: "10.0.0.1", port: 1 };
  await client.ask("InstanceRequest", { type: "registerInstance", serviceName: "web", instance });
  vi.advanceTimersByTime(tokenTtl * 1_000 - 1);
  expect(await use(accessToken)).toBe(200);
  vi.advanceTimersByTime(1);
  for (let i = 0; i <= failureLimits.failuresMax; i += 1) expect(await use(accessToken)).toBe(403);
  core.setTokens([shop]);
  client.accessToken = await logIn();
  expect((await client.ask("ServiceQueryRequest", { serviceName: "web" }))[1].serviceInfo.hosts).toHaveLength(
    1,
  );
});

test("an access token lasts through a rotation's overlap, and ends with its token", async () => {
  const { logIn, use, core, url } = await serveLogins();
  const manage = (method: string, path: string, body?: object): Promise<Response> =>
    fetch(`${url}/v1/tokens${path}`, {
      method,
      headers: { authorization: "Bearer admin", "content-type": "application/json" },
      body: body === undefined ? null : JSON.stringify(body),
    });
  const ofFile = await logIn();
  expect(await use(ofFile)).toBe(200);
  await manage("POST", "", { name: "job", sha256: hash("sha256", "job"), grants: { read: ["services"] } });
  const stored = await logIn("job");
  expect((await manage("POST", "/job/rotate", {})).status).toBe(200);
  expect(await use(stored)).toBe(200);
  await manage("DELETE", "/job");
  core.setTokens([admin]);
  expect([await use(stored), await use(ofFile)]).toEqual([403, 403]);
});

test("an access token gives neither a new login nor our own API", async () => {
  const { logIn, attempt, get } = await serveLogins();
  const accessToken = await logIn("admin");
  expect((await attempt(accessToken)).status).toBe(403);
  expect((await get("/v1/tokens", { authorization: `Bearer ${accessToken}` })).status).toBe(401);
});

test("a changed access token is refused, and so is one that was made from the digest alone", async () => {
  const { logIn, use } = await serveLogins();
  const accessToken = await logIn();
  const digest = hash("sha256", password);
  const changed = `${accessToken.slice(0, 50)}${accessToken[50] === "A" ? "B" : "A"}${accessToken.slice(51)}`;
  for (const wrong of [
    changed,
    accessToken.slice(0, 33),
    seal({ secret: digest, endsAt: Infinity }, [digest]),
  ])
    expect(await use(wrong)).toBe(403);
});

test("a login from before tokens were switched on works afterwards", async () => {
  const accessToken = await (await serveLogins(null)).logIn();
  for (const ending of ["", "\n", "\r\n"])
    expect(await (await serveLogins([token(password + ending, ["read"])])).use(accessToken)).toBe(200);
});

test("a new cluster does not return the token before its first entry", async () => {
  const { logIn, member } = await serveLogins();
  vi.spyOn(member.registry, "commandVersion", "get").mockReturnValue(1);
  expect(await logIn()).toMatch(/^rollcall-login/);
});
