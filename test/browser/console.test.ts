import type { Page } from "playwright-core";
import { expect, test, type TestContext } from "vitest";
import { CheckTargets } from "../support/targets/check-targets.ts";
import { steadyLeader, TestCluster } from "../support/clusters/cluster.ts";
import type { MemberProcess } from "../support/clusters/member-process.ts";
import { expectAccessible, expectShown, openPage, useBrowser } from "./browser.ts";

useBrowser();
const getCluster = TestCluster.forFile({ flags: steadyLeader });

/** The console of a member that does not lead, at this address. */
async function openConsole(
  context: TestContext,
  fragment: string,
): Promise<{ readonly page: Page; readonly follower: MemberProcess; readonly leader: MemberProcess }> {
  const page = await openPage(context, { mayFail: true });
  const leader = getCluster().member(await getCluster().leader());
  const [follower] = getCluster().others(leader.id);
  if (follower === undefined) throw new Error("there is only one member");
  await page.goto(`${follower.clientUrl}/${fragment}`);
  return { page, follower, leader };
}

async function register(
  member: MemberProcess,
  path: string,
  { ttlMs = 3_600_000, version }: { readonly ttlMs?: number; readonly version?: string } = {},
): Promise<void> {
  const body = JSON.stringify({ host: "127.0.0.1", port: 80, ttlMs, version });
  const headers = { "content-type": "application/json" };
  const url = `${member.clientUrl}/v1/services/${path}?timeoutMs=30000`;
  expect((await fetch(url, { method: "PUT", headers, body })).status).toBe(201);
}

test("an empty registry teaches the first registration, and shows it at once", async (context) => {
  const { page } = await openConsole(context, "");
  await expectShown(page.getByRole("heading", { name: "Register your first instance" }));
  await expectAccessible(page);
  // What the page says, but for the shell.
  const call = (await page.locator("pre").textContent()) ?? "";
  const [, url = "", body = ""] = /PUT (\S+) [\s\S]*-d '(.*)'/.exec(call) ?? [];
  const answer = await fetch(url, { method: "PUT", headers: { "content-type": "application/json" }, body });
  expect(answer.status).toBe(201);
  await expectShown(page.getByRole("link", { name: /^web .*up$/ }));
  await expectAccessible(page);
});

test("who watches sees an instance die, and finds out why nobody calls it", async (context) => {
  const { page, follower } = await openConsole(context, "");
  await register(follower, "pay/instances/a7", { ttlMs: 1_000 });
  await page.getByRole("complementary").getByRole("link", { name: "a7" }).click();
  await expectShown(page.getByText("a7 is not registered, so nobody calls it."));
  await expectShown(page.getByText(/Expired .* ago: not renewed for 1000 ms/));
  await page.goBack();
  await expectShown(page.getByRole("link", { name: /^pay .*all expired$/ }));
  await page.getByRole("link", { name: "Earlier removals" }).click();
  await expectShown(
    page.getByRole("listitem").filter({ hasText: /pay\/a7 expired, not renewed for 1000 ms/ }),
  );
  await expectShown(page.getByRole("heading", { name: "Removals" }));
  await page.getByRole("link", { name: "History" }).click();
  await expectShown(page.getByRole("listitem").filter({ hasText: /pay\/a7 registered/ }));
  await expectAccessible(page);
});

test("an instance is drained, and the page reports it when it is in effect", async (context) => {
  const { page, follower } = await openConsole(context, "#/services/default/mail");
  await register(follower, "mail/instances/b1");
  await page.getByRole("button", { name: /^b1/ }).click();
  await page.getByLabel("Reason (optional)").fill("deploy");
  await expectAccessible(page);
  // Copying the command must not run it.
  await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  await page.getByText("The same from a terminal").click();
  await page.getByRole("button", { name: "Copy" }).first().click();
  await expectShown(page.getByRole("button", { name: "Copied" }));
  expect(await page.getByRole("dialog").getByRole("status").textContent()).toBe("");
  await page.getByRole("button", { name: "Drain" }).click();
  // On a busy machine a client may learn it too late for the first answer.
  await expectShown(page.getByText(/^Done .* All consumers know\.$|not every client knows yet/));
  await page.getByRole("button", { name: "Close" }).press("Enter");
  await expectShown(page.getByRole("button", { name: /^b1 draining/ }));
  await expectShown(page.locator(":focus").filter({ hasText: "b1" }));
  await page.getByRole("navigation", { name: "This service" }).getByRole("link", { name: "History" }).click();
  await expectShown(page.getByText("changed its status, up -> draining: deploy"));
});

test("a drain shows which consumer it waits for, until that one has polled again", async (context) => {
  const { page, follower } = await openConsole(context, "#/services/default/polled");
  await register(follower, "polled/instances/c1");
  const poll = async (): Promise<string> => (await fetch(`${follower.clientUrl}/text/polled`)).text();
  await poll();
  await page.getByRole("button", { name: /^c1/ }).click();
  await page.getByRole("button", { name: "Drain" }).click();
  await expectShown(page.getByText(/^Waiting up to .* for 1 consumer to poll polled again: text at/));
  await poll();
  await expectShown(page.getByText(/^Done .* All consumers know\.$/));
});

test("a machine is drained and undrained, and an instance that an override keeps up is not passed over", async (context) => {
  const { page, follower } = await openConsole(context, "#/machines");
  const send = (method: string, path: string, body?: object) =>
    getCluster().request<{ readonly instance: { readonly status: string } }>(
      follower,
      method,
      `/v1/services/${path}`,
      body,
    );
  const hosts = {
    "cart/instances/m1": "node-7",
    "cart/instances/m2": "node-8",
    "tax/instances/m3": "Node-7",
  };
  for (const [path, host] of Object.entries(hosts))
    await send("PUT", path, { host, port: 80, ttlMs: 600_000 });
  const statuses = (): Promise<string[]> =>
    Promise.all(Object.keys(hosts).map(async (path) => (await send("GET", path)).body.instance.status));
  const click = (name: string): Promise<void> => page.getByRole("button", { name, exact: true }).click();
  await send("PUT", "tax/instances/m3/override", { status: "up", reason: "audit" });
  await page.getByRole("link", { name: /^node-7 .*all 2 up/ }).click();
  await expectAccessible(page);
  await click("Drain the machine");
  await expectShown(page.getByText("1 service will have no instance that is up: tax."));
  await click("Drain");
  await expectShown(page.getByText(/^tax\/m3 is still up: overridden by an operator/));
  await click("Close");

  await send("DELETE", "tax/instances/m3/override");
  await page.getByText("overridden by an operator").waitFor({ state: "detached" });
  await click("Drain the machine");
  await click("Drain");
  await expectShown(page.getByText(/^Done .* All consumers know\.$|not every client knows yet/));
  expect(await statuses()).toEqual(["draining", "up", "draining"]);
  await click("Close");
  await click("Undrain the machine");
  await click("Undrain");
  await expectShown(page.getByText(/^Done/));
  expect(await statuses()).toEqual(["up", "up", "up"]);
});

test("a list of thousands draws few rows, and scrolls to its last one", async (context) => {
  const { page, follower } = await openConsole(context, "#/services/many/web");
  for (const part of [1, 2]) {
    const operations = Array.from({ length: 1_000 }, (_, i) => ({
      op: "register",
      namespace: "many",
      service: "web",
      id: `w${part * 1_000 + i}`,
      host: "10.0.0.1",
      port: 80,
      ttlMs: 600_000,
      tags: Array.from(
        { length: i % 3 === 0 ? 12 : 0 },
        (_, tag) => `a-tag-that-makes-the-row-higher-${tag}`,
      ),
    }));
    await getCluster().request(follower, "POST", "/v1/batch", { operations });
  }
  await expectShown(page.getByText("all 2000 up"));
  await expect
    .poll(async () => {
      await page.evaluate(`document.querySelector(".rows").scrollIntoView({ block: "end" })`);
      return page.getByRole("button", { name: /^w2999/ }).count();
    })
    .toBe(1);
  expect(await page.locator(".rows > li").count()).toBeLessThan(50);
});

test("ids are sorted as people count", async (context) => {
  const { page, follower } = await openConsole(context, "#/services/default/counted");
  for (const id of ["n-10", "n-9", "n-1"]) await register(follower, `counted/instances/${id}`);
  await expectShown(page.getByRole("button", { name: /^n-1 / }));
  const rows = await page.locator(".rows .name").allInnerTexts();
  expect(rows.map((text) => text.split(/\s/)[0])).toEqual(["n-1", "n-9", "n-10"]);
});

test("an instance shows through which protocol it came", async (context) => {
  const { page, follower } = await openConsole(context, "#/services/default/mixed");
  await register(follower, "mixed/instances/own");
  const instance = { instanceId: "spring", app: "MIXED", hostName: "127.0.0.1", ipAddr: "127.0.0.1" };
  await getCluster().request(follower, "POST", "/eureka/apps/MIXED", {
    instance: { ...instance, status: "UP", port: { $: 80, "@enabled": "true" } },
  });
  await expectShown(page.getByRole("button", { name: /^own .* native / }));
  await page.getByRole("button", { name: /^spring .* eureka / }).click();
  await expectShown(page.getByRole("dialog").getByText("Protocoleureka"));
});

test("a character that changes the writing direction is shown, and does not reverse its row", async (context) => {
  const { page, follower } = await openConsole(context, "#/services/default/odd");
  await register(follower, "odd/instances/a1", { version: "v\u202e1" });
  await expectShown(page.getByRole("button", { name: /^a1/ }).getByText("v\\u202e1"));
});

test("a new version gets some of the calls, and the page says how many", async (context) => {
  const { page, follower } = await openConsole(context, "#/services/default/orders");
  for (const version of ["v1", "v2"]) await register(follower, `orders/instances/${version}`, { version });
  const versions = page.getByRole("region", { name: "Versions" });
  await expectShown(versions.getByText("target: 50% of calls").first());
  await versions.getByRole("button", { name: "Split the calls" }).click();
  await page.getByLabel("Percentage for version v2").fill("5");
  await expectAccessible(page);
  await page.getByRole("dialog").getByRole("button", { name: "Split the calls" }).click();
  await expectShown(page.getByText(/^Done/));
  await page.getByRole("button", { name: "Close" }).click();
  await expectShown(versions.getByText("target: 95% of calls"));
  await expectAccessible(page);
  await page.goto(follower.clientUrl);
  await expectShown(page.getByRole("link", { name: /^orders split v2: 5%/ }));
});

test("who watches sees the leader die, and another one lead", async (context) => {
  const { page, leader } = await openConsole(context, "#/cluster");
  await expectShown(page.getByText(/n\d leads in term/));
  await expectAccessible(page);
  await leader.kill();
  await expectShown(page.getByRole("heading", { name: "One more failure stops writes" }));
  await expectShown(page.getByText(`${leader.id} is down`));
  await expectShown(page.getByText(/because n\d was no longer heard/).first());
  await expectShown(page.locator(".banner.critical").getByText("Critical:"));
  await expectShown(page.locator(".problem.warning").getByText(`${leader.id} is down`));
  await expectAccessible(page);
  const dead = page.getByRole("article").filter({ has: page.getByRole("heading", { name: leader.id }) });
  await expectShown(dead.getByText(/^\d.* ago$/));
  await page.reload();
  await expectShown(dead.getByText(/^over \d.* ago$/));
});

test("a critical problem of the cluster is one sentence on every page, and a healthy cluster has none", async (context) => {
  const { page, follower, leader } = await openConsole(context, "");
  const tabs = page.getByRole("navigation", { name: "Pages" }).getByRole("link");
  const onEveryPage = async (check: () => Promise<void>): Promise<void> => {
    for (const name of await tabs.allTextContents()) {
      await tabs.getByText(name, { exact: true }).click();
      await expectShown(tabs.and(page.locator("[aria-current]")).getByText(name, { exact: true }));
      await check();
    }
  };
  const banners = page.locator(".banner.critical");
  await expectShown(page.getByText("3 of 3 members"));
  await expectShown(tabs.getByText("Keys"));
  await banners.waitFor({ state: "detached" });
  await onEveryPage(async () => expect(await banners.count()).toBe(0));

  const other = getCluster()
    .others(leader.id)
    .find(({ id }) => id !== follower.id)!;
  await other.kill();
  await expectShown(banners);
  await onEveryPage(async () => {
    expect(await page.getByText("Critical:", { exact: true }).count()).toBe(1);
    expect(await banners.textContent()).toMatch(new RegExp(`^Critical: One more failure.*${other.id}`));
  });
  await tabs.getByText("Services").click();
  await expectAccessible(page);
  await page.getByRole("link", { name: "See all problems of the cluster" }).click();
  await expectShown(page.locator(".problem").getByText(`${other.id} is down`));

  other.start();
  await banners.waitFor({ state: "detached" });
});

test("a member that is cut off says so, and so does the page when that member dies", async (context) => {
  const { page, follower } = await openConsole(context, "");
  await expectShown(page.getByRole("heading", { level: 1 }));
  const others = getCluster().others(follower.id);
  for (const other of others) await other.kill();
  await expectShown(page.getByText(`${follower.id} is cut off.`));
  await follower.kill();
  await expectShown(page.getByText(`${follower.id} does not answer.`));
  for (const { id, clientUrl } of others) {
    const link = page.getByRole("status").getByRole("link", { name: id, exact: true });
    expect(await link.getAttribute("href")).toBe(`${clientUrl}/`);
  }
});

test("an instance shows which health check fails, since when, at which member, and why", async (context) => {
  const targets = await CheckTargets.start(2);
  targets.respond = (target) => (target === 0 ? 200 : 503);
  const { page, follower } = await openConsole(context, "#/services/default/orders-db");
  for (const [i, port] of targets.ports.entries()) {
    const checks = [{ kind: "http", path: "/primary" }, { kind: "tcp" }];
    const body = { host: "127.0.0.1", port, heartbeats: false, checks };
    await getCluster().request(follower, "PUT", `/v1/services/orders-db/instances/db-${i}`, body);
  }
  const row = page.getByRole("button", { name: /^db-1 down/ });
  await expectShown(row);
  await row.click();
  const checks = page.getByRole("list", { name: "Health checks" });
  await expectShown(checks.getByText(/check http failing for .*, seen by n\d: HTTP 503 Service Unavailable/));
  await expectShown(checks.getByText(/check tcp passing for/));
  await expectAccessible(page);
});
