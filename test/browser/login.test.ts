// People sign in to the console at a real OpenID provider. The members are behind a balancer, below a path.

import { readFileSync, writeFileSync } from "node:fs";
import type { Page } from "playwright-core";
import { expect, test, type TestContext } from "vitest";
import type { Json } from "../../src/api/types.ts";
import { steadyLeader, TestCluster } from "../support/clusters/cluster.ts";
import { certificatesFor } from "../support/machine/certificates.ts";
import { TestIssuer } from "../support/targets/issuer.ts";
import { expectAccessible, expectShown, openPage, useBrowser } from "./browser.ts";
import { checkLayout } from "./layout.ts";
import { startProxy } from "./proxy.ts";

useBrowser();

const prefix = "/registry";
const servicePage = "#/services/default/web";
const ended = "Your login has expired or was ended.";

/** Everybody but the stranger may log in as `shop`, and grace also as `viewer`. */
const rules = [
  { when: [{ claim: "groups", contains: "shop" }], token: "shop" },
  { when: [{ claim: "sub", equals: "grace" }], token: "viewer" },
];

async function setUp(context: TestContext, size = 1) {
  const page = await openPage(context, { mayFail: true });
  const cluster = await TestCluster.prepare({ size, flags: steadyLeader });
  /** The steps of sign-ins, as the balancer has passed them on. */
  const steps: { readonly path: string; readonly member: string; readonly hasToken: boolean }[] = [];
  let turn = 0;
  const port = await startProxy(({ method, url = "", headers }) => {
    if (!url.startsWith(`${prefix}/`)) return null;
    const path = url.slice(prefix.length);
    const isStep = method === "POST" && ["/v1/sign-in", "/v1/login"].includes(path);
    // The steps take turns among themselves, so that no member gets two in a row.
    const member = cluster.members[(isStep ? steps.length : turn++) % size]!;
    if (isStep) steps.push({ path, member: member.id, hasToken: headers.authorization !== undefined });
    return { port: Number(new URL(member.clientUrl).port), path };
  });
  const url = `http://127.0.0.1:${port}${prefix}/`;
  const issuer = await TestIssuer.start({ consoleUrls: [url] });
  const flags = withIssuer(cluster, issuer.entry({ rules }));
  for (const member of cluster.members) member.start(flags);
  const leader = cluster.member(await cluster.ready());

  const asAdmin = async <Body>(method: string, path: string, body?: object): Promise<Body> => {
    const response = await cluster.request<Body>(leader, method, path, body);
    expect(response.status, JSON.stringify(response.body)).toBeLessThan(300);
    return response.body;
  };
  await asAdmin("POST", "/v1/tokens", { name: "shop", grants: { write: ["services"] } });
  await asAdmin("POST", "/v1/tokens", { name: "viewer", grants: { read: ["services"] } });
  await asAdmin("PUT", "/v1/services/web/instances/a1", { host: "10.0.0.1", port: 80, ttlMs: 600_000 });
  const logins = async (): Promise<readonly string[]> =>
    (await asAdmin<Json<"logins">>("GET", "/v1/logins")).logins.map(
      ({ person, token }) => `${person.id} ${token}`,
    );
  await page.goto(url + servicePage);
  return { page, url, cluster, issuer, steps, asAdmin, logins };
}

/** Returns the flags for the members. */
function withIssuer(cluster: TestCluster, entry: object): Readonly<Record<string, string>> {
  const flags = cluster.useTokens();
  const file = flags["auth-tokens-file"]!;
  const withTokens = JSON.parse(readFileSync(file, "utf8")) as object;
  writeFileSync(file, JSON.stringify({ ...withTokens, issuers: [entry] }));
  return flags;
}

function click(page: Page, name: string): Promise<void> {
  return page.getByRole("button", { name, exact: true }).click();
}

async function signIn(page: Page, name: string, button = "Sign in with corp"): Promise<void> {
  await click(page, button);
  await page.getByLabel("Name").fill(name);
  await click(page, "Continue");
}

function expectSignedIn(page: Page, name: string, token = "shop"): Promise<void> {
  return expectShown(page.getByRole("banner").getByText(`${name}@example.com as ${token}`));
}

function expectNotice(page: Page, text: string): Promise<void> {
  return expectShown(page.getByRole("alert").getByText(text));
}

function keptInTab(page: Page): Promise<string[]> {
  return page.evaluate("Object.keys(sessionStorage)");
}

test("a person signs in at three members, drains an instance, and is named in its history and the audit trail", async (context) => {
  const { page, url, steps } = await setUp(context, 3);
  await page.getByLabel("Token", { exact: true }).fill("a-stale-token");
  await click(page, "Log in");
  await expectShown(page.getByText(/does not know the token/));
  await checkLayout(page, "sign-in", "Sign in with corp");
  await expectAccessible(page);
  await signIn(page, "ada");
  await expectSignedIn(page, "ada");
  expect(page.url()).toBe(url + servicePage);
  await page.reload();
  await expectSignedIn(page, "ada");
  expect(steps).toEqual([
    { path: "/v1/sign-in", member: "n1", hasToken: false },
    { path: "/v1/login", member: "n2", hasToken: false },
  ]);
  expect(await page.getByRole("button", { name: "Change token" }).count()).toBe(0);

  await page.getByRole("button", { name: /^a1/ }).click();
  await click(page, "Drain");
  await expectShown(page.getByText(/^Done/));
  await click(page, "Close");
  await page.getByRole("navigation", { name: "This service" }).getByRole("link", { name: "History" }).click();
  await expectShown(page.getByRole("listitem").getByText("by ada@example.com (corp:ada) as shop"));

  await page.getByRole("link", { name: "Audit" }).click();
  await page.getByLabel("Kind").selectOption("instances");
  await page.getByLabel("Search the audit trail").fill("by:ada@example.com");
  await expectShown(
    page.getByRole("row", { name: /instance\.drain .*web\/a1 ada@example\.com \(corp:ada\) as shop/ }),
  );
  await checkLayout(page, "audit-person", "instance.drain");
  await expectAccessible(page);
});

test("a person signs in with TLS to the balancer, the members and the issuer, and the client's secret stays at the members", async (context) => {
  const page = await openPage(context, { mayFail: true });
  const { file, of } = certificatesFor("n1", "n2", "n3", "balancer", "issuer");
  const cluster = await TestCluster.prepare({ flags: steadyLeader });
  let turn = 0;
  const port = await startProxy(
    ({ url = "" }) => ({ port: Number(new URL(cluster.members[turn++ % 3]!.clientUrl).port), path: url }),
    of("balancer"),
  );
  const [url, clientSecret] = [`https://127.0.0.1:${port}/`, "the-secret-of-the-client"];
  const issuer = await TestIssuer.start({ consoleUrls: [url], clientSecret, tls: of("issuer") });
  writeFileSync(file("secret"), clientSecret);
  const signInAt = { consoleUrls: [url], clientSecretFile: file("secret") };
  const flags = withIssuer(cluster, issuer.entry({ caFile: file("ca.crt"), signIn: signInAt }));
  for (const member of cluster.members)
    member.start({
      ...flags,
      "tls-cert-file": file(`${member.id}.crt`),
      "tls-key-file": file(`${member.id}.key`),
    });
  const areReady = () =>
    Promise.all(cluster.members.map(async () => (await page.request.get(`${url}readyz`)).ok()));
  await expect.poll(areReady, { timeout: 60_000 }).toEqual([true, true, true]);
  const data = { name: "shop", grants: { write: ["services"] } };
  await page.request.post(`${url}v1/tokens`, {
    data,
    headers: { authorization: `Bearer ${cluster.token}` },
    failOnStatusCode: true,
  });

  const seen: string[] = [];
  await page.route(`${url}v1/{sign-in,login}`, async (route) => {
    const response = await route.fetch();
    seen.push(await response.text());
    await route.fulfill({ response });
  });
  await page.goto(url);
  await signIn(page, "ada");
  await expectSignedIn(page, "ada");
  await page.reload();
  await expectSignedIn(page, "ada");
  expect(seen.join()).toContain("ada@example.com");
  expect(seen.join()).not.toContain(clientSecret);
  await click(page, "Sign out");
  await expectShown(page.getByRole("button", { name: "Sign in with corp" }));
});

test("a person whom no rule admits is told which claim did not match", async (context) => {
  const { page, url, logins } = await setUp(context);
  await signIn(page, "stranger");
  await expectNotice(page, '(corp:stranger): the claim "groups" does not match');
  await checkLayout(page, "sign-in-refused", "Sign in with corp");
  await expectAccessible(page);
  expect([page.url(), await keptInTab(page), await logins()]).toEqual([url + servicePage, [], []]);
});

test("a person who waits at the login page is not told to send a header", async (context) => {
  const { page } = await setUp(context);
  await signIn(page, "stranger");
  await expectShown(page.getByRole("button", { name: "Sign in with corp" }));
  await page.clock.setFixedTime(Date.now() + 60_000);
  await click(page, "Dismiss");
  await page.getByRole("button", { name: "Dismiss" }).waitFor({ state: "detached" });
  expect(await page.getByText("Authorization: Bearer").count()).toBe(0);
});

test("the refusal of an issuer is shown as text", async (context) => {
  const { page, url, issuer } = await setUp(context);
  await click(page, "Sign in with corp");
  await expectShown(page.getByLabel("Name"));
  const state = new URL(
    issuer.asked.find((path) => path.includes("state="))!,
    issuer.url,
  ).searchParams.get("state")!;
  const refusal = { error: "access_denied", error_description: "<b>not today</b>", state, iss: issuer.url };
  await page.goto(`${url}?${new URLSearchParams(refusal).toString()}`);
  await expectNotice(page, "the issuer said access_denied (<b>not today</b>)");
});

test("a return with a wrong state, or without a sign-in, logs nobody in", async (context) => {
  const { page, url, issuer, steps, logins } = await setUp(context);
  await click(page, "Sign in with corp");
  await expectShown(page.getByLabel("Name"));
  const back = await issuer.signIn(issuer.url + issuer.asked.find((path) => path.includes("state="))!);
  const wrong = new URL(back);
  wrong.searchParams.set("state", "another");
  // The first return uses up the sign-in of the tab.
  for (const address of [wrong, back]) {
    await page.goto(address.href);
    await expectNotice(page, "This tab did not begin that sign-in");
    expect(page.url().split("#")[0]).toBe(url);
  }
  expect(steps.map(({ path }) => path)).toEqual(["/v1/sign-in"]);
  expect([await keptInTab(page), await logins()]).toEqual([[], []]);
});

test("a console at an address that is not configured says where to sign in", async (context) => {
  const { page, url, cluster } = await setUp(context);
  await page.goto(cluster.member("n1").clientUrl);
  await click(page, "Sign in with corp");
  await expectShown(page.getByRole("status").getByText(`Open the console at ${url}`));
  await checkLayout(page, "sign-in-elsewhere", "Signing in is not set up");
});

test("an administrator ends the logins of a person, whose open page offers to sign in again", async (context) => {
  const { page, url, cluster, issuer, asAdmin, logins } = await setUp(context);
  await signIn(page, "ada");
  await expectSignedIn(page, "ada");
  const job = "repo:example-commerce/payment-reporting-backend-for-frontend:ref:refs/heads/main";
  await asAdmin("POST", "/v1/login", { jwt: await issuer.jwt({ sub: job, email: undefined }) });

  const admin = await openPage(context, { mayFail: true });
  await admin.goto(`${url}#/audit/logins`);
  await admin.getByLabel("Token", { exact: true }).fill(cluster.token!);
  await click(admin, "Log in");
  await checkLayout(admin, "audit-logins", job);
  await admin.getByRole("link", { name: "Logins" }).click();
  await checkLayout(admin, "logins", "End all logins");
  await expectAccessible(admin);
  admin.once("dialog", (question) => void question.dismiss());
  await click(admin, "End all logins of ada@example.com");
  admin.on("dialog", (question) => void question.accept());
  // If the page noticed that `useToken` has changed its rights, it would leave the list before the click.
  const headers = { authorization: `Bearer ${cluster.token}` };
  await admin.route("**/v1/whoami", (route) =>
    route.continue({ headers: { ...route.request().headers(), ...headers } }),
  );
  const useToken = (token: string) => admin.evaluate(`sessionStorage.setItem("rollcall-token", "${token}")`);
  const endJob = admin.getByRole("button", { name: `End all logins of corp:${job}` });
  // The list stays as it is, and so gets out of date.
  const list = (await cluster.request(cluster.member("n1"), "GET", "/v1/logins")).body;
  await admin.route("**/v1/logins", (route) => route.fulfill({ json: list }));
  await useToken(await page.evaluate<string>(`sessionStorage.getItem("rollcall-token")`));
  await endJob.click();
  await expectShown(admin.getByRole("status").getByText(/admin/));
  await useToken(cluster.token!);
  await endJob.click();
  await expectShown(admin.getByRole("status").getByText(/have ended/));
  await endJob.click();
  await expectShown(admin.getByRole("status").getByText(/has no such login/));
  await admin.unroute("**/v1/logins");
  await admin.getByRole("row", { name: job }).waitFor({ state: "detached" });
  expect(await logins()).toEqual(["corp:ada shop"]);
  await click(admin, "End all logins of ada@example.com");
  await expectShown(admin.getByText("Nobody is logged in."));

  await expectNotice(page, ended);
  await signIn(page, "ada");
  await expectSignedIn(page, "ada");
  expect(page.url()).toBe(url + servicePage);
});

test("a person whom two rules admit changes the token, which ends the former login", async (context) => {
  const { page, url, steps, logins } = await setUp(context);
  await signIn(page, "grace");
  await checkLayout(page, "signed-in", "grace@example.com as shop");
  await expectAccessible(page);
  await click(page, "Change token");
  await checkLayout(page, "change-token", "Sign in as viewer");
  await expectAccessible(page);
  await signIn(page, "grace", "Sign in as viewer");
  await expectSignedIn(page, "grace", "viewer");
  expect([page.url(), await logins()]).toEqual([url + servicePage, ["corp:grace viewer"]]);
  expect(steps.filter(({ hasToken }) => hasToken)).toEqual([]);
});

test("signing out ends the login, and the tab forgets it even if no member answers", async (context) => {
  const { page, cluster, logins } = await setUp(context);
  await signIn(page, "ada");
  await click(page, "Sign out");
  await expectShown(page.getByRole("button", { name: "Sign in with corp" }));
  await expect.poll(logins, { timeout: 30_000 }).toEqual([]);
  expect(await page.getByRole("button", { name: "Dismiss" }).count()).toBe(0);

  await signIn(page, "ada");
  await expectSignedIn(page, "ada");
  await cluster.member("n1").kill();
  await click(page, "Sign out");
  await expectNotice(page, "the cluster did not confirm its end");
  expect(await keptInTab(page)).toEqual([]);
});

test("with anonymous grants a visitor signs in, and can read on after the login has ended", async (context) => {
  const { page, asAdmin } = await setUp(context);
  await asAdmin("PUT", "/v1/anonymous", { grants: { read: ["services"] }, networks: ["127.0.0.0/8"] });
  await expectShown(page.getByText("10.0.0.1:80"));
  await click(page, "Log in");
  await signIn(page, "ada");
  await expectSignedIn(page, "ada");
  await asAdmin("DELETE", "/v1/logins/corp:ada");
  await expectNotice(page, ended);
  await expectShown(page.getByRole("button", { name: "Sign in with corp" }));
  await click(page, "Go on without a token");
  await expectShown(page.getByText("10.0.0.1:80"));
});
