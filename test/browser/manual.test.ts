import { expect, test } from "vitest";
import { helpAddress } from "../../src/api/diagnosis/verdict.ts";
import { TestCluster } from "../support/cluster.ts";
import { expectAccessible, expectShown, openPage, useBrowser } from "./browser.ts";

useBrowser();
const getCluster = TestCluster.forFile({ size: 1 });

test("the manual is read and searched with requests to the member alone", async (context) => {
  const page = await openPage(context);
  const { clientUrl } = getCluster().member("n1");
  const origins = new Set<string>();
  page.on("request", (request) => origins.add(new URL(request.url()).origin));
  await page.goto(clientUrl);
  await page.getByRole("link", { name: "Manual", exact: true }).click();
  await page.getByRole("article").getByRole("link", { name: "Operations" }).click();
  await expectShown(page.getByRole("heading", { name: "Replace a member" }));
  await expectAccessible(page);
  await page.getByLabel("Search the manual").fill("self-preservation");
  await expectAccessible(page);
  await page.getByRole("link", { name: "Concepts: Holds" }).click();
  await expectShown(page.getByRole("heading", { name: "Holds", exact: true }));
  expect([...origins]).toEqual([clientUrl]);
});

test("the link of a problem opens its section, and so does a link from there", async (context) => {
  const page = await openPage(context);
  const topOf = async (name: string): Promise<number | undefined> =>
    (await page.getByRole("heading", { name }).boundingBox())?.y;
  await page.goto(`${getCluster().member("n1").clientUrl}/${helpAddress("member_behind")}`);
  await expect.poll(() => topOf("member_behind")).toBeCloseTo(16, -1);
  await page.getByRole("link", { name: "add learners" }).first().click();
  await expect.poll(() => topOf("Add and remove members")).toBeCloseTo(16, -1);
});
