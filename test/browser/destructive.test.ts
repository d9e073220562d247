// Each action that deletes, drains or overwrites: with a token that may not, with a double click, and again from a page
// that is out of date. The command does the same to a twin, and both must end alike.

import { hash } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { afterAll, beforeAll, expect, test, type TestContext } from "vitest";
import { accessRights } from "../../src/base/lib/access-token.ts";
import { rollcall, type Ended } from "../cli/commands.ts";
import { TestCluster } from "../support/clusters/cluster.ts";
import { expectShown, openPage, useBrowser } from "./browser.ts";
import { conditionIn, untilConditionIsNew } from "./every-action.ts";

useBrowser();

const folder = mkdtempSync(join(tmpdir(), "rollcall-destructive-"));
/** Each name is also the secret. */
const tokens = [
  { name: "admin", rights: accessRights },
  { name: "reader", rights: ["read"] },
].map((token) => ({ ...token, sha256: hash("sha256", token.name) }));
writeFileSync(join(folder, "tokens.json"), JSON.stringify({ tokens }));
afterAll(() => rmSync(folder, { recursive: true }));
const getCluster = TestCluster.forFile({
  size: 1,
  flags: { "auth-tokens-file": join(folder, "tokens.json") },
});
beforeAll(() => void (getCluster().token = "admin"));
const url = (): string => getCluster().member("n1").clientUrl;

/** `X` in the line stands for `name`. The folder of a ZIP is added afterwards, because its path may have an X too. */
function run(line: string, name: string): Promise<Ended> {
  const words = line.replaceAll("X", name).split(" ");
  const args = words.map((word) => (word.endsWith(".zip") ? join(folder, word) : word));
  return rollcall(...args, "-s", url(), "--token", "admin", "--timeout", "1m");
}

async function runAll(lines: readonly string[], name: string): Promise<void> {
  for (const line of lines) {
    const { status, noted } = await run(line, name);
    expect(status, `${line}\n${noted}`).toBe(0);
  }
}

type Steps = (page: Page, name: string) => Promise<unknown>;

interface Case {
  /** Commands that make what the action is about. */
  readonly given: readonly string[];
  /** The address of the page, and what leads from there to the last click. */
  readonly at: string;
  readonly open: Steps;
  readonly button: string;
  readonly command: string;
  /** A command that shows the result. */
  readonly shown: string;
  /** What the page that is out of date says. */
  readonly again: RegExp;
}

const button = (page: Page, name: string) => page.getByRole("button", { name, exact: true });

function onInstance(title: string, fields: Readonly<Record<string, string>> = {}) {
  const open: Steps = async (page) => {
    await page.getByRole("button", { name: /^a1/ }).click();
    // The radio button itself is invisible, and one pixel wide.
    await page.locator("label", { has: page.getByRole("radio", { name: title, exact: true }) }).click();
    for (const [label, text] of Object.entries(fields))
      await page.getByRole("dialog").getByLabel(label, { exact: true }).fill(text);
  };
  return { ...ofService, open, button: title };
}

const clicking =
  (name: string): Steps =>
  (page) =>
    button(page, name).click();
const typing =
  (label: string, text: string): Steps =>
  (page) =>
    page.getByRole("dialog").getByLabel(label, { exact: true }).fill(text);
const openLink: Steps = (page, name) => page.getByRole("link", { name, exact: true }).click();
const inTurn =
  (...all: readonly Steps[]): Steps =>
  async (page, name) => {
    for (const steps of all) await steps(page, name);
  };

const instances = ["v1", "v2"].map(
  (version, i) => `register X a${i + 1} --host X --port 8${i} --version ${version} --ttl 1h`,
);
const done = /^Done/;
/** The dialog has no button then. */
const gone = /is no longer registered\.$/;
const ofService = { given: instances, at: "services/default/X", shown: "instances X", again: done };
const ofMachine = { ...ofService, at: "machines/default/X" };
const ofSplit = { ...ofService, shown: "split X" };
const ofKey = { given: ["keys put etcd X one"], at: "keys/etcd", shown: "keys get etcd X" };
const ofConfiguration = {
  given: ["configurations put X one"],
  at: "configurations",
  shown: "configurations get X",
};
const ofToken = {
  given: ["tokens add X --read services"],
  at: "tokens",
  open: openLink,
  shown: "tokens list",
};
const why = { "Reason, shown with the instance": "why" };

const cases: Readonly<Record<string, Case>> = {
  drain: { ...onInstance("Drain"), command: "drain X/a1" },
  undrain: { ...onInstance("Undrain"), given: [...instances, "drain X/a1"], command: "undrain X/a1" },
  "take-out": {
    ...onInstance("Take out of service", why),
    command: "override X/a1 --status down --reason why",
  },
  weight: {
    ...onInstance("Change weight", { Weight: "7", ...why }),
    command: "override X/a1 --weight 7 --reason why",
  },
  "end-override": {
    ...onInstance("End the override"),
    given: [...instances, "override X/a1 --status down --reason why"],
    command: "override X/a1 --clear",
  },
  deregister: { ...onInstance("Deregister"), command: "deregister X/a1", again: gone },
  "drain-machine": {
    ...ofMachine,
    open: clicking("Drain the machine"),
    button: "Drain",
    command: "drain --host X --yes",
  },
  "undrain-machine": {
    ...ofMachine,
    given: [...instances, "drain X/a1"],
    open: clicking("Undrain the machine"),
    button: "Undrain",
    command: "undrain --host X --yes",
  },
  "drain-version": {
    ...ofService,
    open: clicking("Drain version v2"),
    button: "Drain",
    command: "drain X --version v2 --yes",
  },
  "undrain-version": {
    ...ofService,
    given: [...instances, "drain X/a2"],
    open: clicking("Undrain version v2"),
    button: "Undrain",
    command: "undrain X --version v2 --yes",
  },
  split: {
    ...ofSplit,
    open: inTurn(clicking("Split the calls"), typing("Percentage for version v2", "5")),
    button: "Split the calls",
    command: "split X v2=5",
  },
  "end-split": {
    ...ofSplit,
    given: [...instances, "split X v2=5"],
    open: inTurn(clicking("Split the calls"), (page) =>
      page.getByRole("radio", { name: "End the split" }).check(),
    ),
    button: "End the split",
    command: "split X --clear",
  },
  "save-key": {
    ...ofKey,
    open: inTurn(openLink, typing("Value", "two")),
    button: "Save",
    command: "keys put etcd X two",
    again: /Somebody else has changed it/,
  },
  "delete-key": {
    ...ofKey,
    open: openLink,
    button: "Delete",
    command: "keys delete etcd X",
    again: /deleted it|no key/,
  },
  "delete-folder": {
    given: ["keys put etcd X/a one", "keys put etcd X/b/c two"],
    at: "keys/etcd?q=X/",
    open: clicking("Delete folder"),
    button: "Delete 2 keys",
    command: "keys delete etcd X/ --prefix --yes",
    shown: "keys list etcd X/ -o name",
    again: /^The folder is deleted/,
  },
  publish: {
    ...ofConfiguration,
    open: inTurn(openLink, typing("Content", "two")),
    button: "Publish",
    command: "configurations put X two",
    again: /Somebody else has changed it/,
  },
  "delete-configuration": {
    ...ofConfiguration,
    open: openLink,
    button: "Delete",
    command: "configurations delete X",
    again: /Somebody else has deleted it/,
  },
  import: {
    given: [
      "configurations put a one -n X",
      "configurations export X.zip -n X",
      "configurations put a two -n X",
    ],
    at: "configurations/X",
    open: inTurn(
      clicking("Import"),
      (page, name) => page.getByLabel(/^A ZIP/).setInputFiles(join(folder, `${name}.zip`)),
      clicking("Compare"),
    ),
    button: "Replace 1",
    command: "configurations import X.zip -n X --if-present overwrite",
    shown: "configurations get a -n X",
    again: /^1 configuration imported/,
  },
  grants: {
    ...ofToken,
    open: inTurn(openLink, typing("read", "keys")),
    button: "Save",
    command: "tokens change X --read keys",
    again: /^Saved/,
  },
  revoke: { ...ofToken, button: "Revoke", command: "tokens remove X", again: /no token/ },
};

async function useToken(page: Page, token: string): Promise<void> {
  await page.evaluate(`sessionStorage.setItem("rollcall-token", "${token}")`);
}

/** A page on which only the last click is missing. */
async function prepared(
  context: TestContext,
  { at, open, button: last }: Omit<Case, "command">,
  name: string,
) {
  const page = await openPage(context, { mayFail: true });
  page.on("dialog", (question) => void question.accept());
  await page.addInitScript(`sessionStorage.setItem("rollcall-token", "admin")`);
  // If the page noticed that `useToken` has changed its rights, it would close the dialog before the click.
  await page.route(/\/v1\/whoami$/, (route) =>
    route.continue({ headers: { ...route.request().headers(), authorization: "Bearer admin" } }),
  );
  await page.goto(`${url()}/#/${at.replace("X", name)}`);
  await open(page, name);
  const dialog = page.getByRole("dialog");
  const submit = dialog.getByRole("button", { name: last, exact: true });
  await expectShown(submit);
  return { page, dialog, submit, says: (text: RegExp) => expectShown(dialog.getByText(text).first()) };
}

/** The dialog of a token follows the list of tokens. Without that list, its page stays out of date. */
async function holdTokenList(page: Page): Promise<void> {
  await page.route(/\/v1\/tokens\?/, () => {});
}

/** With `X` for the name. Of the list of tokens, only its own line. */
async function stateOf(shown: string, name: string): Promise<string> {
  const { status, printed } = await run(shown, name);
  const lines = printed.split("\n").filter((line) => shown.includes("X") || line.startsWith(`${name}\t`));
  return `${status} ${lines.join("\n").replaceAll(name, "X")}`;
}

test.for(Object.entries(cases))(
  "%s does what the command does, once, and only with the right",
  async ([action, one], context) => {
    const [name, twin] = [`${action}-1`, `${action}-2`];
    for (const each of [name, twin]) await runAll(one.given, each);
    const [first, old] = [await prepared(context, one, name), await prepared(context, one, name)];
    await holdTokenList(old.page);
    const before = await stateOf(one.shown, name);
    const condition = await conditionIn(old.dialog);
    await runAll([one.command], twin);
    const wanted = await stateOf(one.shown, twin);
    expect(wanted).not.toBe(before);

    await useToken(first.page, "reader");
    await first.submit.click();
    await first.says(/reader/);
    expect(await stateOf(one.shown, name)).toBe(before);

    await useToken(first.page, "admin");
    await first.submit.dblclick();
    await expect.poll(() => stateOf(one.shown, name)).toBe(wanted);

    await untilConditionIsNew(old.dialog, condition);
    if (one.again !== gone) await old.submit.click();
    await old.says(one.again);
    expect(await stateOf(one.shown, name)).toBe(wanted);
  },
);

test("a rotation needs the right, happens once for a double click, and fails for a token that is gone", async (context) => {
  const [name, rotation] = ["rotated", { ...ofToken, button: "Rotate", again: /no token/ }];
  await runAll(rotation.given, name);
  const [first, old] = [await prepared(context, rotation, name), await prepared(context, rotation, name)];
  await holdTokenList(old.page);
  await useToken(first.page, "reader");
  await first.submit.click();
  await first.says(/reader/);
  await useToken(first.page, "admin");
  await first.submit.dblclick();
  const secret = await first.dialog.locator("pre").textContent();
  expect((await rollcall("services", "-s", url(), "--token", secret!)).status).toBe(0);
  expect((await run("audit X", name)).printed.match(/token\.rotate/g)).toHaveLength(1);
  await runAll(["tokens remove X"], name);
  await old.submit.click();
  await old.says(rotation.again);
});

test("a release needs the right, and does not report an instance as released that has left", async (context) => {
  const name = "held";
  const release = { ...onInstance("Release"), again: gone };
  const silent = [3, 2, 1].map((n) => `register X a${n} --host X --port ${n} --ttl 1s`);
  await runAll(["settings X --create --min-instances 2 --max-expired 0 --hold 10m", ...silent], name);
  await expect.poll(async () => (await run("instances X/a1 -o json", name)).printed).toContain('"held":');
  const [first, old] = [await prepared(context, release, name), await prepared(context, release, name)];
  await useToken(first.page, "reader");
  await first.submit.click();
  await first.says(/reader/);
  await useToken(first.page, "admin");
  await first.submit.dblclick();
  await first.says(done);
  await old.says(release.again);
  expect((await run("holds release X/a1", name)).status).toBe(3);
});

test.for([
  ["undrain", "override X/a1 --status down --reason disk", /a1 is still down: overridden/],
  ["drain", "override X/a1 --status up --reason sale", /The instance is up/],
] as const)(
  "%s fails as the command does, if an override has come meanwhile",
  async ([action, line, text], context) => {
    const [name, one] = [`overridden-${action}`, cases[action]!];
    await runAll(one.given, name);
    const { submit, says } = await prepared(context, one, name);
    await runAll([line], name);
    await says(/overridden by an operator/);
    await submit.click();
    await says(text);
    expect((await run(one.command, name)).status).toBe(4);
  },
);

test.for(["is draining already", "an override has taken out"])(
  "the drain of a machine waits for the consumers of an instance that %s",
  async (what, context) => {
    const name = what.replaceAll(" ", "-");
    await runAll([instances[0]!, "register X-other a1 --host X --port 90 --ttl 1h"], name);
    const poll = async () =>
      (await fetch(`${url()}/text/${name}`, { headers: { authorization: "Bearer admin" } })).text();
    await poll();
    await run(
      what.startsWith("is") ? "drain X/a1 --wait 1ms" : "override X/a1 --status down --reason why",
      name,
    );
    const { submit, says } = await prepared(context, cases["drain-machine"]!, name);
    await submit.click();
    await says(/^Waiting up to .* for 1 consumer/);
    await poll();
    await says(/All consumers know\.$/);
    expect((await run("drain --host X --yes", name)).noted).toContain("All consumers know.");
  },
);

test("a split whose fields are all empty does not end the split", async (context) => {
  const name = "emptied";
  const open = inTurn(clicking("Split the calls"), typing("Percentage for version v2", ""));
  await runAll(cases["end-split"]!.given, name);
  const { submit, says } = await prepared(context, { ...cases["split"]!, open }, name);
  await submit.click();
  await says(/Give at least one version a percentage/);
  expect((await run("split X", name)).printed).toContain("v2\t5%");
});
