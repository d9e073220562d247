import { expect, test } from "vitest";
import { helpAddress } from "../../src/api/diagnosis/verdict.ts";
import { TestCluster } from "../support/clusters/cluster.ts";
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
  await page.getByRole("article").getByRole("link", { name: "Members", exact: true }).click();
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
  await expect.poll(() => topOf("Add a member")).toBeCloseTo(16, -1);
});

test("a page in Chinese is reached by a link, by the address of a section, and by a search", async (context) => {
  const page = await openPage(context);
  const { clientUrl } = getCluster().member("n1");
  const article = page.getByRole("article");
  const topOf = async (name: string): Promise<number | undefined> =>
    (await page.getByRole("heading", { name, exact: true }).boundingBox())?.y;
  await page.goto(`${clientUrl}/#/manual/from-nacos`);
  await article.getByRole("link", { name: "简体中文" }).click();
  await expect.poll(() => article.getAttribute("lang")).toBe("zh-CN");
  await expectAccessible(page);
  await article.getByRole("link", { name: "已支持的接口" }).click();
  await article.getByRole("link", { name: "实例", exact: true }).click();
  await expect.poll(() => topOf("实例")).toBeCloseTo(16, -1);
  await page.reload();
  await expect.poll(() => topOf("实例")).toBeCloseTo(16, -1);

  const search = page.getByLabel("Search the manual");
  const languages = (): Promise<(string | null)[]> =>
    article.getByRole("listitem").evaluateAll((items) => items.map((item) => item.getAttribute("lang")));
  await search.fill("serviceNameParam");
  await expect.poll(languages).toEqual(["en", "zh-CN"]);
  await search.fill("重新打包");
  await article.getByRole("link", { name: "Nacos 兼容说明: 导入和导出" }).click();
  await expect.poll(() => topOf("导入和导出")).toBeCloseTo(16, -1);
});

test("a picture of the manual is shown, with its text", async (context) => {
  const page = await openPage(context);
  await page.goto(`${getCluster().member("n1").clientUrl}/#/manual/readme-zh`);
  await expectShown(page.getByRole("img", { name: /^控制台/ }));
  await expect
    .poll(() => page.evaluate(`document.querySelector("article img").naturalWidth`))
    .toBeGreaterThan(0);
});
