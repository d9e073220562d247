import { test } from "vitest";
import { steadyLeader, TestCluster } from "../support/clusters/cluster.ts";
import { expectAccessible, expectShown, openPage, useBrowser } from "./browser.ts";
import { checkLayout } from "./layout.ts";

useBrowser();
const getCluster = TestCluster.forFile({ flags: steadyLeader });

test("a service's page shows who discovers it at any member", async (context) => {
  const page = await openPage(context);
  const [first, second] = getCluster().members;
  await getCluster().request(first!, "PUT", "/v1/services/web/instances/a", {
    host: "127.0.0.1",
    port: 80,
    ttlMs: 600_000,
  });
  await fetch(`${second!.clientUrl}/text/web`);
  await fetch(`${second!.clientUrl}/eureka/apps`);
  await page.goto(`${first!.clientUrl}/#/services/default/web`);
  await page.getByRole("link", { name: "Consumers" }).click();
  const consumers = page.getByRole("region", { name: "Consumers" });
  await expectShown(consumers.getByRole("row", { name: /127\.0\.0\.1 text this service .* ago/ }));
  await expectShown(consumers.getByRole("row", { name: /eureka many services/ }));
  await expectAccessible(page);
});

test("a split names the consumers that may not follow it, before it is set and afterwards", async (context) => {
  const page = await openPage(context);
  const [first, second] = getCluster().members;
  for (const [id, version] of Object.entries({ a: "v1", b: "v1", c: "v1", d: "v2" })) {
    const body = { host: "127.0.0.1", port: 80, ttlMs: 600_000, version };
    await getCluster().request(first!, "PUT", `/v1/services/pay/instances/${id}`, body);
  }
  await fetch(`${second!.clientUrl}/text/pay`);
  await page.goto(`${first!.clientUrl}/#/services/default/pay`);
  await page.getByRole("button", { name: "Split the calls" }).click();
  const dialog = page.getByRole("dialog");
  const ignoring = /^These consumers get no version at 0%, .*127\.0\.0\.1 \(text\)/;
  await expectShown(dialog.getByText(ignoring));
  // In floating point, 100 * 0.07 is not 7.
  await dialog.getByLabel("Percentage for version v2").fill("7");
  await dialog.getByRole("button", { name: "Split the calls" }).click();
  await expectShown(dialog.getByText(/^Done/));
  await dialog.getByRole("button", { name: "Close" }).click();
  await page.getByLabel("Percentage for version v2").waitFor({ state: "detached" });
  const versions = page.getByRole("region", { name: "Versions" });
  await expectShown(versions.getByText("target: 7% of calls", { exact: true }));
  await expectShown(versions.getByText(ignoring));
  await checkLayout(page, "split-doubts", "sends 75% to v1, 25% to v2.");
  await expectAccessible(page);
});

test("a service that only the console has looked at has no consumer", async (context) => {
  const page = await openPage(context);
  const member = getCluster().member("n1");
  await getCluster().request(member, "PUT", "/v1/namespaces/x/services/old/instances/a", {
    host: "127.0.0.1",
    port: 80,
    ttlMs: 600_000,
  });
  await page.goto(`${member.clientUrl}/#/services/x/old/consumers`);
  await expectShown(page.getByText("No client has discovered this service"));
});
