/** Health checks and drains in the HTTP API. */

import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import type { AccessRight, AccessToken } from "../../../src/base/lib/access-token.ts";
import { report } from "../../support/values/checks.ts";
import { serve } from "./harness.ts";

const path = "/v1/services/web/instances/a1";
const settings = "/v1/services/web/settings";
const address = { host: "10.0.0.7", port: 80 };
const withSecrets = { kind: "http", path: "/health?key=secret", headers: { Authorization: "secret" } };

test("an instance shows each check with its result, and why it is not up, but no secrets", async () => {
  const { ask, get, member } = await serve();
  const checks = [withSecrets, { kind: "tcp", port: 5432, tls: true }, { kind: "tcp" }];
  const registered = await ask("PUT", path, { body: { ...address, heartbeats: false, checks } });
  expect(registered.json.instance).toMatchObject({ status: "starting", heartbeats: false });
  member.commit(report("a1", "http", "critical", "HTTP 503 Service Unavailable"));
  const { instance } = (await get(path)).json;
  expect(instance).toMatchObject({
    status: "down",
    statusReason: 'HTTP check "http" failed at n1: HTTP 503 Service Unavailable',
    checks: [
      { id: "http", target: "http://10.0.0.7:80/health", status: "critical", member: "n1" },
      { id: "tcp", target: "tls://10.0.0.7:5432" },
      { id: "tcp-2" },
    ],
  });
  expect(instance.expiresInMs).toBeUndefined();
  expect(JSON.stringify(instance)).not.toContain("secret");
});

test("the check of a service is shown without its secrets, and null removes it", async () => {
  const { ask, get, register } = await serve();
  await register("a1");
  await ask("PUT", settings, { body: { check: withSecrets } });
  const shown = (await get(settings)).json.settings.check;
  expect(shown).toMatchObject({ kind: "http", path: "/health", headerNames: ["Authorization"] });
  expect(JSON.stringify([shown, (await get("/v1/services/web/history")).json])).not.toContain("secret");
  expect((await get(path)).json.instance).toMatchObject({ status: "up", checks: [{ id: "_service" }] });
  await ask("PUT", settings, { body: { check: null } });
  expect((await get(path)).json.instance.checks).toBeUndefined();
});

test.for([
  [{ kind: "tcp", path: "/" }, "kind is http"],
  [{ kind: "tcp", headers: { A: "b" } }, "kind is http"],
  [{ kind: "http", skipVerify: true }, "tls is true"],
  [{ kind: "http", host: "elsewhere" }, "host"],
  [{ kind: "http", path: "/a b" }, "percent-encoded"],
  [{ kind: "http", headers: { A: "b\r\nC: d" } }, "control character"],
  [{ kind: "tcp", failuresBeforeWarning: 2 }, "failuresBeforeWarning"],
] as const)("the check %j is refused", async ([check, says]) => {
  const { ask } = await serve();
  const { status, json } = await ask("PUT", path, { body: { ...address, checks: [check] } });
  expect([status, json.detail]).toEqual([400, expect.stringContaining(says)]);
});

test("a check of any kind may have empty headers, which a generated Java client always sends", async () => {
  const { ask } = await serve();
  const { status } = await ask("PUT", path, { body: { ...address, checks: [{ kind: "tcp", headers: {} }] } });
  expect(status).toBe(201);
});

function tokenWith(name: string, rights: AccessRight[]): AccessToken {
  return {
    name,
    sha256: createHash("sha256").update(name).digest(),
    rights,
    namespace: null,
    servicePrefix: null,
  };
}

test("every way to aim a probe needs the right check", async () => {
  const rights: AccessRight[] = ["read", "write", "operate"];
  const { ask } = await serve({
    tokens: [tokenWith("plain", rights), tokenWith("checker", [...rights, "check"])],
  });
  const checks = [{ kind: "tcp" }];
  const key = { service: "web", id: "a1" };
  const requests = [
    ["PUT", path, { ...address, checks }],
    ["PATCH", path, { host: "10.0.0.8" }],
    ["POST", "/v1/batch", { operations: [{ op: "register", ...key, ...address, checks }] }],
    ["POST", "/v1/batch", { operations: [{ op: "patch", ...key, port: 81 }] }],
    ["PUT", settings, { check: checks[0] }],
  ] as const;
  for (const [method, at, body] of requests) {
    const statusAs = async (token: string): Promise<number> =>
      (await ask(method, at, { body, headers: { Authorization: `Bearer ${token}` } })).status;
    expect(await statusAs("plain"), JSON.stringify(body)).toBe(403);
    expect(await statusAs("checker"), JSON.stringify(body)).toBeLessThan(300);
  }
});

test("an operator's drain outlasts what the process says, and ends with an undrain", async () => {
  const { ask, get, register } = await serve();
  await register("a1");
  await ask("POST", `${path}/drain`, { body: { reason: "repair" } });
  await register("a1");
  await ask("PATCH", `${path}?incarnation=1`, { body: { status: "up" } });
  expect((await get(path)).json.instance).toMatchObject({
    status: "draining",
    statusReason: "drained: repair",
  });
  expect((await ask("DELETE", `${path}/drain`)).json.instance.status).toBe("up");
});

test("a process that drains itself is up when it registers again", async () => {
  const { ask, get, register } = await serve();
  await register("a1");
  await ask("POST", `${path}/drain?incarnation=1`);
  expect((await get(path)).json.instance.status).toBe("draining");
  await register("a1");
  expect((await get(path)).json.instance.status).toBe("up");
});
