// Who has which version of a configuration.

import { expect, test } from "vitest";
import { grpcPortOffset } from "../../src/protocols/nacos/grpc/server.ts";
import { md5Of } from "../../src/protocols/nacos/configurations/stored-configuration.ts";
import { TestCluster } from "../support/clusters/cluster.ts";
import { freePortRun } from "../support/machine/free-ports.ts";
import { NacosClient } from "../support/clients/nacos-client.ts";
import { expectAccessible, expectShown, openPage, useBrowser } from "./browser.ts";

useBrowser();

test("a configuration shows how many listeners have its version, and names the others", async (context) => {
  const cluster = await TestCluster.prepare({ size: 1 });
  const [member, port] = [cluster.member("n1"), await freePortRun([0, grpcPortOffset])];
  member.start({ "nacos-listen": `127.0.0.1:${port}` });
  await cluster.ready();
  for (const content of ["old", "new"])
    await cluster.request(member, "PUT", "/v1/configurations/G/shop", { content });
  const clients = Array.from({ length: 14 }, () => new NacosClient(port + grpcPortOffset));
  const report = (client: NacosClient, content: string) =>
    client.ask("ConfigBatchListenRequest", {
      listen: true,
      configListenContexts: [{ dataId: "shop", group: "G", md5: md5Of(content) }],
    });
  const page = await openPage(context);
  await page.goto(`${member.clientUrl}/#/configurations`);
  await page.getByRole("link", { name: "shop" }).click();
  await expectShown(page.getByText("No client listens to this configuration."));
  for (const [i, client] of clients.entries()) {
    client.say("ConnectionSetupRequest", { labels: { AppName: `<b>cart-${i}` } });
    await report(client, i < 2 ? "old" : "new");
  }
  await expectShown(page.getByText("12 of 14 listeners have this version."));
  expect(await page.getByRole("cell", { name: "cart" }).allTextContents()).toEqual([
    "<b>cart-0",
    "<b>cart-1",
  ]);
  await expectAccessible(page);
  for (const client of clients) await report(client, "new");
  await expectShown(page.getByText("14 of 14 listeners have this version."));
});

test("an edit in the console reaches a gRPC listener, with the line breaks that it had", async (context) => {
  const cluster = await TestCluster.prepare({ size: 1 });
  const [member, port] = [cluster.member("n1"), await freePortRun([0, grpcPortOffset])];
  member.start({ "nacos-listen": `127.0.0.1:${port}` });
  await cluster.ready();
  const [name, content] = [{ dataId: "shop", group: "G" }, "a=1\r\nb=2\n"];
  await cluster.request(member, "PUT", "/v1/configurations/G/shop", { content });
  const client = new NacosClient(port + grpcPortOffset);
  client.say("ConnectionSetupRequest", {});
  const listen = (md5: string) =>
    client.ask("ConfigBatchListenRequest", { listen: true, configListenContexts: [{ ...name, md5 }] });
  await listen(md5Of(content));
  const page = await openPage(context);
  await page.goto(`${member.clientUrl}/#/configurations/default/G/shop`);
  await page.getByLabel("Content").press("#");
  await page.getByRole("button", { name: "Publish" }).click();
  expect(await client.heard()).toMatchObject(["ConfigChangeNotifyRequest", name]);
  await expectShown(page.getByText(/^0 of 1 listener/));
  const [, read] = await client.ask("ConfigQueryRequest", name);
  expect(read.content).toBe(`#${content}`);
  await listen(read.md5);
  await expectShown(page.getByText(/^1 of 1 listener/));
});
