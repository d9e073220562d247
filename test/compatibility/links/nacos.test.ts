/** A link to a real Nacos 2 or 3.0 without authentication, whose `HOST:PORT` is in NACOS_SERVER. */

import { randomUUID } from "node:crypto";
import { expect, onTestFinished, test, type TestContext } from "vitest";
import { linksNamespace } from "../../../src/base/lib/link-marks.ts";
import {
  expectEqualConfigurations,
  expectEqualInstances,
  linkTo,
  NacosAt,
  expectReturnAfterEdit,
  expectSoon,
} from "../../links/nacos-round-trip.ts";
import { needsAddressIn } from "../../support/needs.ts";
import { pollFor } from "../../support/time/running-time.ts";
import { build, startServers } from "../clients.ts";
import { keepCalling } from "./keep-calling.ts";
import { temporaryFolder } from "./servers.ts";

const file = "links/nacos";

/** A new namespace, which is emptied after the test. */
function realNacos(context: TestContext): NacosAt {
  const nacos = new NacosAt(needsAddressIn(context, "NACOS_SERVER"), `test-${randomUUID().slice(0, 8)}`);
  onTestFinished(async () => {
    for (const { group, groupName, dataId } of await nacos.read("names"))
      await nacos.ask("DELETE", "cs/configs", { group: group ?? groupName, dataId });
    const services = await nacos.read("services", { withInstances: true, pageNo: 1, pageSize: 10_000 });
    for (const service of services["pageItems"] ?? services)
      for (const cluster of Object.keys(service["clusterMap"])) {
        const instances = await nacos.instances(
          `${service["groupName"]}@@${service["serviceName"]}`,
          cluster,
        );
        for (const { serviceName, clusterName, ip, port, ephemeral } of instances)
          await nacos.ask("DELETE", "ns/instance", { serviceName, clusterName, ip, port, ephemeral });
      }
  });
  return nacos;
}

test("a client reads the same instance from a copy as from its original", async (context) => {
  await expectEqualInstances(file, 10, realNacos(context));
});

test("a client reads the same configuration from a copy as from its original", async (context) => {
  await expectEqualConfigurations(file, 4, realNacos(context));
});

test.for([{ enabled: true }, { enabled: false }])(
  "a provider that returns is not taken for the copy that an operator has saved with %o",
  async (edit, context) => {
    await expectReturnAfterEdit(realNacos(context), edit);
  },
);

test.for([{ enabled: false }, { weight: 0 }])(
  "a drain by %o reaches a copy that an operator has saved in the console, and so does its end",
  async (drain, context) => {
    const old = realNacos(context);
    const { home } = await linkTo(old);
    const web = { serviceName: "web", ip: "127.0.0.1", port: 1 };
    const called = async () =>
      (await old.instances("web")).map(({ enabled, healthy, weight }) => enabled && healthy && weight > 0);
    await home.ask("POST", "ns/instance", web);
    await expectSoon(called).toEqual([true]);
    const metadata = JSON.stringify((await old.instances("web"))[0]!["metadata"]);
    const path = (await old.isVersion3()) ? "v3/admin/ns/instance" : "ns/instance";
    await old.ask("PUT", path, { ...web, metadata, weight: 2 });
    await expectSoon(() => old.instances("web")).toMatchObject([{ weight: 2 }]);

    await home.ask("POST", "ns/instance", { ...web, ...drain });
    // The link may first have to take its marks out of the edit, and repeats a write after 10 s.
    await pollFor(30_000, called).toEqual([false]);
    await home.ask("POST", "ns/instance", web);
    await expectSoon(called).toEqual([true]);
  },
);

test("a drain that cannot reach a persistent copy is reported", async (context) => {
  const old = realNacos(context);
  const { home, notes } = await linkTo(old);
  // Both registries probe it, so it has an open port.
  const web = { serviceName: "web", ip: "127.0.0.1", port: new URL(home.url).port, ephemeral: false };
  await home.ask("POST", "ns/instance", { ...web, enabled: false });
  await expectSoon(() => old.instances("web")).toMatchObject([{ enabled: false }]);
  await expectSoon(notes).toEqual([]);
  await old.ask("PUT", (await old.isVersion3()) ? "v3/admin/ns/instance" : "ns/instance", {
    ...web,
    enabled: true,
  });
  await expectSoon(notes).toMatchObject([{ why: expect.stringContaining("keeps it online") }]);
});

test("a weight that is not a number counts as 1", async (context) => {
  const old = realNacos(context);
  await old.ask("POST", "ns/instance", { serviceName: "web", ip: "127.0.0.1", port: 1, weight: "NaN" });
  const { home } = await linkTo(old);
  await expectSoon(() => home.instances("web")).toMatchObject([{ weight: 1 }]);
});

test("a copy takes the kind of its service, and a beta release is reported", async (context) => {
  const old = realNacos(context);
  const name = { group: "APP", dataId: "a" };
  await old.ask("POST", "cs/configs", { ...name, content: "for all" });
  await old.ask("POST", "cs/configs", { ...name, content: "for a few" }, { betaIps: "127.0.0.1" });
  const web = { serviceName: "DEFAULT_GROUP@@web", ip: "10.0.0.1" };
  await old.ask("POST", "ns/instance", { ...web, port: 1 });
  await expectSoon(() => old.instances(web.serviceName)).toHaveLength(1);
  const { home, notes } = await linkTo(old, ["APP/"]);
  await home.ask("POST", "ns/instance", { ...web, port: 2, ephemeral: false });

  await expectSoon(() => old.instances(web.serviceName)).toMatchObject([
    { ephemeral: true },
    { ephemeral: true },
  ]);
  await expectSoon(notes).toMatchObject([{ id: "APP/a", why: "its beta release is not copied" }]);
  expect(await home.configuration(name)).toMatchObject({ content: "for all" });
});

test.for([
  ["interface", "local"],
  ["instance", "local"],
  ["instance", "remote"],
])(
  "no call of Dubbo 3.3.7 fails while its providers move, with register-mode=%s and metadata-type=%s",
  async ([mode, metadata], context) => {
    const { url, namespace } = realNacos(context);
    const properties = `-Dmode=${mode} -Dmetadata=${metadata} -Duser.home=${temporaryFolder()}`;
    const command = build(context, "links/nacos-dubbo").replace("java ", `java ${properties} `);
    const write = [`${namespace}/services`, `${namespace}/configurations`];
    const servers = await startServers("nacos-listen", {
      tokens: {
        provider: { write },
        consumer: { read: [`${namespace}/services`], write: [`${namespace}/configurations`] },
        link: { write: [...write, `${linksNamespace}/services`] },
      },
    });
    const [first, ...others] = servers.addresses;
    await keepCalling(servers, {
      command,
      old: `'${new URL(url).host}?namespace=${namespace}'`,
      home: `'${first}?namespace=${namespace}&backup=${others.join(",")}'`,
      link: `${url} --gateway nacos://${servers.addresses.join(",")}`,
    });
  },
);
