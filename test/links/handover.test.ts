/** `links reverse` and `links settle`, and what a link does with keys that differ. */

import { hash } from "node:crypto";
import { expect, test, vi } from "vitest";
import { silentLogger } from "../../src/base/observability/logger.ts";
import { dryRun, removeLink } from "../../src/links/operations.ts";
import { createRecord, readRecord, storeKeysDirection, storePermanently } from "../../src/links/record.ts";
import { defaultSettings } from "../../src/links/settings.ts";
import { digestOf } from "../../src/links/side.ts";
import { aToken } from "../guarantees/world.ts";
import { serveConsul } from "../protocols/consul/serve-consul.ts";
import { rollcall } from "../support/machine/command.ts";
import { compileCache } from "../support/clusters/member-process.ts";
import { linkContext, startLink, statusOf } from "./in-process.ts";
import { serveKeys } from "./key-copies.ts";
import { protocols } from "./protocols.ts";

const { signal } = new AbortController();

/** Two registries with these keys. Here, the token `narrow` may write only the keys that begin with `config/a`. */
async function move(atOld: Record<string, string>, atHome: Record<string, string> = {}, token = "admin") {
  const narrow = aToken("narrow", {
    read: ["keys"],
    write: ["services", "rollcall.links/services", "keys:config/a"],
  });
  const [home, old] = await Promise.all([serveConsul({ tokens: [aToken("admin"), narrow] }), serveConsul()]);
  const keysOf = ({ ask }: typeof old, headers = {}) => ({
    put: (name: string, value: string) => ask("PUT", `/kv/${name}`, value, headers),
    delete: (name: string) => ask("DELETE", `/kv/${name}`, undefined, headers),
    all: async () => {
      const { text } = await ask("GET", "/kv/?recurse", undefined, headers);
      const pairs = JSON.parse(text || "[]") as { Key: string; Value: string }[];
      return Object.fromEntries(pairs.map(({ Key, Value }) => [Key, atob(Value)]));
    },
  });
  const [here, there] = [keysOf(home, { "X-Consul-Token": "admin" }), keysOf(old)];
  for (const [name, value] of Object.entries(atOld)) await there.put(name, value);
  for (const [name, value] of Object.entries(atHome)) await here.put(name, value);
  const context = linkContext(home.url, "old", { token });
  const [url, gateway] = [`consul://127.0.0.1:${old.port}`, `consul://127.0.0.1:${home.port}`];
  const settings = { ...defaultSettings, url, gateway, keys: ["config/"] };
  const reaches = (state: string) => expect.poll(async () => (await statusOf(context))?.state).toBe(state);
  const links = (command: string, ...args: string[]) =>
    rollcall(["links", command, "old", ...args, "--server", home.url, "--token", "admin"], {
      NODE_COMPILE_CACHE: compileCache,
    });
  return { here, there, context, settings, reaches, links };
}

test("a deletion right after `links reverse` lasts and is logged, and a repeat does not turn the link back (long)", async () => {
  const { here, there, context, settings, reaches, links } = await move({ "config/a": "1", "config/b": "1" });
  const info = vi.fn<typeof silentLogger.info>();
  startLink({ ...context, logger: Object.assign(Object.create(silentLogger), { info }) }, settings);
  await reaches("in sync");
  expect(await links("reverse", "--direction", "out")).toMatchObject({ status: 0, stderr: "" });
  await here.delete("config/a");
  expect((await links("reverse", "--direction", "out")).stdout).toContain("already copied from this cluster");
  for (const side of [there, here]) await expect.poll(side.all).toEqual({ "config/b": "1" });
  expect(info).toHaveBeenCalledWith({ key: "config/a", side: "consul keys" }, "deleting a key");
});

test("`links reverse` names a prefix that is not copied, and `links settle` fetches it later (long)", async () => {
  const keys = { "config/a": "1", "flags/b": "2" };
  const { here, context, settings, reaches, links } = await move(keys);
  const first = startLink(context, settings);
  await reaches("in sync");
  const stderr = expect.stringContaining("flags/b");
  expect(await links("reverse", "--direction", "out")).toMatchObject({ status: 4, stderr });
  expect(await links("reverse")).toMatchObject({ status: 4, stderr });
  expect((await links("reverse", "--direction", "out", "--partial")).status).toBe(0);
  await first.stop();
  startLink(context, { ...settings, keys: ["config/", "flags/"] });
  await reaches("incomplete");
  expect((await links("status")).stdout).toContain("links settle old KEY --keep there");
  expect((await links("settle", "flags/", "--prefix", "--keep", "there")).status).toBe(0);
  expect(await here.all()).toEqual(keys);
  await reaches("in sync");
});

test("a key that only this cluster has stops a reversal, and `links settle` deletes it only when told to (long)", async () => {
  const { here, context, settings, reaches, links } = await move(
    {},
    { "config/try": "1", "config/try2": "1" },
  );
  expect(await dryRun(context, settings, signal)).toMatchObject([{ action: "skip" }, { action: "skip" }]);
  startLink(context, settings);
  await reaches("incomplete");
  expect((await links("reverse")).stderr).toContain("They have 2 differences");
  const settle = async (...args: string[]) => (await links("settle", "--keep", "there", ...args)).status;
  expect([
    await settle("config/try"),
    await settle("config/typo"),
    await settle("", "--prefix", "--delete"),
  ]).toEqual([4, 3, 2]);
  expect(await settle("config/", "--prefix", "--delete")).toBe(4);
  expect(await settle("config/", "--prefix", "--delete", "--yes", "--dry-run")).toBe(0);
  expect(await here.all()).toHaveProperty(["config/try"]);
  expect([await settle("config/try", "--delete"), await settle("config/try", "--delete")]).toEqual([0, 0]);
  expect(await here.all()).toEqual({ "config/try2": "1" });
});

test("`links settle --prefix` undoes no change that the link has yet to copy (long)", async () => {
  const { here, there, context, settings, reaches, links } = await move({
    "config/a": "1",
    "config/b": "1",
    "config/lost": "1",
  });
  const link = startLink(context, settings);
  await reaches("in sync");
  await here.put("config/b", "mine");
  await reaches("incomplete");
  // The link stores its ledger before it copies this key.
  await there.put("config/a", "copied");
  await expect.poll(here.all).toMatchObject({ "config/a": "copied" });
  await link.stop();
  await Promise.all([there.put("config/a", "2"), there.put("config/new", "2"), there.delete("config/lost")]);
  expect((await links("settle", "config/", "--prefix", "--keep", "here", "--delete")).status).toBe(4);
  expect(await there.all()).toEqual({
    "config/a": "2",
    "config/b": "mine",
    "config/lost": "1",
    "config/new": "2",
  });
});

test("the deletion of the only key arrives", async () => {
  const { here, there, context, settings, reaches } = await move({ "config/a": "1" });
  startLink(context, settings);
  await reaches("in sync");
  await there.delete("config/a");
  await expect.poll(here.all).toEqual({});
});

test("a forced reversal keeps a conflicting value, and a key that was refused", async () => {
  const keys = { "config/a1": "production", "config/a2": "1", "config/a3": "1", "config/z": "1" };
  const { here, there, context, settings, reaches, links } = await move(
    keys,
    { "config/a1": "trial" },
    "narrow",
  );
  startLink(context, settings);
  await reaches("incomplete");
  expect(await links("reverse", "--force")).toMatchObject({
    status: 0,
    stderr: expect.stringMatching(/config\/a1.*config\/z/s),
  });
  await here.put("config/a2", "2");
  await expect.poll(there.all).toEqual({ ...keys, "config/a2": "2" });
});

test.for([true, false])(
  "after a forced reversal, the ledger of an earlier release proves no copy. The command has said so: %s",
  async (isSaid) => {
    const { there, context, settings, reaches } = await move(
      { "config/a": "production" },
      { "config/a": "trial" },
    );
    const { registry } = context;
    const digest = digestOf("config/a", "0", hash("sha256", "production"));
    await createRecord(
      registry,
      "old",
      { settings, mark: "old@c-test", keysDirection: "in", hasExported: false },
      signal,
    );
    await storePermanently(
      registry,
      { service: "old:ledger", id: `page-${digest[0]}` },
      { tags: [digest] },
      { signal },
    );
    await storeKeysDirection(registry, "old", "out", signal, isSaid);
    startLink(context, settings);
    await reaches("incomplete");
    expect(await there.all()).toEqual({ "config/a": "production" });
  },
);

test("a reversed link goes on from the ledger that an earlier release has written since", async () => {
  const { there, context, settings } = await move({ "config/a": "1" }, { "config/a": "2" });
  const { registry } = context;
  const digest = digestOf("config/a", "0", hash("sha256", "1"));
  await createRecord(
    registry,
    "old",
    { settings, mark: "old@c-test", keysDirection: "out", hasExported: false },
    signal,
  );
  await storePermanently(
    registry,
    { service: "old:ledger", id: `page-${digest[0]}` },
    { tags: [digest] },
    { signal },
  );
  startLink(context, settings);
  await expect.poll(there.all).toEqual({ "config/a": "2" });
});

test("a value that is too large for a transaction of Consul is copied", async () => {
  const keys = { "config/large": "a".repeat(500 * 1_024) };
  const { here, context, settings, reaches } = await move(keys);
  startLink(context, settings);
  await reaches("in sync");
  expect(await here.all()).toEqual(keys);
});

test.for(["etcd", "zookeeper"] as const)(
  "under --keys, a setting that looks like a provider outlasts the link, even if it was copied as one: %s",
  async (kind) => {
    const [home, old] = await Promise.all([serveKeys(kind), serveKeys(kind)]);
    const keys = protocols[kind].keys!;
    const setting = '{"id":"primary","address":"127.0.0.1","port":5432}';
    await keys.write(old.at, "primary", setting);
    const context = linkContext(home.url, "old");
    for (const prefixes of [[], [keys.prefix]]) {
      const link = startLink(context, {
        url: `${kind}://${old.at}`,
        gateway: `${kind}://${home.at}`,
        keys: prefixes,
      });
      await expect.poll(async () => (await statusOf(context))?.state).toBe("in sync");
      await link.stop();
      await storeKeysDirection(context.registry, "old", "out", signal);
    }
    await removeLink(context, (await readRecord(context.registry, "old", signal))!, {
      isHereOnly: false,
      signal,
    });
    expect(await keys.read(home.at, "primary")).toBe(setting);
  },
);
