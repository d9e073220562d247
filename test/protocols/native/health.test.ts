import { expect, test } from "vitest";
import { errorCodes } from "../../../src/base/lib/errors.ts";
import { serve, serveNothing } from "./harness.ts";

test("until a member runs, the process is live but not ready, and /v1 is unavailable, with the reasons", async () => {
  const { get, core, ask } = await serveNothing();
  expect([(await get("/livez")).status, (await get("/readyz")).text]).toEqual([
    200,
    "[-]start the member is starting\n",
  ]);
  core.setWaiting(["n2 at http://10.0.0.2:7501 does not answer", "n3 is not empty"]);
  const ready = await get("/readyz");
  expect([ready.status, ready.text]).toEqual([
    503,
    "[-]start n2 at http://10.0.0.2:7501 does not answer\n[-]start n3 is not empty\n",
  ]);
  for (const [method, path] of [
    ["GET", "/v1/services"],
    ["PUT", "/v1/services/web/instances/a"],
    ["GET", "/v1/watch"],
    ["GET", "/v1/nothing"],
  ] as const) {
    const reply = await ask(method, path);
    expect([reply.status, reply.json.code, reply.headers["retry-after"]], path).toEqual([
      503,
      "unavailable",
      "1",
    ]);
    expect(reply.json.detail).toContain("n2 at http://10.0.0.2:7501 does not answer; n3 is not empty");
    expect([reply.headers["rollcall-member"], reply.headers["rollcall-stale-ms"]]).toEqual([
      "n1",
      "2147483647",
    ]);
  }
  expect((await get("/nothing")).status).toBe(404);
});

test("/readyz is 200 when every check is ok, else 503 with a line for each check", async () => {
  const { get, member, core } = await serve();
  expect([(await get("/readyz")).status, (await get("/readyz")).text]).toEqual([
    200,
    "[+]leader ok\n[+]server ok\n",
  ]);
  member.checks = [
    { name: "leader", ok: true, detail: "" },
    { name: "disk", ok: false, detail: "the disk is full; make room" },
  ];
  const unready = await get("/readyz");
  expect([unready.status, unready.text]).toEqual([
    503,
    "[+]leader ok\n[-]disk the disk is full; make room\n[+]server ok\n",
  ]);
  member.checks = [{ name: "disk", ok: true, detail: "there is little room" }];
  const warned = await get("/readyz");
  expect([warned.status, warned.text]).toEqual([200, "[+]disk ok, but there is little room\n[+]server ok\n"]);
  member.checks = [];
  core.setStopping();
  expect((await get("/readyz")).text).toBe("[-]server the server is stopping\n");
  expect((await get("/livez")).status).toBe(200);
});

test("metrics have the checks of /readyz", async () => {
  const { get, member } = await serve();
  member.checks = [
    { name: "leader", ok: true, detail: "" },
    { name: "disk", ok: false, detail: "the disk is full; make room" },
  ];
  const { text } = await get("/metrics");
  expect(text.match(/^rollcall_ready_check.*$/gm)).toEqual([
    'rollcall_ready_check{check="leader",member="n1"} 1',
    'rollcall_ready_check{check="disk",member="n1"} 0',
    'rollcall_ready_check{check="server",member="n1"} 1',
  ]);
});

test("HAProxy's default check, OPTIONS / over HTTP/1.0, gets the readiness of the member", async () => {
  const { raw, core } = await serve();
  const check = (): Promise<string> => raw("OPTIONS / HTTP/1.0\r\n\r\n");
  expect(await check()).toMatch(/^HTTP\/1\.1 200 [^]*\[\+\]server ok\n$/);
  core.setStopping();
  expect(await check()).toMatch(/^HTTP\/1\.1 503 [^]*\[-\]server /);
});

test("metrics count requests by route template, not by path", async () => {
  const { get, register } = await serve();
  await register("secret-name");
  await get("/v1/namespaces/n/services/s/instances/secret-name");
  await get("/nowhere/secret-name");
  const { text, headers } = await get("/metrics");
  expect(headers["content-type"]).toContain("text/plain");
  expect(text).toMatch(
    /rollcall_http_request_duration_seconds_count\{.*route="\/v1\/services\/\{service\}\/instances\/\{id\}".*\} 1/,
  );
  expect(text).toMatch(/route="other"/);
  expect(text).not.toContain("secret-name");
});

test("the type of an error is the path of a page about its code", async () => {
  const { get } = await serve();
  for (const code of errorCodes) {
    const { status, json } = await get(`/errors/${code}`);
    expect([status, json.code, json.meaning.length > 20]).toEqual([200, code, true]);
  }
  const missing = await get("/v1/services/web/instances/a");
  expect((await get(missing.json.type)).json.title).toBe(missing.json.title);
  expect((await get("/errors/nonsense")).status).toBe(400);
});

test("a certificate that expires soon is among the checks of /readyz and of the cluster", async () => {
  const check = { name: "certificate", ok: true, detail: "n1.crt expires on 2027-01-02" };
  const { get } = await serve({ processChecks: () => [check] });
  const ready = await get("/readyz");
  expect([ready.status, ready.text]).toEqual([
    200,
    "[+]leader ok\n[+]certificate ok, but n1.crt expires on 2027-01-02\n[+]server ok\n",
  ]);
  expect((await get("/v1/cluster")).json.checks).toContainEqual(check);
});

test("a probe for reads keeps a member without a leader ready, but not one that has never caught up", async () => {
  const { get, member } = await serve();
  const statuses = async (): Promise<number[]> => [
    (await get("/readyz")).status,
    (await get("/readyz", { "Rollcall-Ready-For": "reads" })).status,
  ];
  member.checks = [{ name: "leader", ok: false, detail: "no leader is known" }];
  expect(await statuses()).toEqual([503, 200]);
  member.checks = [...member.checks, { name: "caught-up", ok: false, detail: "applied 0 of 9 entries" }];
  expect(await statuses()).toEqual([503, 503]);
});
