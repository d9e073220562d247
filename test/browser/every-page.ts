/** A member with something on every page of the console. The type of `pages` makes a new page name its content here. */

import type { Page } from "playwright-core";
import { expect, type TestContext } from "vitest";
import { keyPath } from "../../src/api/key-stores.ts";
import { accessRights, grantKinds } from "../../src/base/lib/access-token.ts";
import { writeRoute, type Route } from "../../src/console/route.ts";
import { TestCluster } from "../support/clusters/cluster.ts";
import { expectShown, openPage } from "./browser.ts";

/** For each page: its address, and a text that it has from the cluster. The manual has none. */
const pages: Readonly<Record<Exclude<Route["page"], "manual">, readonly [Partial<Route>, string | RegExp]>> =
  {
    services: [{}, "pay-api"],
    service: [{ service: "pay-api" }, "10.0.0.7"],
    machines: [{}, "10.0.0.7"],
    history: [{}, "pay-api/a0"],
    keys: [{ item: ["etcd"] }, "feature-flag"],
    configurations: [{}, "shop.yaml"],
    cluster: [{}, /in term \d+/],
    links: [{}, "This cluster has no"],
    tokens: [{}, "until it is revoked"],
    logins: [{}, "Nobody is logged in"],
    audit: [{}, "token.add"],
  };

const everything = Object.fromEntries(
  accessRights.map((right) => [right, grantKinds.filter((kind) => right === "read" || kind !== "audit")]),
);

export interface Tab {
  readonly name: Route["page"];
  readonly page: Page;
  readonly content: string | RegExp;
}

/** `secret` is that of the stored token `ada`, which may do everything. */
export async function startWithContent(size = 1) {
  const cluster = await TestCluster.prepare({ size });
  const flags = cluster.useTokens();
  for (const one of cluster.members) one.start(flags);
  await cluster.ready();
  const member = cluster.member("n1");
  const send = async (method: string, path: string, body?: object): Promise<Record<string, unknown>> => {
    const response = await cluster.request(member, method, path, body);
    expect(response.status, JSON.stringify(response.body)).toBeLessThan(300);
    return response.body;
  };
  const instance = { op: "register", service: "pay-api", host: "10.0.0.7", ttlMs: 3_600_000 };
  const operations = Array.from({ length: 30 }, (_, i) => ({ ...instance, id: `a${i}`, port: 8_000 + i }));
  await send("POST", "/v1/batch", { operations });
  await send("PUT", keyPath("etcd", "feature-flag"), { value: "on" });
  await send("PUT", "/v1/configurations/DEFAULT_GROUP/shop.yaml", { content: "limit: 1\n" });
  const { token } = await send("POST", "/v1/tokens", { name: "ada", grants: everything });
  return { cluster, member, flags, send, url: member.clientUrl, secret: token as string };
}

export async function logIn(page: Page, secret: string): Promise<void> {
  await page.getByLabel("Token", { exact: true }).fill(secret);
  await page.getByRole("button", { name: "Log in" }).click();
  await expectShown(page.getByRole("button", { name: /^Log out/ }));
}

/** One tab for each page, each showing its content. */
export async function openEveryPage(test: TestContext, url: string, secret: string): Promise<readonly Tab[]> {
  const tabs: Tab[] = [];
  for (const [key, [route, content]] of Object.entries(pages)) {
    const [name, page] = [key as Route["page"], await openPage(test, { mayFail: true })];
    await page.goto(`${url}/${writeRoute({ ...route, page: name })}`);
    await logIn(page, secret);
    await expectShown(page.getByRole("main").getByText(content).first());
    tabs.push({ name, page, content });
  }
  return tabs;
}
