// Every write of every dialog for keys and configurations, while something goes wrong: somebody else changes or deletes
// the object, the response is lost, or the member dies.

import { readdirSync, readFileSync } from "node:fs";
import type { Page } from "playwright-core";
import { expect, test, type TestContext } from "vitest";
import { keyPath } from "../../src/api/key-stores.ts";
import { TestCluster } from "../support/clusters/cluster.ts";
import { expectShown, openPage, useBrowser } from "./browser.ts";

useBrowser();
const getCluster = TestCluster.forFile({ size: 1 });
const member = () => getCluster().member("n1");
const send = (method: string, path: string, body?: object) =>
  getCluster().request(member(), method, path, body);

/** Each test has its own `name`: a folder with the key `a`, or a namespace with the configuration `a`. */
const key = { pathOf: (name: string) => keyPath("etcd", `${name}/a`), field: "value", label: "Value" };
const configuration = {
  pathOf: (name: string) => `/v1/configurations/DEFAULT_GROUP/a?namespace=${name}`,
  field: "content",
  label: "Content",
};

interface Outcome {
  readonly says: RegExp;
  /** Without Close. */
  readonly buttons: readonly string[];
}

interface Case {
  readonly dialog: string;
  readonly object: typeof key;
  /** Its text when the dialog opens. */
  readonly before: "first" | "deleted" | null;
  /** `X` stands for the name. */
  readonly at: string;
  /** Leads to the last click. */
  readonly open?: (page: Page, name: string) => Promise<unknown>;
  readonly button: string;
  readonly after: string | null;
  /** Null if the dialog closes. */
  readonly done: RegExp | null;
  /** `shows` is the other person's side. */
  readonly ifChanged: Outcome & { readonly shows: RegExp };
  /** Null for a dialog that creates the object, and so succeeds. */
  readonly ifVanished: Outcome | null;
}

const click = (page: Page, name: string) => page.getByRole("button", { name, exact: true }).click();
const type = (page: Page, label: string, text: string) => page.getByLabel(label, { exact: true }).fill(text);

function saving(object: typeof key, button: string) {
  return {
    object,
    before: "first",
    open: (page: Page) => type(page, object.label, "mine"),
    button,
    after: "mine",
    done: /are notified\.$/,
    ifChanged: {
      says: /changed it, so your text/,
      shows: /^\+ theirs/,
      buttons: ["Keep mine", "Take theirs"],
    },
    ifVanished: { says: /deleted it, so your text/, buttons: ["Keep mine"] },
  } as const;
}

const deleting = {
  before: "first",
  button: "Delete",
  after: null,
  done: null,
  ifChanged: {
    says: /so it was not deleted/,
    shows: /^\+ theirs/,
    buttons: ["Delete their version", "Keep it"],
  },
  ifVanished: { says: /deleted it already/, buttons: [] },
} as const;

function creating(button: string) {
  const ifChanged = { says: /exists already/, shows: /^- theirs/, buttons: ["Replace it", button] };
  return { before: null, button, after: "mine", done: null, ifChanged, ifVanished: null } as const;
}

const ofKey = { dialog: "KeyDialog", object: key, at: "keys/etcd/X%2Fa" };
const ofConfiguration = {
  dialog: "ConfigurationDialog",
  object: configuration,
  at: "configurations/X/DEFAULT_GROUP/a",
};

const cases: Readonly<Record<string, Case>> = {
  "save-key": { ...ofKey, ...saving(key, "Save") },
  "delete-key": { ...ofKey, ...deleting },
  "create-key": {
    ...creating("Create"),
    dialog: "NewKeyDialog",
    object: key,
    at: "keys/etcd",
    open: async (page, name) => {
      await click(page, "New key");
      await type(page, "Key", `${name}/a`);
      await type(page, "Value", "mine");
    },
  },
  "delete-folder": {
    dialog: "DeleteFolderDialog",
    object: key,
    before: "first",
    at: "keys/etcd?q=X/",
    open: (page) => click(page, "Delete folder"),
    button: "Delete 1 key",
    after: null,
    done: /^The folder is deleted/,
    ifChanged: { says: /has written 1 key/, shows: /^New or changed/, buttons: ["Delete 1 key"] },
    ifVanished: { says: /^The folder is deleted/, buttons: [] },
  },
  publish: { ...ofConfiguration, ...saving(configuration, "Publish") },
  "delete-configuration": { ...ofConfiguration, ...deleting },
  restore: {
    ...ofConfiguration,
    before: "deleted",
    button: "Restore",
    after: "first",
    done: /^Restored/,
    ifChanged: { says: /so it was not restored/, shows: /^\+ theirs/, buttons: ["Take theirs"] },
    ifVanished: { says: /so it was not restored/, buttons: ["Create it again"] },
  },
  "create-configuration": {
    ...creating("Publish"),
    dialog: "NewConfigurationDialog",
    object: configuration,
    at: "configurations/X",
    open: async (page) => {
      await click(page, "New configuration");
      await type(page, "Data id", "a");
      await type(page, "Content", "mine");
    },
  },
  import: {
    dialog: "ImportDialog",
    object: configuration,
    before: "first",
    at: "configurations/X",
    open: async (page) => {
      await send("PUT", configuration.pathOf("source"), { content: "mine" });
      const zip = await fetch(`${member().clientUrl}/v1/configurations/export?namespace=source`);
      const buffer = Buffer.from(await zip.arrayBuffer());
      await click(page, "Import");
      await page.getByLabel(/^A ZIP/).setInputFiles({ name: "a.zip", mimeType: "application/zip", buffer });
      await click(page, "Compare");
    },
    button: "Replace 1",
    after: "mine",
    done: /^1 configuration imported/,
    ifChanged: { says: /has changed 1 configuration/, shows: /^- theirs/, buttons: ["Replace 1", "Compare"] },
    ifVanished: { says: /has changed 1 configuration/, buttons: ["Add 1", "Compare"] },
  },
};

test("every dialog of the stores has a case here", () => {
  const folder = new URL("../../src/console/stores/", import.meta.url);
  const dialogs = readdirSync(folder).flatMap(
    (file) => readFileSync(new URL(file, folder), "utf8").match(/(?<=export function )\w+Dialog\b/g) ?? [],
  );
  expect(new Set(Object.values(cases).map(({ dialog }) => dialog))).toEqual(new Set(dialogs));
});

/** Accepts every question. */
async function newPage(context: TestContext): Promise<Page> {
  const page = await openPage(context, { mayFail: true });
  page.on("dialog", (question) => void question.accept());
  return page;
}

/** Leads the page to where only the last click is missing. */
async function prepared(page: Page, one: Case, name: string) {
  const { pathOf, field } = one.object;
  const path = pathOf(name);
  if (one.before !== null) await send("PUT", path, { [field]: "first" });
  if (one.before === "deleted") await send("DELETE", path);
  const dialog = page.getByRole("dialog");
  if (await dialog.isVisible()) await click(page, "Close");
  await page.goto(`${member().clientUrl}/#/${one.at.replace("X", name)}`);
  await one.open?.(page, name);
  const submit = dialog.getByRole("button", { name: one.button, exact: true });
  await expectShown(submit);
  const stored = async (): Promise<unknown> => (await send("GET", path)).body[field] ?? null;
  const says = (text: RegExp): Promise<void> => expectShown(dialog.getByText(text).first());
  return {
    page,
    path,
    submit,
    stored,
    says,
    expectDone: async (): Promise<void> => {
      await (one.done === null ? dialog.waitFor({ state: "detached" }) : says(one.done));
      expect(await page.getByText("Somebody else").count(), name).toBe(0);
      expect(await stored(), name).toBe(one.after);
    },
    expectOutcome: async ({ says: text, buttons }: Outcome): Promise<void> => {
      await says(text);
      expect(await dialog.locator(".buttons button").allTextContents(), name).toEqual(["Close", ...buttons]);
    },
  };
}

const all = Object.entries(cases);

test("every dialog keeps and shows what somebody else has written meanwhile", async (context) => {
  const page = await newPage(context);
  for (const [action, one] of all) {
    const { path, submit, stored, says, expectOutcome } = await prepared(page, one, `changed-${action}`);
    await send("PUT", path, { [one.object.field]: "theirs" });
    await submit.click();
    await expectOutcome(one.ifChanged);
    await says(one.ifChanged.shows);
    expect(await stored(), action).toBe("theirs");
  }
});

test("no dialog brings back what somebody else has deleted meanwhile", async (context) => {
  const page = await newPage(context);
  for (const [action, one] of all) {
    const { path, submit, stored, expectOutcome, expectDone } = await prepared(page, one, `gone-${action}`);
    if (one.before === null) await send("PUT", path, { [one.object.field]: "theirs" });
    await send("DELETE", one.before === "deleted" ? `${path}&purge=true` : path);
    await submit.click();
    await (one.ifVanished === null ? expectDone() : expectOutcome(one.ifVanished));
    expect(await stored(), action).toBe(one.ifVanished === null ? one.after : null);
  }
});

test("every dialog can repeat a write whose response was lost, and reports no conflict", async (context) => {
  const page = await newPage(context);
  let isLosing = false;
  await page.route(/\/v1\/(?:keys|configurations)/, async (route) => {
    if (!isLosing || route.request().method() === "GET") return route.fallback();
    isLosing = false;
    await route.fetch();
    await route.abort();
  });
  for (const [action, one] of all) {
    const { submit, stored, says, expectDone } = await prepared(page, one, `lost-${action}`);
    isLosing = true;
    await submit.click();
    await says(/It may have received the request/);
    expect(await stored(), action).toBe(one.after);
    await submit.click();
    await expectDone();
  }
});

test(
  "every dialog outlasts the death of its member, and then does its work",
  { timeout: 180_000 },
  async (context) => {
    const dialogs = [];
    // Each needs a page of its own, so the first action stands for its dialog.
    for (const [dialog, ofDialog] of Map.groupBy(Object.values(cases), (one) => one.dialog))
      dialogs.push(await prepared(await newPage(context), ofDialog[0]!, `dead-${dialog}`));
    await member().kill();
    for (const { submit, says } of dialogs) {
      await submit.click();
      await says(/It may have received the request/);
    }
    member().start();
    await getCluster().ready();
    for (const { submit, expectDone } of dialogs) {
      await submit.click();
      await expectDone();
    }
  },
);

test("a change that comes while the response to a save is on its way is shown, and not replaced", async (context) => {
  const { page, path, submit, stored, expectOutcome } = await prepared(
    await newPage(context),
    cases["save-key"]!,
    "slow",
  );
  await page.route(/\/value\?/, async (route) => {
    if (route.request().method() === "GET") return route.fallback();
    const response = await route.fetch();
    await type(page, "Value", "mine, and more");
    await send("PUT", path, { value: "theirs" });
    await route.fulfill({ response });
  });
  await submit.click();
  await expectOutcome({ says: /changed it just after you saved it/, buttons: ["Keep mine", "Take theirs"] });
  expect([await page.getByLabel("Value").textContent(), await stored()]).toEqual([
    "mine, and more",
    "theirs",
  ]);
});

test("after a refused deletion, one button deletes the new version and the other keeps it", async (context) => {
  const { page, path, submit, stored, expectDone } = await prepared(
    await newPage(context),
    cases["delete-key"]!,
    "refused",
  );
  await send("PUT", path, { value: "theirs" });
  await submit.click();
  await click(page, "Keep it");
  await expect.poll(() => page.getByLabel("Value").textContent()).toBe("theirs");
  expect(await stored()).toBe("theirs");
  await send("PUT", path, { value: "theirs again" });
  await submit.click();
  await click(page, "Delete their version");
  await expectDone();
});

test("a new key replaces only the version that the user has seen", async (context) => {
  const { page, path, submit, says, expectDone } = await prepared(
    await newPage(context),
    cases["create-key"]!,
    "taken",
  );
  await send("PUT", path, { value: "theirs" });
  await submit.click();
  await says(/^- theirs/);
  await send("DELETE", path);
  await click(page, "Replace it");
  await says(/deleted it, so nothing was replaced/);
  await send("PUT", path, { value: "again" });
  await submit.click();
  await says(/^- again/);
  await click(page, "Replace it");
  await expectDone();
});

test("a save without a leader says so in plain words, and can be repeated", async (context) => {
  const cluster = await TestCluster.start();
  const follower = cluster.others(await cluster.leader())[0]!;
  await cluster.request(follower, "PUT", keyPath("etcd", "a"), { value: "first" });
  const page = await openPage(context, { mayFail: true });
  await page.goto(`${follower.clientUrl}/#/keys/etcd/a`);
  await type(page, "Value", "mine");
  for (const other of cluster.others(follower.id)) await other.kill();
  await click(page, "Save");
  await expectShown(page.locator("dialog .progress.failed", { hasText: "needs the cluster's leader" }));
  for (const other of cluster.others(follower.id)) other.start();
  await cluster.ready();
  await click(page, "Save");
  await expectShown(page.getByText(/^Saved/));
});

test("a publication during a failover is stored once", async (context) => {
  const cluster = await TestCluster.start();
  const leader = cluster.member(await cluster.leader());
  const follower = cluster.others(leader.id)[0]!;
  const path = configuration.pathOf("default");
  await cluster.request(follower, "PUT", path, { content: "first" });
  const page = await openPage(context, { mayFail: true });
  await page.goto(`${follower.clientUrl}/#/configurations/default/DEFAULT_GROUP/a`);
  await type(page, "Content", "mine");
  leader.pause();
  await Promise.all([page.waitForRequest((request) => request.method() === "PUT"), click(page, "Publish")]);
  await leader.kill();
  const status = page.getByRole("dialog").locator(".progress:is(.done, .failed)");
  // On a busy machine the election outlasts the request, and the user tries again.
  if ((await status.getAttribute("class"))!.includes("failed")) {
    await cluster.ready();
    await click(page, "Publish");
  }
  await expectShown(page.getByText(/^Published\./));
  expect(await page.getByText("Somebody else").count()).toBe(0);
  const { body } = await cluster.request(follower, "GET", path);
  expect(body).toMatchObject({ content: "mine", earlier: [{ content: "first" }] });
});
