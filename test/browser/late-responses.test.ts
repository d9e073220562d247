import { expect, test } from "vitest";
import { TestCluster } from "../support/clusters/cluster.ts";
import { expectShown, openPage, useBrowser } from "./browser.ts";

useBrowser();
const getCluster = TestCluster.forFile({ size: 1 });

test("a late response does not hide a change that came while it was on its way", async (context) => {
  const page = await openPage(context);
  const member = getCluster().member("n1");
  const register = (id: string) =>
    getCluster().request(member, "PUT", `/v1/services/web/instances/${id}`, {
      host: "127.0.0.1",
      port: 80,
      ttlMs: 600_000,
    });
  await register("a1");
  await page.goto(`${member.clientUrl}/#/history/default/removals`);
  await page.getByRole("button", { name: "Show all events" }).click();
  await expectShown(page.getByRole("link", { name: "web/a1" }));
  const [answered, delivered] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  await page.route(
    /\/v1\/history/,
    async (route) => {
      const response = await route.fetch();
      answered.resolve();
      await delivered.promise;
      await route.fulfill({ response });
    },
    { times: 1 },
  );
  await register("a2");
  await answered.promise;
  await register("a3");
  delivered.resolve();
  await expectShown(page.getByRole("link", { name: "web/a3" }));
  expect(await page.getByRole("link", { name: /^web\/a/ }).allTextContents()).toEqual([
    "web/a3",
    "web/a2",
    "web/a1",
  ]);
});

test.for([
  ["services", "#/"],
  ["history", "#/history/default/removals"],
])("the page of %s asks for earlier removals again after a failure", async ([id, address], context) => {
  const page = await openPage(context, { mayFail: true });
  const member = getCluster().member("n1");
  const path = `/v1/services/gone/instances/of-${id}`;
  await getCluster().request(member, "PUT", path, { host: "127.0.0.1", port: 81 });
  await getCluster().request(member, "DELETE", path);
  // Without retries, a page sends fewer than five of these requests.
  await page.route(/\/v1\/history/, (route) => route.fulfill({ status: 503, json: {} }), { times: 5 });
  await page.goto(`${member.clientUrl}/${address}`);
  await expectShown(page.getByRole("link", { name: `of-${id}` }));
});
