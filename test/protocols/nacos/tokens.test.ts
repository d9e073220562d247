/** What a limited token can do with Nacos' API. The matrix in `test/guarantees/` has what all protocols share. */

import { strToU8, unzipSync, zipSync } from "fflate";
import { expect, test } from "vitest";
import { configurationEndpoints } from "../../../src/protocols/nacos/configurations/endpoints.ts";
import { admin, aToken } from "../../guarantees/world.ts";
import type { Fields } from "../../support/clients/nacos-client.ts";
import { serveHttp } from "./serve-nacos.ts";

const tokens = [
  admin,
  aToken("shop", { read: ["configurations:common-"], write: ["services:shop-", "configurations:shop-"] }),
  aToken("team", { write: ["team/services", "team/configurations"] }),
];

async function serveTeams() {
  const served = await serveHttp({ tokens, gateways: configurationEndpoints });
  const as = (accessToken: string) => (method: string, target: string, body?: FormData) =>
    served.ask(method, target, body, { accessToken });
  for (const name of ["shop-web", "pay-api", "common-log"]) {
    await as("admin")("POST", `cs/configs?dataId=${name}&content=x`);
    await as("admin")("POST", `ns/instance?serviceName=${name}&ip=10.0.0.1&port=1`);
  }
  return { ...served, as };
}

const dataIds = (items: Fields): string[] => items.map(({ dataId }: Fields) => dataId as string);

test("lists, searches and exports leave out what the token does not cover", async () => {
  const { as, connect, url } = await serveTeams();
  const shop = as("shop");
  expect((await shop("GET", "ns/service/list")).json).toEqual({ count: 1, doms: ["shop-web"] });
  expect((await shop("GET", "ns/catalog/services")).json.count).toBe(1);
  const client = connect();
  client.accessToken = "shop";
  expect((await client.ask("ServiceListRequest", { pageSize: 9 }))[1].serviceNames).toEqual(["shop-web"]);

  const covered = ["common-log", "shop-web"];
  expect(dataIds((await shop("GET", "cs/configs?search=blur")).json.pageItems)).toEqual(covered);
  const own = await fetch(`${url}/v1/configurations`, { headers: { authorization: "Bearer shop" } });
  expect(dataIds(((await own.json()) as Fields).configurations)).toEqual(covered);
  const files = Object.keys(unzipSync((await shop("GET", "cs/configs?export=true")).bytes));
  expect(files).toEqual(covered.map((dataId) => `DEFAULT_GROUP/${dataId}`));
  for (const target of ["cs/history?search=accurate&dataId=pay-api", "cs/configs?show=all&dataId=pay-api"])
    expect((await shop("GET", target)).status).toBe(403);
  const listening = { listen: true, configListenContexts: [{ dataId: "pay-api", md5: "" }] };
  expect((await client.ask("ConfigBatchListenRequest", listening))[1].errorCode).toBe(403);
});

test("a write that the token may not make is refused, even if it would change nothing", async () => {
  const { as, member } = await serveTeams();
  const { revision } = member.registry;
  const form = new FormData();
  form.set("file", new Blob([zipSync({ "G/shop-new": strToU8("1"), "G/pay-new": strToU8("2") })]));
  const refused = [
    await as("shop")("POST", "cs/configs?dataId=common-log&content=x"),
    await as("shop")("POST", "cs/configs?import=true", form),
    await as("shop")("PUT", "ns/instance?serviceName=pay-api&ip=10.0.0.1&port=1&weight=0"),
    await as("shop")("PUT", "ns/service?serviceName=pay-api&protectThreshold=1"),
    await as("shop")("POST", "console/namespaces?customNamespaceId=new&namespaceName=new"),
  ];
  expect(refused.map(({ status }) => status)).toEqual([403, 403, 403, 403, 403]);
  expect(member.registry.revision).toBe(revision);
});

test("a token for one namespace uses it by default, and sees no other", async () => {
  const { as, url } = await serveTeams();
  const team = as("team");
  expect((await team("POST", "cs/configs?dataId=app&content=mine")).text).toBe("true");
  expect((await as("admin")("GET", "cs/configs?dataId=app&tenant=team")).text).toBe("mine");
  expect((await team("GET", "cs/configs?dataId=shop-web&tenant=default")).status).toBe(403);
  expect((await team("POST", "console/namespaces?customNamespaceId=team&namespaceName=Team")).text).toBe(
    "true",
  );
  expect((await team("GET", "console/namespaces")).json.data).toMatchObject([
    { namespace: "team", configCount: 1 },
  ]);

  const namespaces = async (token: string): Promise<Fields> => {
    const response = await fetch(`${url}/v1/namespaces`, { headers: { authorization: `Bearer ${token}` } });
    return ((await response.json()) as Fields).namespaces;
  };
  expect(await namespaces("admin")).toMatchObject([{ name: "default" }, { name: "team", services: 0 }]);
  expect(await namespaces("team")).toMatchObject([{ name: "team" }]);
});

test("a token's listeners of configurations end when it is removed", async () => {
  const { ask, connect, core } = await serveTeams();
  const client = connect();
  client.accessToken = "shop";
  await client.ask("ConfigBatchListenRequest", {
    listen: true,
    configListenContexts: [{ dataId: "shop-new" }],
  });
  const form = { "Listening-Configs": "shop-new\u0002G\u0002\u0001", accessToken: "shop" };
  const waiting = ask("POST", "cs/configs/listener", form, { "Long-Pulling-Timeout": "30000" });
  await expect.poll(() => core.metrics.render()).toMatch(/^rollcall_subscriptions\{.*\} 2$/m);
  core.setTokens([admin]);
  expect((await waiting).status).toBe(403);
  await expect(client.heard()).rejects.toThrow("the stream has ended");
});
