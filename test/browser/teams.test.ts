// The console of a cluster with tokens: as its administrator, and as a team.

import { hash } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { expect, onTestFinished, test, type TestContext } from "vitest";
import { accessRights } from "../../src/base/lib/access-token.ts";
import { TestCluster } from "../support/clusters/cluster.ts";
import { waitFor } from "../support/time/wait-for.ts";
import { expectAccessible, expectShown, openPage, useBrowser } from "./browser.ts";
import { layoutFaults } from "./layout.ts";

useBrowser();

/** Each name is also the secret. */
const tokens = [
  { name: "admin", rights: accessRights },
  { name: "team", grants: { write: ["services:w", "keys:team/"] } },
  { name: "reads-all", grants: { read: ["services"], write: ["services:w"] } },
  { name: "two-places", grants: { read: ["services:w", "prod/services:shop"] } },
  { name: "no-default", grants: { read: ["prod/services", "staging/services"] } },
  { name: "only-keys", grants: { read: ["keys"] } },
].map((token) => ({ ...token, sha256: hash("sha256", token.name) }));

async function setUp(context: TestContext) {
  const page = await openPage(context, { mayFail: true });
  const folder = mkdtempSync(join(tmpdir(), "rollcall-tokens-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "tokens.json");
  writeFileSync(file, JSON.stringify({ tokens }));
  const cluster = await TestCluster.prepare({ size: 1, flags: { "auth-tokens-file": file } });
  const member = cluster.member("n1");
  member.start();
  await waitFor(async () => (await cluster.request(member, "GET", "/readyz")).status === 200, {
    what: "the member is ready",
  });
  const url = member.clientUrl;
  const statusOf = async (secret: string, method: string, path: string, body?: object): Promise<number> => {
    const headers = { authorization: `Bearer ${secret}`, "content-type": "application/json" };
    return (
      await fetch(url + path, { method, headers, body: body === undefined ? null : JSON.stringify(body) })
    ).status;
  };
  return { page, url, statusOf };
}

async function logIn(page: Page, name: string): Promise<void> {
  await page.getByLabel("Token", { exact: true }).fill(name);
  await page.getByRole("button", { name: "Log in" }).click();
  await expectShown(page.getByRole("button", { name: `Log out ${name}` }));
}

test("an administrator creates, changes, rotates and revokes a token, and the audit trail shows it all", async (context) => {
  const { page, url, statusOf } = await setUp(context);
  const click = (name: string): Promise<void> => page.getByRole("button", { name, exact: true }).click();
  const shownSecret = async (): Promise<string> =>
    (await page.getByRole("dialog").locator("pre").textContent()) ?? "";
  const writeKey = (secret: string, key: string): Promise<number> =>
    statusOf(secret, "PUT", `/v1/keys/etcd/value?key=${key}`, { value: "" });
  await page.goto(url);
  await logIn(page, "admin");
  await page.getByRole("link", { name: "Tokens" }).click();
  await click("New token");
  await page.getByLabel("Name").fill("shop");
  await page.getByRole("textbox", { name: "write" }).fill("key:shop/");
  await click("Create");
  await expectShown(page.getByRole("status").getByText(/must be services, keys/));
  await page.getByRole("textbox", { name: "write" }).fill("services:shop-, keys:shop/");
  await expectAccessible(page);
  await click("Create");
  const first = await shownSecret();
  expect([await writeKey(first, "shop/a"), await writeKey(first, "pay/a")]).toEqual([200, 403]);
  await click("Close");

  await page.getByRole("link", { name: "shop" }).click();
  await page.getByRole("textbox", { name: "write" }).fill("keys:pay/");
  await click("Save");
  await expectShown(page.getByText(/^Saved/));
  await page.getByLabel("After a rotation").selectOption("no longer (after a leak)");
  page.once("dialog", (question) => void question.accept());
  await click("Rotate");
  const second = await shownSecret();
  expect([await writeKey(first, "pay/a"), await writeKey(second, "pay/a")]).toEqual([401, 200]);
  await click("Close");
  await expectAccessible(page);
  await page.getByRole("link", { name: "shop" }).click();
  page.once("dialog", (question) => void question.accept());
  await click("Revoke");
  await page.getByRole("link", { name: "shop" }).waitFor({ state: "detached" });
  expect(await writeKey(second, "pay/a")).toBe(401);

  await page.getByRole("link", { name: "Audit" }).click();
  const column = (number: number): Promise<string[]> =>
    page.locator(`tbody td:nth-child(${number})`).allTextContents();
  await page.getByLabel("Kind").selectOption("tokens");
  await expect.poll(() => column(2)).toEqual(["token.remove", "token.rotate", "token.change", "token.add"]);
  await expectAccessible(page);
  await page.getByLabel("Kind").selectOption("all kinds");
  await page.getByLabel("Search the audit trail").fill("by:shop pay/");
  await expect.poll(() => column(3)).toEqual(["etcd:pay/a"]);

  await Promise.all(Array.from({ length: 101 }, (_, i) => writeKey("admin", `many/${i}`)));
  await page.getByLabel("Search the audit trail").fill("many/");
  await click("Older");
  await expect.poll(() => column(2)).toHaveLength(1);
  await click("Newer");
  await expect.poll(() => column(2)).toHaveLength(100);
});

test("a team sees its own part, is told what it may not see, and needs no token for the manual", async (context) => {
  const { page, url, statusOf } = await setUp(context);
  await statusOf("admin", "PUT", "/v1/services/pay/instances/a1", {
    host: "127.0.0.1",
    port: 80,
    ttlMs: 600_000,
  });
  for (const key of ["team/a", "pay/a"])
    await statusOf("admin", "PUT", `/v1/keys/etcd/value?key=${key}`, { value: "" });
  await page.goto(`${url}/#/manual/concepts`);
  await expectShown(page.getByRole("heading", { name: "Leases" }));
  await page.getByRole("link", { name: "Services", exact: true }).click();
  await logIn(page, "team");
  const tabs = page.getByRole("navigation", { name: "Pages" }).getByRole("link");
  expect(await tabs.allTextContents()).toEqual([
    "Services",
    "Machines",
    "History",
    "Keys",
    "Cluster",
    "Audit",
    "Manual",
  ]);
  await expectShown(page.getByText('-H "Authorization: Bearer $ROLLCALL_TOKEN"'));
  await page.goto(`${url}/#/services/default/pay`);
  await expectShown(page.getByText('The token "team" may not read the service "default/pay".'));
  await page.getByRole("link", { name: "Keys" }).click();
  await expect.poll(() => page.getByRole("listitem").getByRole("link").allTextContents()).toEqual(["team/"]);

  await page.getByRole("button", { name: "Log out team" }).click();
  await logIn(page, "only-keys");
  await page.getByRole("link", { name: "pay/" }).click();
  await page.getByRole("link", { name: "a", exact: true }).click();
  await page.getByLabel("Value").press("x");
  expect(await page.getByLabel("Value").textContent()).toBe("");
  expect(await page.getByLabel("Value").getAttribute("aria-readonly")).toBe("true");
});

test("a team that drains a shared machine is told its grants once, in a text that fits a phone", async (context) => {
  const { page, url, statusOf } = await setUp(context);
  const instance = { host: "10.0.0.1", port: 80, ttlMs: 600_000 };
  for (const service of ["web", ..."abcdef".split("").map((letter) => letter.repeat(60))])
    await statusOf("admin", "PUT", `/v1/services/${service}/instances/a1`, instance);
  await page.setViewportSize({ width: 390, height: 600 });
  await page.goto(`${url}/#/machines/default/10.0.0.1`);
  await logIn(page, "reads-all");
  await page.getByRole("button", { name: "Drain the machine" }).click();
  await page.getByRole("button", { name: "Drain", exact: true }).click();
  const result = page.getByText("6 of 7 requests failed.");
  expect((await result.textContent())?.match(/It may read/g)).toHaveLength(1);
  expect(await layoutFaults(page)).toEqual([]);
});

test("a team's search finds its services in another namespace, and no others", async (context) => {
  const { page, url, statusOf } = await setUp(context);
  const instance = { host: "10.0.0.1", port: 80, ttlMs: 600_000 };
  for (const place of [
    "default/services/web",
    "prod/services/shop",
    "prod/services/pay",
    "secret/services/shop",
  ])
    await statusOf("admin", "PUT", `/v1/namespaces/${place}/instances/a1`, instance);
  await page.goto(`${url}/#/?q=10.0.0.1`);
  await logIn(page, "two-places");
  const elsewhere = page.getByRole("region", { name: "In other namespaces" });
  await expectShown(elsewhere.getByText("1 service.", { exact: true }));
  await expectShown(elsewhere.getByRole("link", { name: "shop (namespace prod)" }));
});

test("a token for other namespaces than default opens one of them, and keeps the search", async (context) => {
  const { page, url, statusOf } = await setUp(context);
  const instance = { host: "10.0.0.1", port: 80, ttlMs: 600_000 };
  for (const namespace of ["default", "prod", "staging", "secret"])
    await statusOf("admin", "PUT", `/v1/namespaces/${namespace}/services/shop/instances/a1`, instance);
  await page.goto(`${url}/#/?q=10.0.0.1`);
  await logIn(page, "no-default");
  await expectShown(page.getByRole("heading", { name: "The service is healthy in prod" }));
  await expectShown(page.getByRole("link", { name: "shop (namespace staging)" }));
  const choice = page.getByRole("combobox", { name: "Namespace" });
  await expect.poll(() => choice.getByRole("option").allTextContents()).toEqual(["prod", "staging"]);

  await page.goto(`${url}/#/services/secret/shop`);
  await expectShown(
    page.getByRole("heading", { name: "The token no-default may not read services in secret" }),
  );
  await choice.selectOption("staging");
  await expectShown(page.getByRole("heading", { name: "The service is healthy in staging" }));
});

test("with anonymous grants a visitor reads, logs in for more, and sees who comes without a token", async (context) => {
  const { page, url, statusOf } = await setUp(context);
  await statusOf("admin", "PUT", "/v1/anonymous", {
    grants: { write: ["services"] },
    networks: ["127.0.0.0/8"],
  });
  await statusOf("admin", "PUT", "/v1/services/web/instances/a", {
    host: "10.0.0.1",
    port: 80,
    ttlMs: 600_000,
  });
  const click = (name: string): Promise<void> => page.getByRole("button", { name, exact: true }).click();
  await page.goto(url);
  await page.getByRole("link", { name: "web up" }).click();
  await expectShown(page.getByText("10.0.0.1:80"));
  await expectAccessible(page);

  await click("Log in");
  await click("Go on without a token");
  await click("Log in");
  await logIn(page, "admin");
  await page.getByRole("link", { name: "Cluster", exact: true }).click();
  const withoutToken = page.getByRole("region", { name: "Clients without a token" });
  // The visit itself does not count.
  await expectShown(withoutToken.getByText("No client has come without a token"));
  await fetch(`${url}/v1/services`);
  await expectShown(withoutToken.getByText("@anonymous"));
  await expectAccessible(page);

  await click("Log out admin");
  await expectShown(page.getByRole("button", { name: "Log in" }));
  await page.getByRole("link", { name: "Services", exact: true }).click();
  await expectShown(page.getByRole("link", { name: "web up" }));
  await statusOf("admin", "DELETE", "/v1/anonymous");
  await expectShown(page.getByRole("heading", { name: "This cluster asks for a token" }));
  await logIn(page, "team");
});
