/** A link to a real Nacos with authentication. Its `HOST:PORT` is in NACOS_AUTH_SERVER, and the password of its user `nacos` in NACOS_PASSWORD. */

import { randomUUID } from "node:crypto";
import { expect, onTestFinished, test } from "vitest";
import { parseAddress } from "../../../src/links/address.ts";
import type { KeyEntry } from "../../../src/links/keys.ts";
import { NacosConfigurationsSide } from "../../../src/links/sides/nacos-configurations.ts";
import { defaultSettings } from "../../../src/links/settings.ts";
import { survey } from "../../../src/links/survey.ts";
import { linkContext, startLink, statusOf } from "../../links/in-process.ts";
import { expectSoon, NacosAt, standIn } from "../../links/nacos-round-trip.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import { needsAddressIn } from "../../support/needs.ts";

test("a link works as a user of one namespace, and names each permission that the user lacks", async (context) => {
  const name = `test-${randomUUID().slice(0, 8)}`;
  const old = new NacosAt(needsAddressIn(context, "NACOS_AUTH_SERVER"), name);
  const password = process.env["NACOS_PASSWORD"] ?? "";
  const { accessToken } = await old.ask("POST", "auth/login", { username: "nacos", password });
  const asAdmin = (method: string, path: string, parameters: Record<string, string>) =>
    old.ask(method, path, parameters, { authorization: `Bearer ${accessToken}` });
  const create = async (path: string, parameters: Record<string, string>): Promise<void> => {
    await asAdmin("POST", path, parameters);
    onTestFinished(async () => {
      await asAdmin("DELETE", path, parameters);
    });
  };
  const isVersion3 = (await old.ask("GET", "v3/admin/core/state/liveness", {}).catch(() => null)) !== null;
  const auth = (subject: string): string => (isVersion3 ? `v3/auth/${subject}` : `auth/${subject}s`);
  const grant = (action: string, resource: string) =>
    create(auth("permission"), { role: name, resource, action });
  const configuration = { group: "G", dataId: "a", content: "1" };
  await create(auth("user"), { username: name, password: name });
  await create(auth("role"), { username: name, role: name });
  await create("cs/configs", configuration);
  await create("cs/configs", { ...configuration, tenant: `${name}-never-created` });
  await grant("r", `${name}:*:*`);

  const { served, nacos: home } = await standIn(name);
  const link = linkContext(served.url, "old", {
    credentials: { tls: {}, user: name, secret: async () => name },
  });
  // One of its hosts is down.
  const url = old.url.replace("//", `//127.0.0.1:${(await freePorts(1))[0]},`);
  const given = { url, namespace: name, gateway: home.url, keys: ["G/"], pollMs: 200 };
  startLink(link, given);
  const soon = () => expect.poll(() => statusOf(link), { timeout: 60_000 });
  await soon().toMatchObject({
    state: "incomplete",
    report: {
      missingRights: [`The link's user in Nacos lacks the permission "w" on the resource ${name}:*:*`],
    },
  });
  await grant("w", `${name}:*:*`);
  await soon().toMatchObject({ state: "in sync" });

  // A link hides a listener that is refused: it lists everything again. The side alone fails.
  const side = new NacosConfigurationsSide(
    { ...link.credentials, address: parseAddress(old.url) },
    { pollMs: 200, isHome: false, isRead: () => true },
  );
  onTestFinished(() => side.close());
  const [contents, over] = [[] as string[], new AbortController()];
  const listed = (entries: readonly KeyEntry[]) =>
    void contents.push(...entries.map(({ value }) => String(value.bytes)));
  const following = side
    .follow({ listed, changed() {}, failed() {} }, over.signal)
    .catch((error: unknown) => over.signal.aborted || contents.push(String(error)));
  await expectSoon(async () => contents).toContain("1");
  await asAdmin("POST", "cs/configs", { ...configuration, content: "2" });
  await expectSoon(async () => contents.at(-1)).toBe("2");
  over.abort();
  await following;

  const record = {
    settings: { ...defaultSettings, ...given },
    mark: "old@c-test",
    keysDirection: "out",
    hasExported: false,
  } as const;
  const look = () => survey(link, record, new AbortController().signal);
  expect((await look()).unknown).toEqual([expect.stringContaining('"r" on the resource *')]);
  await grant("r", "*");
  await expect
    .poll(async () => (await look()).left.uncopied.items, { timeout: 60_000, interval: 1_000 })
    .toContain(`namespace ${name}-never-created: G/a`);
});
