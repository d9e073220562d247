// The pages for keys and configurations.

import type { Page } from "playwright-core";
import { expect, test, type TestContext } from "vitest";
import { keyPath } from "../../src/api/key-stores.ts";
import { writeRoute } from "../../src/console/route.ts";
import { TestCluster } from "../support/clusters/cluster.ts";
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
  await page.getByRole("button", { name: "Restore this version" }).click();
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
  await page.getByRole("button", { name: "Compare" }).click();
  await page.getByRole("button", { name: "Add 1" }).click();
  await expectShown(page.getByText("1 configuration imported."));
  await expectShown(page.getByText("1 equal, 0 different and 0 missing"));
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
  await page.getByRole("link", { name: "shop/" }).click();
  await page.getByRole("link", { name: "a?b" }).click();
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
  await expectShown(page.getByRole("group", { name: "Their change" }).getByText("+ /w=="));
  page.once("dialog", (question) => void question.accept());
  await page.getByRole("button", { name: "Take theirs" }).click();
  expect(await page.getByLabel("Binary value, in Base64").textContent()).toBe("/w==");
  page.once("dialog", (question) => void question.accept());
  await page.getByRole("button", { name: "Delete", exact: true }).click();
  await expectShown(page.getByText("No key has this prefix."));
  await expectAccessible(page);
});

const send = (method: string, path: string, body?: object) =>
  getCluster().request(getCluster().member("n1"), method, path, body);

test("keys open on a store that has some, and are browsed as folders, page by page", async (context) => {
  const nodes = Array.from({ length: 201 }, (_, i) => `/app/many/n${100 + i}`);
  for (const key of ["/app", "/app/many"]) await send("PUT", keyPath("zookeeper", key), { value: "" });
  await Promise.all(nodes.map((key) => send("PUT", keyPath("zookeeper", key), { value: "" })));
  const page = await openConsole(context, "#/keys");
  const names = (): Promise<string[]> => page.getByRole("listitem").getByRole("link").allTextContents();
  await expect.poll(names).toEqual(["app/", "app"]);
  await page.getByRole("link", { name: "app/" }).click();
  await page.getByRole("link", { name: "many/" }).click();
  await expect.poll(names).toHaveLength(200);
  await page.getByRole("button", { name: "Next" }).click();
  await expect.poll(names).toEqual(["n300"]);
  await page.getByRole("navigation", { name: "Folders" }).getByRole("link", { name: "app/" }).click();
  await expect.poll(names).toEqual(["many/", "many"]);
  await expectAccessible(page);
});

/** Returns the question that `act` causes. */
async function answer(page: Page, reply: "accept" | "dismiss", act: () => Promise<unknown>): Promise<string> {
  const asked = page
    .waitForEvent("dialog")
    .then(async (question) => (await question[reply](), question.message()));
  return (await Promise.all([asked, act()]))[0];
}

test("the editor is loaded on demand, and asks before it publishes invalid YAML or discards an edit", async (context) => {
  const path = "/v1/configurations/APP/asks.yaml";
  await send("PUT", path, { content: "limit: 20" });
  const page = await openConsole(context, "#/configurations");
  const link = page.getByRole("link", { name: "asks.yaml" });
  const isLoaded = (): Promise<boolean> =>
    page.evaluate(
      `performance.getEntriesByType("resource").some(({ name }) => /code-editor|syntax/.test(name))`,
    );
  await expectShown(link);
  expect(await isLoaded()).toBe(false);
  await link.click();
  const editor = page.getByLabel("Content");
  await editor.press("ControlOrMeta+a");
  await editor.pressSequentially("limit: [30");
  expect(await isLoaded()).toBe(true);
  await expectShown(page.getByText(/^Invalid YAML in line 1/));
  const publish = (): Promise<void> => page.getByRole("button", { name: "Publish" }).click();
  expect(await answer(page, "dismiss", publish)).toMatch(/^Invalid YAML in line 1/);

  const escape = (): Promise<void> => page.keyboard.press("Escape");
  const close = (): Promise<void> => page.getByRole("button", { name: "Close" }).click();
  for (const leave of [escape, escape, close, () => page.evaluate("history.back()")])
    expect(await answer(page, "dismiss", leave)).toBe("Discard your changes?");
  await answer(page, "dismiss", () => page.evaluate("location.reload()"));
  expect(await editor.textContent()).toBe("limit: [30");
  expect(page.url()).toMatch(/asks.yaml$/);
  expect((await send("GET", path)).body["content"]).toBe("limit: 20");

  await answer(page, "accept", publish);
  await expectShown(page.getByText(/^Published\./));
  expect((await send("GET", path)).body["content"]).toBe("limit: [30");
  await editor.fill("limit: 40");
  await answer(page, "accept", escape);
  await editor.waitFor({ state: "detached" });
});

test("typing over a selection replaces all of it, also where a long text is not drawn", async (context) => {
  const path = "/v1/configurations/APP/long.yaml";
  await send("PUT", path, { content: Array.from({ length: 5_000 }, (_, i) => `key${i}: ${i}`).join("\n") });
  const page = await openConsole(context, "#/configurations/default/APP/long.yaml");
  await page.getByLabel("Content").press("ControlOrMeta+a");
  await page.keyboard.type("a: 1");
  await page.getByRole("button", { name: "Publish" }).click();
  await expectShown(page.getByText(/^Published\./));
  expect((await send("GET", path)).body["content"]).toBe("a: 1");
});

test.for([
  {
    kind: "configuration",
    path: "/v1/configurations/APP/both",
    at: "configurations/default/APP/both",
    field: "content",
    label: "Content",
    verb: "Publish",
  },
  {
    kind: "key",
    path: keyPath("consul", "both"),
    at: "keys/consul/both",
    field: "value",
    label: "Value",
    verb: "Save",
  },
])(
  "an edit of a $kind outlasts another user's change and deletion",
  async ({ path, at, field, label, verb }, context) => {
    const stored = async (): Promise<unknown> => (await send("GET", path)).body[field];
    await send("PUT", path, { [field]: "first" });
    const page = await openConsole(context, `#/${at}`);
    const click = (name: string): Promise<void> => page.getByRole("button", { name, exact: true }).click();
    const saved = page.getByText(/are notified\.$/);
    await page.getByLabel(label).fill("mine");
    await send("PUT", path, { [field]: "theirs" });
    await click(verb);
    await expectShown(page.getByRole("group", { name: "Their change" }).getByText("+ theirs"));
    expect(await stored()).toBe("theirs");
    await expectAccessible(page);
    await click("Keep mine");
    await expectShown(saved);
    expect(await stored()).toBe("mine");

    await page.getByLabel(label).fill("mine again");
    await send("DELETE", path);
    await click(verb);
    await expectShown(page.getByText("Somebody else has deleted it"));
    await click("Keep mine");
    await expectShown(saved);
    expect(await stored()).toBe("mine again");
  },
);

test("a dialog that was just closed does not take the user away from the next view", async (context) => {
  const member = getCluster().member("n1");
  await getCluster().request(member, "PUT", keyPath("consul", "next/view"), { value: "arrived" });
  const page = await openConsole(context, "#/keys/consul");
  await page.getByRole("button", { name: "New key" }).click();
  await expectShown(page.getByText("New Consul key"));
  const address = writeRoute({ page: "keys", item: ["consul", "next/view"] });
  // In one turn, so that the browser reports the close after the address has changed.
  await page.evaluate(`new Promise((reported) => {
    const dialog = document.querySelector("dialog[open]");
    dialog.addEventListener("close", () => reported());
    dialog.querySelector(".buttons button").click();
    location.hash = ${JSON.stringify(address)};
  })`);
  expect(await page.evaluate("location.hash")).toBe(address);
  await expectShown(page.getByText("arrived"));
});
