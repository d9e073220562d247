/** How Consul's check definitions become checks of the registry. `test/member/probes/` runs the probes. */

import { expect, test } from "vitest";
import { aKey } from "../../../support/values/commands.ts";
import { serveConsul } from "../serve-consul.ts";

async function definitionOf(Check: object): Promise<unknown> {
  const { member, ask, moveTo } = await serveConsul();
  moveTo("10.0.0.9");
  const { status, text } = await ask("PUT", "/agent/service/register", { ID: "a", Name: "web", Check });
  return status === 200 ? member.registry.instance(aKey("a"))?.checks[0]?.definition : text;
}

test("an HTTP check keeps every setting", async () => {
  const Check = {
    HTTP: "https://user:p%40ss@localhost/health?full",
    Method: "POST",
    Header: { Host: ["shop.example"], "X-Two": ["1", "2"] },
    Body: "{}",
    DisableRedirects: true,
    TLSServerName: "shop.example",
    TLSSkipVerify: true,
    Interval: "1s",
    Timeout: "5s",
    SuccessBeforePassing: 2,
    FailuresBeforeCritical: 3,
    DeregisterCriticalServiceAfter: "90m",
  };
  expect(await definitionOf(Check)).toEqual({
    kind: "http",
    id: "service:a",
    name: "Service 'web' check",
    notes: "",
    host: "10.0.0.9",
    port: 443,
    path: "/health?full",
    method: "POST",
    headers: [
      ["Host", "shop.example"],
      ["X-Two", "1"],
      ["X-Two", "2"],
      ["Authorization", `Basic ${btoa("user:p@ss")}`],
    ],
    body: "{}",
    followsRedirects: false,
    tls: { verify: false, serverName: "shop.example" },
    intervalMs: 1_000,
    timeoutMs: 5_000,
    successesBeforePassing: 2,
    failuresBeforeWarning: 3,
    failuresBeforeCritical: 3,
    deregisterAfterMs: 5_400_000,
  });
});

test.each([
  [{ tcp: ":80" }, { kind: "tcp", host: "10.0.0.9", port: 80, tls: null, timeoutMs: 10_000 }],
  [
    { tcp: "[fd00::1]:80", tcp_use_tls: true },
    { host: "fd00::1", tls: { verify: true, serverName: null } },
  ],
  [
    { GRPC: "127.0.0.1:90/shop.Cart", GRPCUseTLS: true },
    { kind: "grpc", host: "10.0.0.9", service: "shop.Cart" },
  ],
  [{ HTTP: "http://:8080/up" }, { host: "10.0.0.9", port: 8080, path: "/up", followsRedirects: true }],
  [{ HTTP: "http://[10.0.0.5]:9998/health" }, { host: "10.0.0.5", port: 9998 }],
  [{ TTL: "8760h" }, { kind: "ttl", ttlMs: 8_760 * 3_600_000, deregisterAfterMs: null }],
])("%j is understood", async (Check, expected) => {
  expect(await definitionOf(Check)).toMatchObject(expected);
});

test("a kind of check that members cannot run is refused by its name", async () => {
  expect(await definitionOf({ H2PING: "web:443", Interval: "1s" })).toContain("H2PING is not supported");
  expect(await definitionOf({ script_args: ["/bin/true"], TTL: "1s" })).toContain(
    "ScriptArgs is not supported",
  );
});

test("each TTL check has its own time and its own result", async () => {
  const { member, read, put } = await serveConsul();
  const Checks = ["process", "queue"].map((CheckID) => ({ CheckID, TTL: "3s", Status: "passing" }));
  await put("/agent/service/register", { Name: "mailer", Checks });
  member.advance(2_000);
  await put("/agent/check/pass/process");
  member.advance(2_000);
  expect((await read("/health/checks/mailer")).body).toMatchObject([
    { CheckID: "process", Status: "passing" },
    { CheckID: "queue", Status: "critical", Output: "TTL expired" },
  ]);
});

test("a heartbeat cannot make a probe pass", async () => {
  const { ask, put } = await serveConsul();
  await put("/agent/service/register", { Name: "web", Check: { TCP: "10.0.0.5:80", Interval: "5s" } });
  expect((await ask("PUT", "/agent/check/pass/service:web")).text).toContain("does not have associated TTL");
});

test("maintenance mode and the checks of a machine reach every protocol", async () => {
  const { put, get } = await serveConsul();
  const status = async (): Promise<string> =>
    (await get("/v1/services/web/instances/a")).json.instance.status;
  await put("/agent/service/register", { ID: "a", Name: "web", Address: "10.0.0.5" });
  await put("/agent/maintenance?enable=true");
  expect(await status()).toBe("draining");
  await put("/agent/maintenance?enable=false");
  await put("/agent/check/register", { Name: "disk", TTL: "10s" });
  expect(await status()).toBe("down");
  await put("/agent/check/warn/disk");
  expect(await status()).toBe("up");
});

test("maintenance mode of a service ends when the service deregisters", async () => {
  const { ask, put } = await serveConsul();
  const health = async (): Promise<string> =>
    (await ask("GET", "/agent/health/service/id/web?format=text")).text;
  await put("/agent/service/register", { Name: "web" });
  await put("/agent/service/maintenance/web?enable=true");
  expect(await health()).toBe("maintenance");
  await put("/agent/service/deregister/web");
  await put("/agent/service/register", { Name: "web" });
  expect(await health()).toBe("passing");
});

test("half a character in the output of a check is stored as U+FFFD, as in Consul", async () => {
  const { member, ask } = await serveConsul();
  await ask("PUT", "/agent/service/register", {
    ID: "a",
    Name: "web",
    Check: { CheckID: "beat", TTL: "1m" },
  });
  const { status } = await ask("PUT", "/agent/check/update/beat", {
    Status: "warning",
    Output: "disk \ud83d",
  });
  expect(status).toBe(200);
  expect(member.registry.instance(aKey("a"))?.checks[0]?.result.output).toBe("disk \ufffd");
});

test.each(["TCP", "GRPC"])("a %s check with a port of 20 digits is refused, and says why", async (kind) => {
  expect(await definitionOf({ [kind]: "127.0.0.1:80808080808080808080" })).toContain("a port up to 65535");
});
