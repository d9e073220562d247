// Every page and dialog with real data, on a desktop and on a phone. With CONSOLE_PICTURES=FOLDER it also takes pictures.

import { readdirSync } from "node:fs";
import { expect, test } from "vitest";
import { configurationPath } from "../../src/api/configurations.ts";
import { writeRoute, type Route } from "../../src/console/route.ts";
import { linkContext, startLink } from "../links/in-process.ts";
import { startRollcall } from "../links/move.ts";
import { protocols } from "../links/protocols.ts";
import { steadyLeader, TestCluster } from "../support/clusters/cluster.ts";
import { expectShown, openPage, useBrowser } from "./browser.ts";
import { checkLayout, layoutFaults, screens } from "./layout.ts";
import { fillWithRealData, longConfiguration, longKey, longMachine, longService, yaml } from "./real-data.ts";

useBrowser();

test("no text overlaps or is cut off, on any page or dialog", { timeout: 300_000 }, async (context) => {
  const page = await openPage(context, { mayFail: true });
  page.on("dialog", (question) => void question.accept());
  const cluster = await TestCluster.prepare({ flags: steadyLeader });
  const flags = cluster.useTokens();
  for (const one of cluster.members) one.start(flags);
  await cluster.ready();
  const member = cluster.member("n1");
  const old = await startRollcall("consul");
  await protocols.consul.provide(old.at, 1);
  startLink(linkContext(member.clientUrl, "consul-eu-central-1", { token: cluster.token }), {
    url: `consul://${old.at}`,
  });
  await fillWithRealData(cluster);

  const visit = async (name: string, route: Partial<Route>, text: string | RegExp): Promise<void> => {
    await page.goto(`${member.clientUrl}/${writeRoute(route)}`);
    await checkLayout(page, name, text);
  };
  const click = (name: string | RegExp): Promise<void> => page.getByRole("button", { name }).first().click();
  const open = async (name: string, button: string | RegExp, text: string | RegExp): Promise<void> => {
    await click(button);
    for (const summary of await page.locator("summary").all()) await summary.click();
    await checkLayout(page, name, text);
    await click("Close");
  };

  await page.goto(member.clientUrl);
  await click("Log in");
  await checkLayout(page, "login", "asks for a token");
  await page.getByLabel("Token", { exact: true }).fill(cluster.token!);
  await click("Log in");
  await expectShown(page.getByText("1 of 10 up"));
  await visit("services", {}, /^newsletter, expired/);
  await visit("long-service-found", { search: "Shipment" }, longService);
  await visit("long-service", { page: "service", service: longService, item: ["history"] }, "registered");
  await visit("consumers", { page: "service", service: "payment-gateway", item: ["consumers"] }, "Last read");
  await visit("service", { page: "service", service: "payment-gateway" }, "target:");
  await open("version-drain", /^Drain version/, "Clients send no new requests");
  await open("instance", /^payment-gateway-.* down/, "management.port");
  await open("split", "Split the calls", "Percentage for version");
  await visit("machines", { page: "machines" }, /\d+ machines/);
  await visit("machine", { page: "machines", item: [longMachine] }, longService);
  await open("machine-drain", "Drain the machine", "will have no instance that is up");
  await visit("history", { page: "history", item: ["removals"] }, "not renewed");
  await page.getByLabel("Which events").selectOption("All events");
  await checkLayout(page, "history-all", "registered");
  await visit("keys", { page: "keys", item: ["consul"], search: "config/" }, "ads-api/");
  await visit(
    "folder",
    { page: "keys", item: ["consul"], search: longKey.slice(0, longKey.lastIndexOf("/") + 1) },
    "hikari",
  );
  await open("new-key", "New key", "New Consul key");
  await open("delete-folder", "Delete folder", "To be deleted");
  await visit("keys-found", { page: "keys", item: ["consul"], search: "hikari" }, longKey);
  await visit("key", { page: "keys", item: ["consul", longKey] }, '"enabled"');
  await visit("configurations", { page: "configurations" }, longConfiguration);
  await open("new-configuration", "New configuration", "Data id");
  const [exported] = await Promise.all([page.waitForEvent("download"), click("Export")]);
  await open("import", "Import", "Into the namespace");
  await visit(
    "configuration",
    { page: "configurations", item: ["DEFAULT_GROUP", longConfiguration] },
    "jdbc:",
  );
  await page.getByLabel("Content").fill(`${yaml}retries: [3`);
  const theirs = { content: yaml.replace("limit: 20", "limit: 50"), type: "yaml" };
  await cluster.request(
    member,
    "PUT",
    configurationPath({ group: "DEFAULT_GROUP", dataId: longConfiguration }),
    theirs,
  );
  await expectShown(page.getByText("Invalid YAML"));
  await click("Publish");
  await checkLayout(page, "conflict", "Their change");
  await click("Close");
  await click("Import");
  await page.getByLabel(/^A ZIP/).setInputFiles(await exported.path());
  await click("Compare");
  await checkLayout(page, "import-compared", "What the import changes");
  await click("Close");
  await visit("cluster", { page: "cluster" }, "@anonymous");
  await open("transfer", "Make leader", "Leadership transfer");
  await visit("links", { page: "links" }, "Providers left");
  await visit("tokens", { page: "tokens" }, "ads-deployment");
  await open("new-token", "New token", "For each right");
  await visit(
    "token",
    { page: "tokens", item: ["recommendation-deployment-pipeline-production"] },
    "After a rotation",
  );
  await open("secret", "Rotate", "Copy it now");
  await visit("audit", { page: "audit" }, "token.rotate");
  await page.keyboard.press("?");
  await checkLayout(page, "shortcuts", "Keyboard shortcuts");
  await click("Close");
  await visit("first-steps", { namespace: "empty" }, "Register your first instance");
  await visit("manual", { page: "manual" }, "Rollcall manual");
  for (const file of readdirSync(new URL("../../src/manual", import.meta.url)).filter(
    (name) => name !== "README.md",
  )) {
    const name = file.replace(/\.md$/, "");
    await page.goto(`${member.clientUrl}/${writeRoute({ page: "manual", item: [name] })}`);
    await expectShown(page.locator(`.contents [aria-current][href$="/${name}"]`));
    await checkLayout(page, `manual-${name}`, "Manual");
  }
  await visit("services-again", {}, "payment-gateway");
  for (const one of cluster.members) await one.kill();
  await checkLayout(page, "banner", "Look at another member");
});

test("the check finds a version below its row, a key over its value, and a zone and a name that are cut off", async (context) => {
  const page = await openPage(context, { mayFail: true });
  const { url, cluster } = await startRollcall();
  const id = "payment-gateway-7d9f8c6b5-1ip8n";
  await cluster.request(cluster.member("n1"), "PUT", `/v1/services/pay/instances/${id}`, {
    host: "10.0.0.1",
    port: 80,
    ttlMs: 600_000,
    version: "2.4.1",
    zone: "eu-central-1a",
    metadata: { "management.port": "8081" },
  });
  const faultsWith = async (css: string): Promise<string[]> => {
    expect(await layoutFaults(page)).toEqual([]);
    await page.evaluate(
      `document.adoptedStyleSheets = [new CSSStyleSheet()]; document.adoptedStyleSheets[0].replaceSync(${JSON.stringify(css)})`,
    );
    const faults = await layoutFaults(page);
    await page.evaluate("document.adoptedStyleSheets = []");
    return faults;
  };
  const cutAt = (width: string): string =>
    `{ width: ${width}; overflow: hidden; white-space: nowrap; text-overflow: ellipsis }`;
  await page.goto(url);
  await expectShown(page.getByText("2.4.1"));
  expect(await faultsWith(".summary { height: 50px } .labels { margin-top: 2.75rem }")).toContain(
    '"2.4.1" leaves its box',
  );
  await page.getByRole("link", { name: /^pay/ }).click();
  await expectShown(page.getByText("eu-central-1a"));
  expect(await faultsWith(`.zone ${cutAt("5rem")}`)).toEqual(['"eu-central-1a" is cut off']);
  await page.setViewportSize(screens[1]!);
  expect(await faultsWith(`.instance .name ${cutAt("12rem")}`)).toContain(`"${id}" is cut off`);
  expect(await faultsWith("nav { flex-wrap: nowrap; overflow-x: auto }")).toContain('"Manual" is cut off');
  await page.getByRole("button", { name: id }).click();
  await expectShown(page.getByText("management.port"));
  expect(await faultsWith(".facts { grid-template-columns: 5rem 1fr; overflow-wrap: normal }")).toContain(
    '"8081" overlaps "management.port"',
  );
  await page.goto(`${url}/#/services/empty`);
  await expectShown(page.getByText("curl -X PUT"));
  expect(await faultsWith(".code pre { white-space: pre; overflow-x: auto }")).toEqual([
    expect.stringMatching(/^"Copy" overlaps "curl/),
  ]);
});
