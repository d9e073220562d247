// What a web page can do to a member through the browser of somebody who reaches it: nothing.

import { expect, test } from "vitest";
import type { AccessToken } from "../../../src/base/lib/access-token.ts";
import { serve } from "./harness.ts";

const drain = "/v1/services/web/instances/a1/drain";

test("a page of another site cannot drain an instance", async () => {
  const { ask, get, register } = await serve();
  await register("a1");
  const attempts: readonly Record<string, string>[] = [
    { "Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "no-cors", Origin: "https://attacker.example" },
    // Another port or subdomain of the same site is another program.
    { "Sec-Fetch-Site": "same-site", "Sec-Fetch-Mode": "cors", Origin: "http://127.0.0.1:9" },
    // A form that opens the answer as a page.
    { "Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "navigate", Origin: "https://attacker.example" },
    // An old browser, or an address that is not secure.
    { Origin: "https://attacker.example" },
    { Origin: "null" },
  ];
  for (const headers of attempts) {
    const { status, json } = await ask("POST", drain, { headers });
    expect([status, json.code], JSON.stringify(headers)).toEqual([403, "forbidden"]);
  }
  expect((await get("/v1/services/web/instances/a1")).json.instance.status).toBe("up");
});

test("a page of another site cannot read, but may link here", async () => {
  const { get } = await serve();
  const headers = { "Sec-Fetch-Site": "cross-site" };
  expect((await get("/v1/services", { ...headers, "Sec-Fetch-Mode": "no-cors" })).status).toBe(403);
  expect((await get("/docs", { ...headers, "Sec-Fetch-Mode": "navigate" })).status).toBe(200);
});

test("pages of this member, and programs without a browser, are served", async () => {
  const { ask, port, register } = await serve();
  await register("a1");
  const own = `http://127.0.0.1:${port}`;
  for (const headers of [{ "Sec-Fetch-Site": "same-origin", Origin: own }, { Origin: own }, {}])
    expect((await ask("POST", drain, { headers })).status, JSON.stringify(headers)).toBe(200);
});

const fromPage = { "Accept-Language": "de" };

test("a browser at a foreign host name that leads here (DNS rebinding) is refused, and learns the option", async () => {
  const { ask, get } = await serve({ hostNames: ["Registry.example.com"] });
  const refused = await get("/v1/services", { ...fromPage, Host: "attacker.example:7401" });
  expect([refused.status, refused.json.code]).toEqual([403, "forbidden"]);
  expect(refused.json.detail).toContain("--allowed-hosts attacker.example");
  // What a page can do about the headers: an empty language, and no referrer.
  const hidden = { "Accept-Language": "", "User-Agent": "curl/8.0", Host: "attacker.example" };
  expect((await get("/v1/services", hidden)).status).toBe(403);
  const write = { Origin: "http://attacker.example", Host: "attacker.example" };
  expect((await ask("POST", drain, { headers: write })).status).toBe(403);
  for (const host of [
    "127.0.0.1:7401",
    "[::1]:7401",
    "localhost",
    "n1:7401",
    "x.localhost",
    "registry.EXAMPLE.com:1",
    "registry.example.com.",
  ])
    expect((await get("/v1/services", { ...fromPage, Host: host })).status, host).toBe(200);
});

test("programs may use any host name, also with fetch in Node", async () => {
  const { ask, get, register } = await serve();
  await register("a1");
  const Host = "rollcall.default.svc:7401";
  expect((await get("/v1/services", { Host })).status).toBe(200);
  expect((await ask("POST", drain, { headers: { Host } })).status).toBe(200);
  const fetched = { "Accept-Language": "*", "Sec-Fetch-Mode": "cors" };
  expect((await get("/v1/services", { ...fetched, Host })).status).toBe(200);
});

test("with tokens any host name will do, because a page has no token", async () => {
  const tokens: AccessToken[] = [];
  const { get } = await serve({ tokens });
  expect((await get("/v1/services", { ...fromPage, Host: "attacker.example" })).status).toBe(401);
  expect((await get("/livez", { Host: "probe.example" })).status).toBe(200);
});

test("behind a proxy, --allowed-hosts lets the page of the console change something, and the refusal says so", async () => {
  // The proxy has replaced Host, and the browser sends no Sec-Fetch-Site to http://registry.lan.
  const headers = { Origin: "http://registry.lan:8080" };
  const unknown = await serve();
  await unknown.register("a1");
  const refused = await unknown.ask("POST", drain, { headers });
  expect([refused.status, refused.json.code]).toEqual([403, "forbidden"]);
  expect(refused.json.detail).toContain("--allowed-hosts registry.lan.");
  const { ask, register } = await serve({ allowedHosts: ["registry.lan"] });
  await register("a1");
  expect((await ask("POST", drain, { headers })).status).toBe(200);
  for (const foreign of ["http://attacker.example", "http://registry.lan.attacker.example", "null"])
    expect((await ask("POST", drain, { headers: { Origin: foreign } })).status, foreign).toBe(403);
  const fromOtherSite = { ...headers, "Sec-Fetch-Site": "cross-site" };
  expect((await ask("POST", drain, { headers: fromOtherSite })).status).toBe(403);
});

test("pages and their files are for everybody, because browsers send Origin for scripts", async () => {
  const { get } = await serve();
  const headers = { Origin: "http://registry.lan:8080", Host: "registry.example.com", Accept: "text/html" };
  for (const path of ["/", "/docs", "/docs/style.css", "/openapi.json"])
    expect((await get(path, headers)).status, path).toBe(200);
  expect((await get("/console/missing.js", headers)).json.code).toBe("not_found");
});

test("links in pages work below a path, and with a slash too many or too few", async () => {
  const { get } = await serve();
  const style = async (path: string, headers = {}): Promise<string | undefined> =>
    /rel="stylesheet" href="([^"]*)"/.exec((await get(path, headers)).text)?.[1];
  expect(await style("/docs")).toBe("./docs/style.css");
  expect(await style("/docs/")).toBe("../docs/style.css");
  expect(await style("/docs", { "X-Forwarded-Prefix": "/tools/registry" })).toBe(
    "/tools/registry/docs/style.css",
  );
  for (const odd of ['/"><script>', "//attacker.example", "https://attacker.example", "/a/"])
    expect(await style("/docs", { "X-Forwarded-Prefix": odd }), odd).toBe("./docs/style.css");
});
