// The dialogs of tokens, while other people change things and responses get lost.

import type { Page } from "playwright-core";
import { expect, test, type TestContext } from "vitest";
import type { TokenJson } from "../../src/api/types.ts";
import { expectAccessible, expectShown, openPage, useBrowser } from "./browser.ts";
import { logIn, startWithContent } from "./every-page.ts";

useBrowser();

const grants = { read: ["services:shop-"], write: ["services:shop-"] };

/** Logged in as `ada`, with the dialog of this token open. */
async function setUp(context: TestContext, name = "shop") {
  const { send, url, secret } = await startWithContent();
  const { token: ofShop } = await send("POST", "/v1/tokens", { name: "shop", grants });
  const page = await openPage(context, { mayFail: true });
  const questions: string[] = [];
  page.on("dialog", (question) => (questions.push(question.message()), void question.accept()));
  await page.goto(`${url}/#/tokens/${name}`);
  await logIn(page, secret);
  return {
    page,
    send,
    questions,
    ofShop: ofShop as string,
    click: (button: string) => page.getByRole("button", { name: button, exact: true }).click(),
    stored: async () =>
      ((await send("GET", "/v1/tokens"))["tokens"] as TokenJson[]).find((one) => one.name === "shop"),
    works: async (one: string) =>
      (await fetch(`${url}/v1/whoami`, { headers: { authorization: `Bearer ${one}` } })).ok,
  };
}

/** The member carries out the next write, and the page gets no response. */
async function loseNextResponse(page: Page): Promise<void> {
  let isLost = false;
  await page.route(/\/v1\/tokens/, async (route) => {
    if (isLost || route.request().method() === "GET") return route.fallback();
    isLost = true;
    await route.fetch();
    await route.abort();
  });
}

const shownSecret = async (page: Page) => (await page.getByRole("dialog").locator("pre").textContent())!;

test("a save does not bring back grants that somebody has just removed, and shows both sides", async (context) => {
  const { page, send, click, stored } = await setUp(context);
  await page.getByRole("textbox", { name: "check" }).fill("services:shop-");
  // The other change comes so late that the page cannot have seen it.
  await page.route(
    /\/v1\/tokens\/shop/,
    (route) =>
      send("PATCH", "/v1/tokens/shop", { grants: { read: grants.read } }).then(() => route.fallback()),
    { times: 1 },
  );
  await click("Save");
  await expectShown(page.getByText("They are now: read services:shop-"));
  await expectShown(page.getByText("You began with: read services:shop-; write services:shop-"));
  expect((await stored())!.grants).toEqual({ read: grants.read });
  await expectAccessible(page);
  await click("Take theirs");
  await page.getByRole("textbox", { name: "check" }).fill("services:shop-");
  await click("Save");
  await expectShown(page.getByText(/^Saved/));
  expect((await stored())!.grants).toEqual({ read: grants.read, check: ["services:shop-"] });
});

test("a new expiry leaves the grants alone, and an untouched dialog follows the token until it is revoked", async (context) => {
  const { page, send, click, stored } = await setUp(context);
  await page.getByLabel("Expires").selectOption("in a day");
  await send("PATCH", "/v1/tokens/shop", { grants: { read: ["keys"] } });
  await click("Save");
  await expectShown(page.getByText("Saved."));
  expect(await stored()).toMatchObject({ grants: { read: ["keys"] }, lifetimeMs: 86_400_000 });
  await send("PATCH", "/v1/tokens/shop", { grants: { read: ["cluster"] } });
  await expect
    .poll(() => page.getByRole("textbox", { name: "read" }).inputValue(), { timeout: 30_000 })
    .toBe("cluster");
  await send("DELETE", "/v1/tokens/shop");
  await expectShown(page.getByText("There is no stored token shop."));
});

test("an edit outlasts a change of the administrator's own grants, and Save keeps its place", async (context) => {
  const { page, send, click, stored } = await setUp(context);
  await page.getByRole("textbox", { name: "write" }).fill("keys:shop/");
  await send("PATCH", "/v1/tokens/ada", { grants: { admin: ["cluster"] } });
  await page.getByRole("link", { name: "Keys", exact: true }).waitFor({ state: "detached" });
  expect(await page.getByRole("textbox", { name: "write" }).inputValue()).toBe("keys:shop/");
  await click("Save");
  await expectShown(page.getByText(/^Saved/));
  expect((await stored())!.grants.write).toEqual(["keys:shop/"]);
  expect(await page.locator("dialog[open] .buttons button").last().textContent()).toBe("Save");
});

test("a save whose response is lost keeps the text, and is no conflict", async (context) => {
  const { page, click, stored } = await setUp(context);
  await loseNextResponse(page);
  await page.getByRole("textbox", { name: "write" }).fill("keys:shop/");
  await click("Save");
  await expectShown(page.getByText("It may have received the request."));
  await expectShown(page.getByRole("button", { name: "Save", disabled: true }));
  expect(await page.getByRole("textbox", { name: "write" }).inputValue()).toBe("keys:shop/");
  expect(await page.getByText("Somebody else").count()).toBe(0);
  expect((await stored())!.grants.write).toEqual(["keys:shop/"]);
});

test.for(["Create", "Rotate"])(
  "%s shows its secret although the response is lost, and can be sent again",
  async (button, context) => {
    const { page, click, works } = await setUp(context);
    if (button === "Create") {
      await click("Close");
      await click("New token");
      await page.getByLabel("Name").fill("pay");
      await page.getByRole("textbox", { name: "read" }).fill("services:pay-");
    }
    await loseNextResponse(page);
    await click(button);
    const secret = await shownSecret(page);
    await expectShown(page.getByText("may or may not work"));
    await click("Send it again");
    await page.getByText("may or may not work").waitFor({ state: "detached" });
    expect([await shownSecret(page), await works(secret)]).toEqual([secret, true]);
  },
);

test("a rotation asks before it drops an edit, shows its secret after a Close, and its old secret can be ended", async (context) => {
  const { page, click, questions, works, ofShop } = await setUp(context);
  const held = Promise.withResolvers<void>();
  await page.route(/rotate$/, (route) => held.promise.then(() => route.fallback()));
  await page.getByRole("textbox", { name: "write" }).fill("");
  await click("Rotate");
  await expectShown(page.getByText("Waiting for the member"));
  expect(questions).toEqual(["Discard your changes?", expect.stringContaining("works for a day")]);
  await click("Close");
  held.resolve();
  const secret = await shownSecret(page);
  await click("Close");
  await page.getByRole("link", { name: "shop" }).click();
  await click("End the previous secret");
  await expectShown(page.getByText("The previous secret has ended."));
  expect([await works(ofShop), await works(secret)]).toEqual([false, true]);
});

test("an administrator who ends their own secret sees the new one, and stays logged in", async (context) => {
  const { page, click, works } = await setUp(context, "ada");
  // The page learns that its secret has ended before it gets the response.
  await page.route(/rotate$/, async (route) => {
    const response = await route.fetch();
    await expectShown(page.getByText("Your token no longer works."));
    await route.fulfill({ response });
  });
  await page.getByLabel("After a rotation").selectOption("no longer (after a leak)");
  await click("Rotate");
  expect(await works(await shownSecret(page))).toBe(true);
  await expectShown(page.getByText("Log out ada"));
  await click("Close");
  await page.getByRole("link", { name: "Services" }).click();
  await expectShown(page.getByText("pay-api"));
});

test("a new token has no grant unless it is typed, and a wrong one is explained without a path", async (context) => {
  const { page, click, questions } = await setUp(context);
  await click("Close");
  await click("New token");
  expect(await page.getByRole("textbox", { name: "read" }).inputValue()).toBe("");
  await page.getByLabel("Name").fill("pay");
  await page.getByRole("textbox", { name: "write" }).fill("key:pay/");
  await page.getByLabel("Name").press("Enter");
  await expectShown(page.getByText(/^In the grants, an entry under "write" must be/));
  expect(await page.getByRole("textbox", { name: "write" }).inputValue()).toBe("key:pay/");
  await page.keyboard.press("Escape");
  await expect.poll(() => questions).toEqual(["Discard your changes?"]);
});

test("a token that may read only some keys is not told that there are none", async (context) => {
  const { send, url } = await startWithContent();
  const { token } = await send("POST", "/v1/tokens", { name: "shop", grants: { read: ["keys:shop/"] } });
  const page = await openPage(context, { mayFail: true });
  await page.goto(`${url}/#/keys/etcd`);
  await logIn(page, token as string);
  await expectShown(page.getByText("have stored no keys that you may read."));
});
