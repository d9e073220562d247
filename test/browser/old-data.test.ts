// Every page says how old its data is, and forgets it with the token.

import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { expectAccessible, expectShown, openPage, useBrowser } from "./browser.ts";
import { logIn, openEveryPage, startWithContent } from "./every-page.ts";

useBrowser();

const warningOf = (page: Page) => page.getByText(/^\s*Old data:/).first();

/** Resolves when the page has had this many responses about the cluster. They come every 2 s. */
async function afterPolls(page: Page, count: number): Promise<void> {
  for (let i = 0; i < count; i += 1)
    await page.waitForResponse((response) => response.url().endsWith("/v1/cluster") && response.ok());
}

test("when the member dies, every page says so wherever it is scrolled to, until its own data is back", async (context) => {
  const { cluster, member, flags, url, secret } = await startWithContent();
  const tabs = await openEveryPage(context, url, secret);
  for (const { page } of tabs) expect(await page.title()).not.toContain("Old data");
  await member.kill();
  for (const { name, page } of tabs) {
    await expectShown(warningOf(page));
    await page.evaluate("scrollTo(0, document.body.scrollHeight)");
    expect((await warningOf(page).boundingBox())!.y, name).toBeGreaterThanOrEqual(0);
    await expect.poll(() => page.title()).toMatch(/^Old data · /);
  }
  const colours = `[".mark", ".bar"].map((one) => getComputedStyle(document.querySelector("main " + one)).filter)`;
  expect(await tabs[0]!.page.evaluate(colours)).toEqual(["grayscale(1)", "grayscale(1)"]);
  const { page: ofCluster } = tabs.find(({ name }) => name === "cluster")!;
  await expectShown(ofCluster.getByText("Last known: n1 led"));
  expect(await ofCluster.getByRole("article").textContent()).toContain("Last heard–");
  await expectAccessible(ofCluster);

  // The member is back, and serves nothing but the state of the cluster.
  const json = { code: "overloaded", detail: "This member is busy." };
  const others = /\/v1\/(?!cluster$|whoami$)/;
  for (const { page } of tabs) await page.route(others, (route) => route.fulfill({ status: 503, json }));
  member.start(flags);
  await cluster.ready();
  await Promise.all(tabs.map(({ page }) => afterPolls(page, 2)));
  for (const { name, page } of tabs) {
    await expectShown(page.getByText("1 of 1 members"));
    await expectShown(page.getByText(/Old data: .* This member is busy/));
    expect(await page.title(), name).toMatch(/^Old data · /);
    await page.unrouteAll();
  }
  for (const { page } of tabs) await warningOf(page).waitFor({ state: "detached" });
}, 180_000);

test("a refused watch leaves the services marked with the time of their data, also in a dialog", async (context) => {
  const { cluster, member, flags, url, secret } = await startWithContent();
  const page = await openPage(context, { mayFail: true });
  await page.goto(`${url}/#/services/default/pay-api`);
  await logIn(page, secret);
  await page.getByRole("button", { name: /^a0/ }).click();
  await page.route(/\/v1\/watch/, (route) => route.fulfill({ status: 503, json: { detail: "No room." } }));
  await member.kill();
  member.start(flags);
  await cluster.ready();
  const warning = page.getByRole("dialog").getByText(/Old data: .* No room/);
  const first = await warning.textContent();
  await afterPolls(page, 2);
  expect(await warning.textContent()).toBe(first);
  await page.getByRole("button", { name: "Close" }).click();
  await page.getByRole("link", { name: "Keys" }).click();
  await expectShown(page.getByText("feature-flag"));
  await warningOf(page).waitFor({ state: "detached" });
});

test("a page and an action ask again after the 408 of a member that was paused", async (context) => {
  const { url, secret } = await startWithContent();
  const page = await openPage(context, { mayFail: true });
  await page.route(/\/v1\/watch/, (route) => route.fulfill({ status: 408 }), { times: 2 });
  await page.route(/\/drain$/, (route) => route.fulfill({ status: 408 }), { times: 1 });
  await page.goto(`${url}/#/services/default/pay-api`);
  await logIn(page, secret);
  await page.getByRole("button", { name: /^a0/ }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByRole("button", { name: "Drain", exact: true }).click();
  await expectShown(dialog.getByRole("status").getByText(/^Done/));
});

test("when the token is revoked, every page forgets its data and does not send the token again", async (context) => {
  const { send, url, secret } = await startWithContent();
  const tabs = await openEveryPage(context, url, secret);
  await send("DELETE", "/v1/tokens/ada");
  const sent: string[] = [];
  for (const { page } of tabs) {
    await expectShown(page.getByText("Your token no longer works."));
    page.on("request", (request) => request.headers()["authorization"] && sent.push(request.url()));
  }
  for (let i = 0; i < 2; i += 1) await tabs.at(-1)!.page.waitForResponse(/\/v1\/whoami/);
  expect(sent).toEqual([]);
  for (const { name, page, content } of tabs) {
    expect(await page.getByText(content).count(), name).toBe(0);
    expect(await page.getByLabel("Token", { exact: true }).count(), name).toBe(1);
    expect(await page.getByText("1 of 1 members").count(), name).toBe(0);
  }
}, 180_000);

test("when the grants shrink, no page keeps what they no longer cover, and more grants bring it back", async (context) => {
  const { send, url, secret } = await startWithContent();
  const { tokens } = (await send("GET", "/v1/tokens")) as { tokens: { name: string; grants: object }[] };
  const tabs = await openEveryPage(context, url, secret);
  await send("PATCH", "/v1/tokens/ada", { grants: { read: ["team-a/services:shop-"] } });
  for (const { name, page, content } of tabs)
    if (name !== "cluster")
      await page.getByRole("main").getByText(content).first().waitFor({ state: "detached" });
  await send("PUT", "/v1/services/pay-new/instances/a", { host: "10.0.0.8", port: 80, ttlMs: 600_000 });
  await send("PATCH", "/v1/tokens/ada", { grants: tokens.find(({ name }) => name === "ada")!.grants });
  for (const { page } of tabs) await expectShown(page.getByRole("link", { name: "Configurations" }));
  const [{ page }] = tabs as [(typeof tabs)[number]];
  await page.getByRole("link", { name: "Rollcall" }).click();
  await expectShown(page.getByText("pay-new"));
}, 180_000);

test("no page asks in a loop, not even for an instance without a lease", async (context) => {
  const { send, url, secret } = await startWithContent();
  await send("PUT", "/v1/services/pay-api/instances/a0", { host: "10.0.0.7", port: 80, heartbeats: false });
  const tabs = await openEveryPage(context, url, secret);
  const polls = 3;
  const tooOften = await Promise.all(
    tabs.map(async ({ page }) => {
      const paths: string[] = [];
      await afterPolls(page, 1);
      page.on("request", (request) => paths.push(new URL(request.url()).pathname));
      await afterPolls(page, polls);
      return [...Map.groupBy(paths, (path) => path)].filter(([, all]) => all.length > 2 * polls);
    }),
  );
  expect(tooOften.flat()).toEqual([]);
}, 180_000);

test("without a majority, a token that reads no service sees the true age, and no leader can be chosen", async (context) => {
  const { cluster, send, url } = await startWithContent(3);
  const { token } = await send("POST", "/v1/tokens", { name: "ops", grants: { operate: ["cluster"] } });
  const page = await openPage(context, { mayFail: true });
  await page.goto(`${url}/#/cluster`);
  await logIn(page, token as string);
  await page.getByRole("button", { name: "Make leader" }).first().click();
  await cluster.member("n2").kill();
  await cluster.member("n3").kill();
  await expectShown(page.getByText(/n1 is cut off.* its data is [1-9]\d* s old/));
  await expectShown(page.getByRole("dialog").getByText("The cluster has no leader"));
  expect(await page.getByText(/leads now|^Make n\d leader/).count()).toBe(0);
  await page.getByRole("button", { name: "Close" }).click();
  await expectShown(page.getByText(/Old data: this member's data is [1-9]\d* s old/).first());
  expect(await page.getByRole("button", { name: "Make leader" }).count()).toBe(0);

  // The member cannot tell a wrong token from one that it has not heard of yet.
  await page.getByRole("button", { name: "Log out ops" }).click();
  await page.getByLabel("Token", { exact: true }).fill("mistyped");
  await page.getByRole("button", { name: "Log in" }).click();
  await expectShown(page.getByRole("alert").getByText(/Check the token/));
  await logIn(page, cluster.token!);
});

test("a wrong token is sent once, and leaves the form with its text and the cause", async (context) => {
  const { send, url, secret } = await startWithContent();
  const old = await send("POST", "/v1/tokens", {
    name: "old",
    grants: { read: ["services"] },
    lifetimeMs: 1,
  });
  const page = await openPage(context, { mayFail: true });
  const sent: string[] = [];
  page.on("request", (request) => sent.push(request.headers()["authorization"] ?? ""));
  await page.goto(url);
  const field = page.getByLabel("Token", { exact: true });
  for (const [text, cause] of [
    ["mistyped", /does not know the token/],
    [`“${secret}”`, /without quotes/],
    [old["token"] as string, /"old" has expired/],
  ] as const) {
    await field.fill(text);
    await page.getByRole("button", { name: "Log in" }).click();
    await expectShown(page.getByRole("alert").getByText(cause));
    expect(await field.inputValue()).toBe(text);
  }
  await page.waitForResponse(/\/v1\/whoami/);
  expect(sent.filter(Boolean)).toEqual(["Bearer mistyped", `Bearer ${old["token"] as string}`]);
  await logIn(page, ` ${secret}\n`);
});

test("an invalid namespace is explained and breaks no other page, and a valid one outlasts a visit to the cluster", async (context) => {
  const { url, secret } = await startWithContent();
  const page = await openPage(context, { mayFail: true });
  await page.goto(`${url}/#/services/my%20ns`);
  await logIn(page, secret);
  await expectShown(page.getByText("The namespace my ns cannot be shown"));
  await page.getByRole("link", { name: "Keys" }).click();
  await expectShown(page.getByText("feature-flag"));
  await page.getByRole("link", { name: "Services" }).click();
  await expectShown(page.getByText("pay-api"));

  await page.goto(`${url}/#/services/team-b`);
  await page.getByRole("link", { name: "Cluster", exact: true }).click();
  await page.getByRole("link", { name: "Services" }).click();
  expect(page.url()).toBe(`${url}/#/services/team-b`);
});
