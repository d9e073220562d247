// Tasks of an operator that span several dialogs, namespaces or pages.

import type { Page } from "playwright-core";
import { expect, test, type TestContext } from "vitest";
import { TestCluster } from "../support/clusters/cluster.ts";
import { expectAccessible, expectShown, openPage, useBrowser } from "./browser.ts";
import { Subject } from "./every-action.ts";
import { logIn, startWithContent } from "./every-page.ts";
import { checkLayout } from "./layout.ts";

useBrowser();
const getCluster = TestCluster.forFile({ size: 1 });

async function begin(context: TestContext, name: string) {
  const [page, subject] = [await openPage(context, { mayFail: true }), new Subject(getCluster(), name)];
  for (const id of ["a1", "a2"]) await subject.register(id);
  const url = getCluster().member("n1").clientUrl;
  const dialog = page.getByRole("dialog");
  return { page, subject, url, dialog, status: dialog.getByRole("status") };
}

const click = (page: Page, name: string | RegExp) => page.getByRole("button", { name, exact: true }).click();

test("a new weight keeps an instance out of service, with its reason and its end", async (context) => {
  const { page, subject, url, dialog, status } = await begin(context, "disk");
  await subject.override({ status: "down", reason: "bad disk", endsInMs: 600_000 });
  await page.goto(`${url}/#/services/default/disk`);
  await click(page, /^a1/);
  await dialog.getByText("Change weight").click();
  await dialog.getByLabel("Weight", { exact: true }).fill("3");
  await checkLayout(page, "weight-keeps", "Its override keeps status down.");
  await click(page, "Change weight");
  await expectShown(status.getByText(/^Done/));
  expect(await subject.send("GET", "instances/a1")).toMatchObject({
    instance: { override: { status: "down", weight: 3, reason: "bad disk", endsInMs: expect.any(Number) } },
  });
});

test("a change that the page has not heard of is not replaced", async (context) => {
  const { page, subject, url, dialog, status } = await begin(context, "race");
  await subject.override({ weight: 2, reason: "large" });
  await page.goto(`${url}/#/services/default/race`);
  await click(page, /^a1/);
  await dialog.getByText("End the override").click();
  await page.route(/\/override/, async (route) => {
    await subject.override({ status: "down", reason: "bad disk" });
    await route.continue();
  });
  await click(page, "End the override");
  await expectShown(status.getByText(/^Nothing was changed\. It has changed meanwhile/));
  await expectShown(dialog.getByText("Now: status down (bad disk)"));
  expect(await subject.state()).toBe("a1 down, a2 up");
});

test("a drain goes on when instances leave, and its wait can be resumed", async (context) => {
  const { page, subject, url, status } = await begin(context, "roll");
  await subject.register("a3");
  const poll = () => fetch(`${url}/text/roll`);
  await poll();
  await page.route("**/a3/drain", async (route) => {
    await subject.send("DELETE", "instances/a3");
    await route.continue();
  });
  await page.goto(`${url}/#/services/default/roll`);
  await click(page, "Drain version v1");
  await click(page, "Drain");
  await expectShown(status.getByText(/^Waiting up to .* for 1 consumer/));
  await page.keyboard.press("Escape");
  await checkLayout(page, "drained-version", "Wait for consumers");
  await click(page, "Wait for consumers of version v1");
  await click(page, "Wait for consumers");
  await expectShown(status.getByText(/^Waiting up to .* for 1 consumer/));
  const [last] = (await subject.instances()).toSorted((left, right) => right.revision - left.revision);
  await subject.send("DELETE", `instances/${last!.id}`);
  await poll();
  await expectShown(status.getByText(/^Done.* All consumers know\.$/));
});

test("a drain does not judge its result by old data", async (context) => {
  const { page, subject, url, dialog, status } = await begin(context, "stale");
  await page.goto(`${url}/#/services/default/stale`);
  await click(page, "Drain version v1");
  await page.route(/\/v1\/watch/, (route) => route.fulfill({ status: 503, json: { detail: "No room." } }));
  // The page reopens its watch after this event.
  await page.evaluate(`document.dispatchEvent(new Event("visibilitychange"))`);
  await expectShown(dialog.getByText(/Old data:/));
  await click(page, "Drain");
  await expectShown(status.getByText(/^This page has old data, so it cannot check the result\./));
  expect(await subject.state()).toBe("a1 draining, a2 draining");
  await page.unrouteAll();
  await dialog.getByText(/Old data:/).waitFor({ state: "detached" });
  await click(page, "Drain");
  await expectShown(status.getByText(/^Done/));
});

test("a drain takes back its success when another instance registers", async (context) => {
  const { page, subject, url, status } = await begin(context, "late");
  await page.goto(`${url}/#/services/default/late`);
  await click(page, "Drain version v1");
  await click(page, "Drain");
  await expectShown(status.getByText(/^Done.* All consumers know\.$/));
  await subject.register("a3");
  await expectShown(status.getByText(/^late\/a3 is up, and not drained\./));
  await click(page, "Drain");
  await expectShown(status.getByText(/^Done/));
  expect(await subject.state()).toBe("a1 draining, a2 draining, a3 draining");
});

test("a drain without a majority gives the cause once for all its instances", async (context) => {
  const page = await openPage(context, { mayFail: true });
  const cluster = await TestCluster.prepare({ size: 3 });
  for (const member of cluster.members) member.start();
  await cluster.ready();
  const subject = new Subject(cluster, "alone");
  for (const id of ["a1", "a2"]) await subject.register(id);
  await page.goto(`${cluster.member("n1").clientUrl}/#/services/default/alone`);
  await click(page, "Drain version v1");
  for (const id of ["n2", "n3"]) await cluster.member(id).kill();
  await expectShown(page.getByText(/n1 is cut off/).first());
  await click(page, "Drain");
  const status = page.getByRole("dialog").getByRole("status");
  await expectShown(status.getByText(/^2 of 2 requests failed\./));
  expect(await status.innerText()).toMatch(
    /^[^.]+\. The change waited \d+ ms and no leader was found[^.]*\.$/,
  );
});

test("a split of over 100% is refused in a sentence", async (context) => {
  const { page, subject, url, status } = await begin(context, "over");
  await subject.register("a3", { version: "v2" });
  await page.goto(`${url}/#/services/default/over`);
  await click(page, "Split the calls");
  await page.getByLabel("Percentage for version v1").fill("95");
  await page.getByLabel("Percentage for version v2").fill("50");
  await page.keyboard.press("Enter");
  await expectShown(status.getByText("The split must have percentages that are at most 100 together."));
});

test("a machine shows its other namespaces, and its drain and undrain name what they leave and end", async (context) => {
  const { page, subject, url, dialog, status } = await begin(context, "shared");
  for (const host of ["shared", "only-ops"])
    await subject.send("PUT", `/v1/namespaces/ops/services/log/instances/at-${host}`, {
      host,
      port: 514,
      ttlMs: 600_000,
    });
  await subject.drain("a1", "corrupt queue, keep out");
  await page.goto(`${url}/#/machines?q=only-ops`);
  await expectShown(page.getByRole("link", { name: /^only-ops \(namespace ops\)/ }));
  await page.goto(`${url}/#/machines/default/shared`);
  await checkLayout(page, "shared-machine", "shared (namespace ops)");
  await expectAccessible(page);
  await click(page, "Drain the machine");
  await checkLayout(page, "shared-drain", "Other namespaces still use this machine");
  await dialog.getByLabel("Reason (optional)").fill("new kernel");
  await click(page, "Drain");
  await expectShown(status.getByText(/^Done.* still use this machine: log\/at-shared in ops\./));
  await click(page, "Close");
  await click(page, "Undrain the machine");
  await expectShown(
    dialog.getByRole("listitem").filter({ hasText: /corrupt queue, keep out\s*shared\/a1$/ }),
  );
});

test("the split of a service without instances can be seen and ended", async (context) => {
  const { page, subject, url, dialog, status } = await begin(context, "idle");
  await subject.split(100);
  for (const id of ["a1", "a2"]) await subject.send("DELETE", `instances/${id}`);
  await page.goto(`${url}/#/services/default/idle`);
  await expectShown(page.getByText("set to 100%"));
  await click(page, "Split the calls");
  await dialog.getByText("End the split").click();
  await click(page, "End the split");
  await expectShown(status.getByText(/^Done/));
  expect(await subject.state()).toBe("");
});

test("removals have their own times, a cut count says so, and a search finds an old event by the words of its row", async (context) => {
  const { page, subject, url } = await begin(context, "old");
  const place = { namespace: "busy", host: "10.0.0.1", port: 80 };
  const batch = (operations: readonly object[]) => subject.send("POST", "/v1/batch", { operations });
  await batch([{ op: "register", ...place, service: "mail", id: "m1", ttlMs: 1_000 }]);
  await page.goto(`${url}/#/services/busy`);
  await expectShown(page.getByText("1 expired, 0 deregistered"));
  const keys = Array.from({ length: 300 }, (_, i) => ({ namespace: "busy", service: "web", id: `w${i}` }));
  await batch(keys.map((key) => ({ op: "register", ...place, ...key, ttlMs: 600_000 })));
  // The page hears of these removals five minutes after the member's time.
  await page.clock.setSystemTime(Date.now() + 300_000);
  await batch(keys.map((key) => ({ op: "deregister", ...key })));
  await checkLayout(page, "removals-cut", "1 expired, at least 200 deregistered");
  await expectShown(page.getByText(/^web, deregistered 5m.* ago/).first());

  await page.goto(`${url}/#/history/busy?q=expired`);
  await expectShown(page.getByRole("listitem").filter({ hasText: "mail/m1 expired" }));
  await page.goto(`${url}/#/services/busy/mail/history?q=registered`);
  await expectShown(page.getByRole("listitem").filter({ hasText: "m1 registered" }));
});

test("without the history, no page claims that something is not in it", async (context) => {
  const { page, url } = await begin(context, "blind");
  await page.route(/\/history\?/, (route) => route.abort());
  await page.goto(`${url}/#/services/default/blind?q=b7`);
  await expectShown(page.getByText("The history has not been read."));
  await page.goto(`${url}/#/history`);
  await expectShown(page.getByText("The history cannot be read. The member does not answer."));
});

test("a search of the history may be too long, also in the middle of a character", async (context) => {
  const { page, url } = await begin(context, "long");
  await page.goto(`${url}/#/history`);
  await page.getByLabel("Search the history").fill(`${"a".repeat(255)}😀`);
  await expectShown(page.getByText("No events match."));
});

test("a token for some services is not told that the cluster has no link", async (context) => {
  const page = await openPage(context, { mayFail: true });
  const { send, url } = await startWithContent();
  const { token } = await send("POST", "/v1/tokens", { name: "shop", grants: { read: ["services:shop-"] } });
  await page.goto(`${url}/#/links`);
  await logIn(page, token as string);
  await checkLayout(page, "links-limited", "The token shop may not read links.");
  expect(await page.getByText("This cluster has no").count()).toBe(0);
});

test("the first steps for Node say how to install the client", async (context) => {
  const { page, url } = await begin(context, "first");
  await page.goto(`${url}/#/services/nothing`);
  await page.getByRole("tab", { name: "Node" }).click();
  await expectShown(page.getByText(/npm install \S+rollcall-client/));
  await checkLayout(page, "first-steps-node", "npm install");
});
