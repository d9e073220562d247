import { expect, test } from "vitest";
import { linkContext, startLink } from "../links/in-process.ts";
import { startRollcall } from "../links/move.ts";
import { protocols } from "../links/protocols.ts";
import { expectAccessible, expectShown, openPage, useBrowser } from "./browser.ts";

useBrowser();

test("the console says what is left at the old registry, and leaves the last word to `links status`", async (context) => {
  const [home, old] = await Promise.all([startRollcall(), startRollcall("consul")]);
  const stopProvider = await protocols.consul.provide(old.at, 1);
  const link = startLink(linkContext(home.url, "old"), { url: `consul://${old.at}` });
  const page = await openPage(context);
  await page.goto(home.url);
  await page.getByRole("link", { name: "Links" }).click();
  await expectShown(page.getByText("Still registered there: 1 provider of 1 service."));
  await expectShown(page.getByRole("row", { name: "web 1" }));
  await expectAccessible(page);

  await fetch(`${home.url}/v1/services/web/instances/moved`, {
    method: "PUT",
    body: JSON.stringify({ host: "10.0.0.1", port: 1, ttlMs: 600_000 }),
  });
  await stopProvider();
  await expectShown(page.getByText("Nothing that the link follows is left"));
  await expectShown(page.getByText("rollcall links status old"));
  await link.stop();
  await expectShown(page.getByText("No process of this link works"));
});

test("the dialogs warn of a key that a link copies from the old registry, and of no other", async (context) => {
  const [home, old] = await Promise.all([startRollcall("consul"), startRollcall("consul")]);
  await fetch(`http://${old.at}/v1/kv/shop/limit`, { method: "PUT", body: "20" });
  startLink(linkContext(home.url, "old"), {
    url: `consul://${old.at}`,
    gateway: `consul://${home.at}`,
    keys: ["shop/"],
  });
  const page = await openPage(context);
  const warning = page.getByRole("dialog").getByText(/^The link old copies/);
  const click = (name: string): Promise<void> => page.getByRole("button", { name }).click();
  await page.goto(`${home.url}/#/keys/consul?q=shop/`);
  await page.getByRole("link", { name: "limit" }).click();
  await expectShown(warning);
  await click("Close");
  await click("Delete folder");
  await expectShown(warning);
  await click("Close");
  await click("New key");
  await expectShown(warning);
  await page.getByLabel("Key", { exact: true }).fill("shopping");
  await expect.poll(() => warning.count()).toBe(0);
});
