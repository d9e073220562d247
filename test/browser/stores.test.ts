// The pages for keys and configurations.

import type { Page } from "playwright-core";
import { expect, test, type TestContext } from "vitest";
import { keyPath } from "../../src/api/key-stores.ts";
import { TestCluster } from "../support/cluster.ts";
import { expectAccessible, expectShown, openPage, useBrowser } from "./browser.ts";

useBrowser();
const getCluster = TestCluster.forFile({ size: 1 });
const memberUrl = (): string => getCluster().member("n1").clientUrl;

async function openConsole(context: TestContext, fragment: string): Promise<Page> {
  const page = await openPage(context, { mayFail: true });
  await page.goto(`${memberUrl()}/${fragment}`);
  return page;
}

test("a configuration is changed, compared with its earlier version, taken back, deleted and restored", async (context) => {
  const page = await openConsole(context, "#/configurations");
  await expectShown(page.getByText("This namespace has no configurations."));
  const headers = { "content-type": "application/json" };
  const body = JSON.stringify({ content: "limit: 1\r\nname: web\r\n", type: "yaml" });
  const url = `${memberUrl()}/v1/configurations/APP/web.yaml?timeoutMs=30000`;
  expect((await fetch(url, { method: "PUT", headers, body })).status).toBe(200);
  await page.getByRole("link", { name: "web.yaml" }).click();
  await page.getByLabel("Content").fill("limit: 2\nname: web\n");
  await expectShown(page.getByText("- limit: 1"));
  await expectShown(page.getByText("+ limit: 2"));
  await expectAccessible(page);
  await page.getByRole("button", { name: "Publish" }).click();
  await expectShown(page.getByText("Published. Its subscribers are notified."));
  await page.getByLabel("Compare with").selectOption({ index: 1 });
  await page.getByRole("button", { name: "Take this version" }).click();
  await page.getByRole("button", { name: "Publish" }).click();
  await page.getByRole("button", { name: "Publish" }).waitFor({ state: "detached" });
  const { content, earlier } = (await (await fetch(url.split("?")[0]!)).json()) as {
    readonly content: string;
    readonly earlier: readonly { readonly content: string }[];
  };
  expect([content, ...earlier.map((version) => version.content)]).toEqual([
    "limit: 1\r\nname: web\r\n",
    "limit: 2\r\nname: web\r\n",
    "limit: 1\r\nname: web\r\n",
  ]);
  page.once("dialog", (question) => void question.accept());
  await page.getByRole("button", { name: "Delete" }).click();
  await expectShown(page.getByText("This namespace has no configurations."));
  expect((await fetch(url.split("?")[0]!)).status).toBe(404);
  await page.getByLabel("Which configurations").selectOption("Deleted");
  await page.getByRole("link", { name: "web.yaml" }).click();
  await page.getByRole("button", { name: "Restore" }).click();
  await expectShown(page.getByText(/^Restored/));
  await expectShown(page.getByRole("button", { name: "Delete" }));
  expect((await fetch(url.split("?")[0]!)).status).toBe(200);
});

test("a configuration is created, opened by its address, exported, and imported into another namespace", async (context) => {
  const page = await openConsole(context, "#/configurations");
  await page.getByRole("button", { name: "New configuration" }).click();
  await page.getByLabel("Data id").fill("shop.yml");
  await page.getByRole("textbox", { name: "Namespace" }).fill("team-a");
  await page.getByLabel("Content").fill("limit: 1");
  await expectAccessible(page);
  await page.getByRole("button", { name: "Publish" }).click();
  await page.getByRole("link", { name: "shop.yml" }).click();
  await page.reload();
  await expectShown(page.getByText(/^DEFAULT_GROUP · yaml · published/));
  await page.getByRole("button", { name: "Close" }).click();
  const [download] = await Promise.all([
    page.waitForEvent("download"),
    page.getByRole("button", { name: "Export" }).click(),
  ]);

  await page.getByRole("button", { name: "Import" }).click();
  await page.getByLabel("Into the namespace").fill("team-b");
  await page.getByLabel(/^A ZIP/).setInputFiles(await download.path());
  const submit = page.getByRole("dialog").getByRole("button", { name: "Import" });
  await submit.click();
  await expectShown(page.getByText("1 configuration imported, 0 skipped."));
  await submit.click();
  await expectShown(page.getByText(/shop.yml exists already/));
  await page.getByRole("button", { name: "Close" }).click();
  await page.waitForURL(/team-b$/);
  await page.getByLabel("Namespace").selectOption("team-a");
  await expectShown(page.getByRole("link", { name: "shop.yml" }));
  await expectAccessible(page);
});

test("a key is created, changed and deleted, and a change by somebody else is not overwritten", async (context) => {
  const page = await openConsole(context, "#/keys");
  const url = memberUrl() + keyPath("consul", "shop/a?b");
  await page.getByRole("link", { name: "Consul" }).click();
  await expectShown(page.getByText("Consul clients have stored no keys."));
  await page.getByRole("button", { name: "New key" }).click();
  await page.getByLabel("Key", { exact: true }).fill("shop/a?b");
  await page.getByLabel("Value").fill("1");
  await page.getByRole("button", { name: "Create" }).click();
  await page.getByRole("link", { name: "shop/a?b" }).click();
  await page.getByLabel("Value").fill("2");
  await expectAccessible(page);
  await page.getByRole("button", { name: "Save" }).click();
  await expectShown(page.getByText(/^Saved/));
  expect(await (await fetch(url)).json()).toMatchObject({ value: "2" });

  await fetch(url, {
    method: "PUT",
    body: '{"valueBase64": "/w=="}',
    headers: { "content-type": "application/json" },
  });
  await page.getByLabel("Value").fill("3");
  await page.getByRole("button", { name: "Save" }).click();
  await expectShown(page.getByText("The key was modified meanwhile."));
  await page.reload();
  expect(await page.getByLabel("Binary value, in Base64").inputValue()).toBe("/w==");
  page.once("dialog", (question) => void question.accept());
  await page.getByRole("button", { name: "Delete" }).click();
  await expectShown(page.getByText("Consul clients have stored no keys."));
  await expectAccessible(page);
});
