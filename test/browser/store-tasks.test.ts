// Tasks with keys and configurations: exact bytes, files, folders, searches, imports, mistakes, and the keyboard.

import { utimesSync } from "node:fs";
import type { Locator, Page } from "playwright-core";
import { expect, test, type TestContext } from "vitest";
import { keyPath, type KeyStoreName } from "../../src/api/key-stores.ts";
import { TestCluster } from "../support/clusters/cluster.ts";
import { expectAccessible, expectShown, openPage, useBrowser } from "./browser.ts";

useBrowser();
const getCluster = TestCluster.forFile({ size: 1 });
const member = () => getCluster().member("n1");
const send = (method: string, path: string, body?: object) =>
  getCluster().request(member(), method, path, body);

/** Accepts every question. */
async function openConsole(context: TestContext, address: string): Promise<Page> {
  const page = await openPage(context, { mayFail: true });
  page.on("dialog", (question) => void question.accept());
  await page.goto(`${member().clientUrl}/#/${address}`);
  return page;
}

const button = (page: Page, name: string) => page.getByRole("button", { name, exact: true });
const click = (page: Page, name: string) => button(page, name).click();
const field = (page: Page, name: string) => page.getByRole("textbox", { name, exact: true });
const closed = (page: Page) => page.getByRole("dialog").waitFor({ state: "detached" });
const configurationAt = (namespace: string, dataId: string): string =>
  `/v1/configurations/DEFAULT_GROUP/${encodeURIComponent(dataId)}?namespace=${namespace}`;

/** A few at a time, because a member on a busy machine refuses hundreds at once. */
async function putAll(store: KeyStoreName, keys: readonly string[]): Promise<void> {
  for (let from = 0; from < keys.length; from += 5) {
    const some = keys.slice(from, from + 5);
    const puts = await Promise.all(some.map((key) => send("PUT", keyPath(store, key), { value: "" })));
    expect(puts.filter(({ status }) => status !== 200)).toEqual([]);
  }
}

async function bytesOf(key: string): Promise<Buffer> {
  const { value, valueBase64 } = (await send("GET", keyPath("etcd", key))).body;
  return value === undefined ? Buffer.from(valueBase64 as string, "base64") : Buffer.from(value as string);
}

async function load(page: Page, buffer: Buffer): Promise<void> {
  const [chooser] = await Promise.all([page.waitForEvent("filechooser"), click(page, "Load a file")]);
  await chooser.setFiles({ name: "chosen", mimeType: "application/octet-stream", buffer });
}

test("typing changes no other byte of a value with mixed line breaks", async (context) => {
  const value = "\ufeffa=1\r\nb=2\nc=3\r\nd=x\ry\n";
  const page = await openConsole(context, "keys/etcd");
  const edits: readonly (readonly [keys: string, wanted: string])[] = [
    ["#", `#${value}`],
    ["End 0", value.replace("a=1", "a=10")],
    ["End Enter z", value.replace("a=1", "a=1\r\nz")],
    ["End Delete", value.replace("a=1\r\n", "a=1")],
    ["End ArrowRight Backspace", value.replace("a=1\r\n", "a=1")],
    ["ArrowDown End Enter z", value.replace("b=2", "b=2\nz")],
    ["ControlOrMeta+End ArrowLeft z", value.replace("y", "yz")],
    ["ControlOrMeta+a Delete ControlOrMeta+z ControlOrMeta+End z", `${value}z`],
  ];
  await send("PUT", keyPath("etcd", "mixed"), { value });
  for (const [keys, wanted] of edits) {
    await page.getByRole("link", { name: "mixed" }).click();
    await field(page, "Value").focus();
    for (const key of keys.split(" ")) await page.keyboard.press(key);
    await click(page, "Save");
    await expectShown(page.getByText(/^Saved/));
    expect((await bytesOf("mixed")).toString(), keys).toBe(wanted);
    await click(page, "Close");
    await send("PUT", keyPath("etcd", "mixed"), { value });
  }
});

test("a binary value that is valid UTF-8 opens as Base64, and keeps its bytes when it is edited as text", async (context) => {
  const bytes = Buffer.from("08011203610d630a000a", "hex");
  await send("PUT", keyPath("etcd", "protobuf"), { valueBase64: bytes.toString("base64") });
  const page = await openConsole(context, "keys/etcd/protobuf");
  expect(await field(page, "Binary value, in Base64").textContent()).toBe(bytes.toString("base64"));
  await click(page, "Show as text");
  await field(page, "Value").press("x");
  await click(page, "Save");
  await expectShown(page.getByText(/^Saved/));
  expect(await bytesOf("protobuf")).toEqual(Buffer.concat([Buffer.from("x"), bytes]));
});

test("a new value is pasted with CR LF, typed as Base64, or loaded from a file", async (context) => {
  const page = await openConsole(context, "keys/etcd");
  const create = async (key: string, give: () => Promise<unknown>): Promise<Buffer> => {
    await click(page, "New key");
    await field(page, "Key").fill(key);
    await give();
    await click(page, "Create");
    await closed(page);
    return bytesOf(key);
  };
  const pasted = await create("pasted", async () => {
    await page.context().grantPermissions(["clipboard-write"]);
    await page.evaluate(String.raw`navigator.clipboard.writeText("a=1\r\nb=2\r\n")`);
    await field(page, "Value").press("ControlOrMeta+v");
  });
  expect(pasted.toString()).toBe("a=1\r\nb=2\r\n");
  const typed = await create("typed", async () => {
    await click(page, "Show as Base64");
    await field(page, "Binary value, in Base64").fill("A?");
    await click(page, "Create");
    await expectShown(page.getByText("The value is not valid Base64."));
    await field(page, "Binary value, in Base64").fill("AP8=\n");
  });
  expect(typed.toString("hex")).toBe("00ff");
  const files = [Buffer.from("\ufeffa\r\nb\rc\n"), Buffer.from("\ufeffa\r\n", "utf16le")];
  for (const [i, file] of files.entries()) {
    const loaded = await create(`loaded-${i}`, async () => {
      await load(page, file);
      await expectShown(page.getByText("chosen is in the editor"));
    });
    expect(loaded).toEqual(file);
  }
});

test("a comparison shows a difference in line breaks", async (context) => {
  for (const content of ["a\nb", "a\r\nb"]) await send("PUT", configurationAt("breaks", "a"), { content });
  const page = await openConsole(context, "configurations/breaks/DEFAULT_GROUP/a");
  await page.getByLabel("Compare with").selectOption({ index: 1 });
  await expectShown(page.getByText("A line with CR ends with CR LF"));
  expect(await page.locator(".diff").textContent()).toBe("- a\n+ aCR\n  b\n");
});

test("a folder is counted and then deleted, but for the keys that were written meanwhile", async (context) => {
  await putAll("zookeeper", ["/app", "/apple"]);
  await putAll("zookeeper", ["/app/x", "/app/y"]);
  await putAll(
    "zookeeper",
    Array.from({ length: 300 }, (_, i) => `/app/x/n${i}`),
  );
  const page = await openConsole(context, "keys/zookeeper/%2Fapp");
  await click(page, "Delete");
  await expectShown(page.getByText("open the folder /app/ and choose Delete folder"));
  await click(page, "Close");
  await page.getByRole("link", { name: "app/" }).click();
  await click(page, "Delete folder");
  await expectShown(page.getByRole("group", { name: "To be deleted" }).getByText("And 292 more."));
  await expectAccessible(page);
  await putAll("zookeeper", ["/app/y/new"]);
  await click(page, "Delete 302 keys");
  await expectShown(page.getByRole("group", { name: "New or changed" }).getByText("/app/y/new"));
  const left = async () =>
    ((await send("GET", "/v1/keys/zookeeper")).body["keys"] as { key: string }[]).map(({ key }) => key);
  expect(await left()).toEqual(["/app", "/apple", "/app/y", "/app/y/new"]);
  await click(page, "Delete 2 keys");
  await expectShown(page.getByText("The folder is deleted."));
  expect(await left()).toEqual(["/app", "/apple"]);
});

test("a key is found by a part of its name, and a closed dialog returns to its row", async (context) => {
  await putAll("consul", ["deep/down/Needle", ...Array.from({ length: 400 }, (_, i) => `k${100 + i}`)]);
  const page = await openConsole(context, "keys/consul");
  await click(page, "Next");
  await page.getByRole("link", { name: "k490" }).click();
  await expectShown(field(page, "Value"));
  await click(page, "Close");
  const row = page.locator("a:focus", { hasText: "k490" });
  const { y } = (await row.boundingBox())!;
  expect(y >= 0 && y < page.viewportSize()!.height).toBe(true);
  await page.getByLabel("Search the keys").fill("needle");
  await page.getByRole("link", { name: "deep/down/Needle" }).click();
  await expectShown(field(page, "Value"));
});

test("an import lists what differs, and replaces it only when asked to", async (context) => {
  const put = (namespace: string, dataId: string, content: string) =>
    send("PUT", configurationAt(namespace, dataId), { content });
  for (const dataId of ["equal", "missing", "中文.txt"]) await put("from", dataId, "exported");
  await put("to", "equal", "exported");
  await put("to", "中文.txt", "changed");
  const page = await openConsole(context, "configurations/from");
  const [zip] = await Promise.all([page.waitForEvent("download"), click(page, "Export")]);
  await click(page, "Import");
  await page.getByLabel(/^A ZIP/).setInputFiles(await zip.path());
  await field(page, "Into the namespace").fill("to");
  await click(page, "Compare");
  await expectShown(page.getByText("1 equal, 1 different and 1 missing"));
  await expectShown(page.getByRole("group", { name: /中文\.txt$/ }).getByText("- changed"));
  await expectAccessible(page);
  const content = async () => (await send("GET", configurationAt("to", "中文.txt"))).body["content"];
  await click(page, "Add 1");
  await expectShown(page.getByText("2 equal, 1 different and 0 missing"));
  expect(await content()).toBe("changed");
  await click(page, "Replace 1");
  await expectShown(page.getByText("A replaced text is in its configuration, under Compare with."));
  expect(await content()).toBe("exported");
});

test("a ZIP that was saved again is not taken for a dead member, and can be chosen again", async (context) => {
  await send("PUT", configurationAt("again", "a"), { content: "1" });
  const page = await openConsole(context, "configurations/again");
  const [download] = await Promise.all([page.waitForEvent("download"), click(page, "Export")]);
  const zip = await download.path();
  await click(page, "Import");
  await page.getByLabel(/^A ZIP/).setInputFiles(zip);
  await click(page, "Compare");
  await expectShown(page.getByText("1 equal"));
  utimesSync(zip, 0, 1_000);
  await field(page, "Into the namespace").fill("elsewhere");
  await click(page, "Compare");
  await expectShown(page.getByText("has changed or cannot be read. Choose it again."));
  await page.getByLabel(/^A ZIP/).setInputFiles(zip);
  await click(page, "Compare");
  await expectShown(page.getByText("1 missing"));
});

test("an export of a search says that it has only the matches", async (context) => {
  await send("PUT", configurationAt("some", "shop"), { content: "1" });
  const page = await openConsole(context, "configurations/some?q=sho");
  const [zip] = await Promise.all([page.waitForEvent("download"), click(page, "Export the matches")]);
  await expectShown(
    page.getByText(`${zip.suggestedFilename()} has only the configurations that match “sho”.`),
  );
});

test("after a mistake, the form says what is wrong in plain words and keeps the text", async (context) => {
  const page = await openConsole(context, "configurations/mistakes");
  const refused = async (verb: string, sentence: RegExp): Promise<void> => {
    await click(page, verb);
    await expectShown(page.locator("dialog .progress.failed", { hasText: sentence }));
    expect(await page.locator("dialog .progress").textContent()).not.toMatch(/^\/|\/v1\/|; got/);
  };
  await click(page, "Import");
  await page
    .getByLabel(/^A ZIP/)
    .setInputFiles({ name: "a.zip", mimeType: "application/zip", buffer: Buffer.from("no") });
  await refused("Compare", /ZIP/);
  await field(page, "Into the namespace").fill("测试");
  await refused("Compare", /^The namespace must have/);
  await field(page, "Into the namespace").fill("public");
  await refused("Compare", /Enter default instead/);
  await click(page, "Close");
  expect(page.url()).toMatch(/mistakes$/);

  await page.getByLabel("Which configurations").selectOption("Deleted");
  await click(page, "New configuration");
  await field(page, "Data id").fill("a");
  await refused("Publish", /^The content must not be empty/);
  await load(page, Buffer.from([0xff]));
  await expectShown(page.getByText("A configuration must be text in UTF-8"));
  await field(page, "Content").fill("kept");
  for (const [label, wrong, sentence, right] of [
    ["Data id", "..", /^The data id must have/, "a"],
    ["Data id", "a ", /ends with a space/, "a"],
    ["Group", "..", /^The group must have/, "DEFAULT_GROUP"],
    ["Namespace", "my ns", /^The namespace must have/, "mistakes"],
    ["Namespace", "public", /Enter default instead/, "mistakes"],
  ] as const) {
    await field(page, label).fill(wrong);
    await refused("Publish", sentence);
    await field(page, label).fill(right);
  }
  await click(page, "Publish");
  await expectShown(page.getByText("a is published."));
  await expectShown(page.getByRole("link", { name: "a", exact: true }));
  expect((await send("GET", configurationAt("mistakes", "a"))).body["content"]).toBe("kept");
  await page.goto(`${member().clientUrl}/#/configurations/mistakes/DEFAULT_GROUP/..`);
  await expectShown(page.getByText(/^The data id must have/));

  for (const [store, key, sentence] of [
    ["consul", "/lead/slash", /Remove the first slash/],
    ["zookeeper", "no-slash", /is not the path of a ZooKeeper node/],
    ["zookeeper", "/no/parent", /Create it first/],
  ] as const) {
    await page.goto(`${member().clientUrl}/#/keys/${store}`);
    await click(page, "New key");
    await field(page, "Key").fill(key);
    await refused("Create", sentence);
    await click(page, "Close");
  }
});

test("keys and configurations are created, changed and deleted by keyboard alone", async (context) => {
  const page = await openConsole(context, "keys/etcd?q=typed/");
  const tabTo = async (target: Locator): Promise<void> => {
    await expectShown(target);
    const isFocused = async () => (await target.and(page.locator(":focus")).count()) === 1;
    for (let presses = 0; !(await isFocused()); presses += 1) {
      expect(presses, `Tab reaches ${target.toString()}`).toBeLessThan(50);
      await page.keyboard.press("Tab");
    }
  };
  const press = (target: Locator) => tabTo(target).then(() => page.keyboard.press("Enter"));
  const type = async (label: string, text: string): Promise<void> => {
    await tabTo(field(page, label));
    await page.keyboard.press("End");
    await page.keyboard.type(text);
  };
  await press(button(page, "New key"));
  await type("Key", "a");
  await type("Value", "1");
  await press(button(page, "Create"));
  await press(page.getByRole("link", { name: "a", exact: true }));
  await type("Value", "2");
  await send("PUT", keyPath("etcd", "typed/a"), { value: "theirs" });
  await press(button(page, "Save"));
  await expectShown(page.getByRole("alert").and(page.locator(":focus")));
  await press(button(page, "Keep mine"));
  await expectShown(page.getByText(/^Saved/));
  expect((await bytesOf("typed/a")).toString()).toBe("12");
  await page.keyboard.press("Escape");
  await closed(page);
  await press(button(page, "Delete folder"));
  await press(button(page, "Delete 1 key"));
  await expectShown(page.getByText("The folder is deleted."));
  await page.keyboard.press("Escape");
  await closed(page);

  await press(page.getByRole("link", { name: "Configurations" }));
  await press(button(page, "New configuration"));
  const chooser = page.waitForEvent("filechooser");
  await type("Data id", "typed");
  await press(button(page, "Load a file"));
  await (await chooser).setFiles({ name: "chosen", mimeType: "text/plain", buffer: Buffer.from("1") });
  await expectShown(page.getByText("chosen is in the editor"));
  await press(button(page, "Publish"));
  await press(page.getByRole("link", { name: "typed" }));
  await press(button(page, "Delete"));
  await closed(page);
  expect((await send("GET", `${configurationAt("default", "typed")}&deleted=true`)).body["content"]).toBe(
    "1",
  );
});
