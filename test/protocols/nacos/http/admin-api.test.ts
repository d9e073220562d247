import { expect, test } from "vitest";
import { adminAt, adminScripts } from "./admin-scripts.ts";
import { serveHttp, token } from "../serve-nacos.ts";

test.for(Object.entries(adminScripts))("%s", async ([, expectScript]) => {
  await expectScript(adminAt(`127.0.0.1:${(await serveHttp()).httpPort}`, "shop"));
});

test("a setup script finds the server ready, and cannot create an administrator", async () => {
  const { ask, httpPort } = await serveHttp({ tokens: [token("reader", ["read"])] });
  expect((await fetch(`http://127.0.0.1:${httpPort}/v3/console/health/readiness`)).status).toBe(200);
  const user = { username: "nacos", password: "mine" };
  expect(await ask("POST", "v3/auth/user/admin", user)).toMatchObject({ status: 200, json: { code: 409 } });
  expect((await ask("POST", "v3/auth/user/login", user)).status).toBe(403);
  const publication = { groupName: "G", dataId: "a", content: "1", accessToken: "reader" };
  expect(await ask("POST", "v3/admin/cs/config", publication)).toMatchObject({
    status: 403,
    json: { code: 10_001 },
  });
});
