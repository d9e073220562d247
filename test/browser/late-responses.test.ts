import { expect, test } from "vitest";
import { TestCluster } from "../support/clusters/cluster.ts";
import { expectShown, openPage, useBrowser } from "./browser.ts";

useBrowser();
const getCluster = TestCluster.forFile({ size: 1 });

test("a response that a newer one has overtaken changes nothing on the page", async (context) => {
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
  // Keeps the next response until `deliver` is called, which resolves when the page has drawn again.
  await page.evaluate(`{
    const plain = fetch;
    window.fetch = async (...request) => {
      if (!request[0].includes("/v1/history")) return plain(...request);
      window.fetch = plain;
      const body = await (await plain(...request)).json();
      await new Promise((resolve) => {
        window.deliver = () => (resolve(), new Promise((drawn) => requestAnimationFrame(() => requestAnimationFrame(drawn))));
      });
      return { ok: true, json: async () => body };
    };
  }`);
  await register("a2");
  await expect.poll(() => page.evaluate(`"deliver" in window`), { timeout: 30_000 }).toBe(true);
  await register("a3");
  await expectShown(page.getByRole("link", { name: "web/a3" }));
  await page.evaluate("deliver()");
  expect(await page.getByRole("link", { name: "web/a3" }).count()).toBe(1);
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
