/** A link to Nacos, with a second Rollcall as the old registry. */

import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { IncomingMessage } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import { keyEntry, type Key } from "../../src/links/keys.ts";
import { Ledger } from "../../src/links/ledger.ts";
import { createRecord, recordFor } from "../../src/links/record.ts";
import { defaultSettings, withDefaultNamespace } from "../../src/links/settings.ts";
import { serve } from "../protocols/native/harness.ts";
import { pollFor } from "../support/time/running-time.ts";
import { linkContext } from "./in-process.ts";
import {
  expectEqualConfigurations,
  expectEqualInstances,
  linkTo,
  expectReturnAfterEdit,
  expectSoon,
  standIn,
} from "./nacos-round-trip.ts";

const file = "links/nacos";
const web = { serviceName: "web", ip: "10.0.0.1", port: 1 };

test("a Nacos client reads the same instance from a copy as from its original", async () => {
  await expectEqualInstances(file, 8, (await standIn("prod")).nacos);
});

test("a Nacos client reads the same configuration from a copy as from its original", async () => {
  await expectEqualConfigurations(file, 1, (await standIn("prod")).nacos);
});

test("a provider that returns to Nacos is not taken for the copy that an operator has saved in the console", async () => {
  await expectReturnAfterEdit((await standIn("prod")).nacos, { enabled: true });
});

test("what Nacos does not take is reported", async () => {
  const { nacos: old } = await standIn("prod");
  const { home, notes } = await linkTo(old);
  await home.ask("POST", "ns/instance", { ...web, clusterName: "eu.west", weight: 10_001 });

  await expectSoon(notes).toMatchObject([
    { why: "Nacos does not take the cluster name eu.west, or a weight above 10000" },
  ]);
  await expectSoon(() => old.instances("web")).toMatchObject([{ weight: 10_000 }]);
});

test("a failing registration keeps the copy of its provider out only until Nacos deletes it", async () => {
  const { nacos: old } = await standIn("prod");
  await old.ask("POST", "ns/instance", { ...web, healthy: false });
  const { home } = await linkTo(old);
  await expectSoon(() => home.instances("web")).toMatchObject([{ healthy: false }]);
  await home.ask("POST", "ns/instance", web);
  await home.ask("POST", "ns/instance", { ...web, serviceName: "later" });
  await expectSoon(() => old.instances("later")).toHaveLength(1);
  expect(await old.instances("web")).toMatchObject([{ healthy: false }]);

  await old.ask("DELETE", "ns/instance", web);
  await pollFor(5_000, () => old.instances("web")).toMatchObject([{ healthy: true }]);
});

test("the last provider's copy goes, although its successor's copy was written since the last poll", async () => {
  const { nacos: old } = await standIn("prod");
  await old.ask("POST", "ns/instance", web);
  const { home } = await linkTo(old, [], 1_000);
  await expectSoon(() => home.instances("web")).toHaveLength(1);
  await home.ask("POST", "ns/instance", { ...web, port: 2 });
  await expectSoon(() => old.instances("web")).toHaveLength(2);

  await old.ask("DELETE", "ns/instance", web);
  await pollFor(5_000, () => home.instances("web")).toMatchObject([{ port: 2 }]);
});

test("the copy of a namespace's only provider goes at once", async () => {
  const { nacos: old } = await standIn("prod");
  await old.ask("POST", "ns/instance", web);
  const { home } = await linkTo(old);
  await expectSoon(() => home.instances("web")).toHaveLength(1);

  await old.ask("DELETE", "ns/instance", web);
  await expectSoon(() => home.instances("web")).toEqual([]);
});

test("Dubbo's metadata goes both ways without --keys, and other configurations are never read", async () => {
  const { served, nacos: old } = await standIn("prod");
  const [revision, other] = ["2edba00dff88da2fd42f9795a552fd66", "0".repeat(32)];
  const requests: string[] = [];
  const note = (message: unknown): void => {
    const { socket, url = "" } = (message as { request: IncomingMessage }).request;
    if (socket.localPort === served.httpPort && url.includes("/cs/")) requests.push(url);
  };
  subscribe("http.server.request.start", note);
  onTestFinished(() => void unsubscribe("http.server.request.start", note));
  await old.ask("POST", "cs/configs", { group: "APP", dataId: "unrelated", content: "a" });
  await old.ask("POST", "cs/configs", { group: other, dataId: "echo", content: "not Dubbo's" });
  const { home } = await linkTo(old);

  const metadata = { group: revision, dataId: "echo", content: `{"app":"echo","revision":"${revision}"}` };
  const definition = { group: "prod", dataId: "t.Echo:::provider:echo", content: "{}" };
  await home.ask("POST", "cs/configs", metadata);
  await old.ask("POST", "cs/configs", definition);
  await expectSoon(() => old.configuration(metadata)).toMatchObject(metadata);
  await expectSoon(() => home.configuration(definition)).toMatchObject(definition);
  expect(await home.configuration({ group: other, dataId: "echo" })).toBeNull();

  // While nothing changes, the link only counts.
  const isCount = (url: string): boolean => url.includes("pageNo=1000000&pageSize=1");
  await expectSoon(async () => requests.slice(-10).every(isCount)).toBe(true);
  expect(requests.filter((url) => !isCount(url) && /unrelated|search=/.test(url))).toEqual([]);
});

test("a copy is known by the digest that an earlier release made of all its fields", async () => {
  const entry = (fields: Pick<Key, "details" | "extras">) =>
    keyEntry(
      { name: "APP/a", bytes: Buffer.from("one"), facts: "text", isLeased: false, ...fields },
      { version: "", mayAnnounce: false },
    );
  const ledger = new Ledger(linkContext((await serve()).url, "old").registry, "old", "in");
  const shared = [entry({ details: { desc: "d", use: "u" } }).digest];
  await ledger.store({ shared, expected: [] }, { now: 0, signal: new AbortController().signal });

  expect(ledger.has(entry({ details: { desc: "d" }, extras: { use: "u", effect: "" } }))).toBe(true);
});

test("a new link does not take the namespace default for public, and a stored link keeps its URL", async () => {
  const { registry } = linkContext((await serve()).url, "old");
  const { signal } = new AbortController();
  const settings = { ...defaultSettings, url: "nacos://10.0.0.5/default" };
  await expect(recordFor(registry, "old", settings, signal)).rejects.toThrow("end the URL with /public");

  const stored = { settings, mark: "old@c", keysDirection: "in", hasExported: false } as const;
  await createRecord(registry, "old", stored, signal);
  expect(await recordFor(registry, "old", settings, signal)).toMatchObject(stored);
});

test("the namespace here defaults to that of the URL, unless the link exists with another", async () => {
  const { registry } = linkContext((await serve()).url, "old");
  const { signal } = new AbortController();
  const settings = { ...defaultSettings, url: "nacos://10.0.0.5/prod" };
  await createRecord(registry, "old", await recordFor(registry, "old", settings, signal), signal);
  const namespaceOf = async (name: string, url: string) =>
    (await recordFor(registry, name, withDefaultNamespace({ ...settings, url }), signal)).settings.namespace;

  expect(await namespaceOf("new", settings.url)).toBe("prod");
  expect(await namespaceOf("new", "nacos://10.0.0.5/public")).toBe("default");
  expect(await namespaceOf("old", settings.url)).toBe("default");
});
