import { expect, test } from "vitest";
import type { Json } from "../../src/api/types.ts";
import { CheckTargets } from "../support/targets/check-targets.ts";
import { TestCluster } from "../support/clusters/cluster.ts";
import { expectAccessible, expectShown, openPage, useBrowser } from "./browser.ts";
import { checkLayout } from "./layout.ts";

useBrowser();
const getCluster = TestCluster.forFile({ size: 1 });

test(
  "among 2,000 instances, an address from another namespace leads to a failing version, which one dialog drains",
  { timeout: 180_000 },
  async (context) => {
    const page = await openPage(context, { mayFail: true });
    const [cluster, member] = [getCluster(), getCluster().member("n1")];
    const targets = await CheckTargets.start(8);
    targets.respond = () => 503;
    const orders = { op: "register", namespace: "prod", service: "orders", ttlMs: 600_000 };
    const operations = Array.from({ length: 2_000 }, (_, i) => ({
      ...orders,
      id: `orders-${i}`,
      host: `10.0.${i >> 8}.${i % 256}`,
      port: 80,
      // The name of the failing version is the beginning of the other one.
      version: i < 12 ? "2.1" : "2.10",
      ...(i < 8 && { host: "127.0.0.1", port: targets.ports[i], checks: [{ kind: "http", path: "/" }] }),
    }));
    for (const part of [operations.slice(0, 1_000), operations.slice(1_000)])
      await cluster.request(member, "POST", "/v1/batch", { operations: part });
    const path = "/v1/namespaces/prod/services/orders/instances";

    await page.goto(member.clientUrl);
    await page.getByLabel("Search services").fill(`127.0.0.1:${targets.ports[3]}`);
    await checkLayout(page, "found-elsewhere", "orders (namespace prod)");
    await expectAccessible(page);
    await page.getByRole("link", { name: "orders (namespace prod)" }).click();
    await expectShown(page.getByRole("button", { name: /^orders-3 down .* 2\.1 / }));
    await expectShown(page.getByText("The reasons are listed under Instances."));
    const versions = page.getByRole("region", { name: "Versions" });
    await checkLayout(page, "failing-version", "4 of 12 up, 8 down");
    await page
      .getByRole("navigation", { name: "This service" })
      .getByRole("link", { name: "History" })
      .click();
    const events = page.getByRole("region", { name: "History" }).getByRole("listitem");
    await expectShown(events.filter({ hasText: "orders-3 went down" }));
    expect(await events.filter({ hasNotText: "orders-3 " }).count()).toBe(0);
    await versions.getByRole("link", { name: "2.1", exact: true }).click();
    await expectShown(page.getByRole("list", { name: /^12 instances of orders/ }));
    await expectAccessible(page);

    // A consumer that polls.
    await cluster.request(member, "GET", path);
    await versions.getByRole("button", { name: "Drain version 2.1", exact: true }).click();
    await expectShown(
      page.getByText(/drain orders --version 2\.1 -n prod/).locator("xpath=ancestor::details"),
    );
    await page.getByRole("dialog").getByRole("button", { name: "Drain" }).click();
    await expectShown(page.getByText(/^Waiting up to .* for 1 consumer/));
    const { body } = await cluster.request<Json<"discovered">>(member, "GET", `${path}?status=draining`);
    expect(body.instances.map(({ version }) => version)).toEqual(Array.from({ length: 12 }, () => "2.1"));
    await expectShown(page.getByText(/^Done.* All consumers know\.$/));
    await page.getByRole("button", { name: "Close" }).click();
    await expectShown(versions.getByRole("button", { name: "Undrain version 2.1", exact: true }));
  },
);

test("a drain whose requests take over a minute shows its progress, and still waits for the consumers", async (context) => {
  const page = await openPage(context, { mayFail: true });
  const [cluster, member] = [getCluster(), getCluster().member("n1")];
  const slow = {
    op: "register",
    service: "slow",
    host: "127.0.0.1",
    port: 80,
    version: "v1",
    ttlMs: 600_000,
  };
  const operations = Array.from({ length: 51 }, (_, i) => ({ ...slow, id: `s${i}` }));
  await cluster.request(member, "POST", "/v1/batch", { operations });
  const poll = () => cluster.request(member, "GET", "/v1/services/slow/instances");
  const last = Promise.withResolvers<void>();
  await page.route("**/instances/s50/drain", (route) => last.promise.then(() => route.continue()));
  await page.goto(`${member.clientUrl}/#/services/default/slow`);
  await page.getByRole("button", { name: "Drain version v1" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Drain" }).click();
  await expectShown(page.getByText("Sent 50 of 51 requests"));
  await page.evaluate(
    "{ const now = performance.now.bind(performance); performance.now = () => now() + 61_000 }",
  );
  await poll();
  last.resolve();
  await expectShown(page.getByText(/^Waiting up to .* for 1 consumer/));
  await poll();
  await expectShown(page.getByText(/^Done.* All consumers know\.$/));
});

test("a search finds a service of another namespace whose instances have all expired", async (context) => {
  const page = await openPage(context, { mayFail: true });
  const [cluster, member] = [getCluster(), getCluster().member("n1")];
  const path = "/v1/namespaces/staging/services/mail/instances/m1";
  await cluster.request(member, "PUT", path, { host: "10.9.0.1", port: 80, ttlMs: 1_000 });
  await expect
    .poll(async () => (await cluster.request(member, "GET", path)).status, { timeout: 30_000 })
    .toBe(404);
  await page.goto(`${member.clientUrl}/#/services/prod?q=mail`);
  await expectShown(page.getByRole("link", { name: /^mail \(namespace staging\).*all expired/ }));
});
