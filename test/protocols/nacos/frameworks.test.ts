/**
 * What frameworks say to Nacos, as it was recorded. The answers are those that they need.
 * `./scripts/test --only compatibility` runs the frameworks themselves.
 */

import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import type { AccessRight } from "../../../src/base/lib/access-token.ts";
import type { Fields, NacosClient } from "../../support/clients/nacos-client.ts";
import { serveHttp, serveNacos } from "./serve-nacos.ts";

const md5Of = (text: string): string => createHash("md5").update(text).digest("hex");

function setupOfJava(version: string, module: string, more: object = {}): object {
  const labels = { source: "sdk", module, AppName: "unknown", "tls.enable": "false" };
  const abilityTable = { fuzzyWatch: true, lock: true, mcp: true };
  const clientVersion = `Nacos-Java-Client:v${version}`;
  return { headers: {}, clientVersion, labels, abilityTable, module: "internal", ...more };
}

/** The fields of the answer, which must be a success. */
async function succeeds(client: NacosClient, type: string, fields: object): Promise<Fields> {
  const [, answer] = await client.ask(type, { headers: {}, ...fields });
  expect(answer, type).toMatchObject({ resultCode: 200 });
  return answer;
}

/** Acknowledges what the server says next, as Java's client does. */
async function hears(client: NacosClient, type: string): Promise<Fields> {
  const [heard, fields] = await client.heard();
  expect(heard).toBe(type);
  const { requestId } = fields as { readonly requestId: string };
  client.say(type.replace("Request", "Response"), {
    resultCode: 200,
    errorCode: 0,
    requestId,
    success: true,
  });
  return fields;
}

/** Lists come until one has so many instances. */
async function hearsHosts(client: NacosClient, count: number): Promise<Fields> {
  for (;;) {
    const { serviceInfo } = await hears(client, "NotifySubscriberRequest");
    if (serviceInfo.hosts.length === count) return serviceInfo.hosts;
  }
}

/** As Java's clients send it. */
const instance = (metadata: object, more: object = {}): object => ({
  ip: "127.0.0.1",
  port: 36_500,
  weight: 1,
  healthy: true,
  enabled: true,
  ephemeral: true,
  metadata,
  instanceHeartBeatInterval: 5_000,
  instanceHeartBeatTimeOut: 15_000,
  ipDeleteTimeout: 30_000,
  ...more,
});

test("Spring Cloud Alibaba 2025.0.0.0 discovers a service, and hears of a changed configuration", async () => {
  const { connect } = await serveNacos();
  const configuring = connect(setupOfJava("3.0.3", "config", { tenant: "public" }));
  const naming = connect(setupOfJava("3.0.3", "naming"));
  const provider = connect(setupOfJava("3.0.3", "naming"));

  const name = { dataId: "pay.yaml", group: "APP", tenant: "public", module: "config" };
  const publish = (content: string): Promise<Fields> =>
    succeeds(configuring, "ConfigPublishRequest", {
      ...name,
      content,
      additionMap: { encryptedDataKey: "", type: "yaml" },
    });
  const query = (): Promise<Fields> =>
    succeeds(configuring, "ConfigQueryRequest", { ...name, notify: false });
  const listen = async (content: string): Promise<Fields> => {
    const one = { group: "APP", md5: md5Of(content), dataId: "pay.yaml", tenant: "public" };
    const fields = { listen: true, configListenContexts: [one], module: "config" };
    return (await succeeds(configuring, "ConfigBatchListenRequest", fields)).changedConfigs;
  };
  const [hello, bonjour] = ["greeting: hello\n", "greeting: bonjour\n"];
  await publish(hello);
  expect(await query()).toMatchObject({ content: hello, contentType: "yaml", md5: md5Of(hello) });
  expect(await listen(hello)).toEqual([]);

  const service = { namespace: "public", serviceName: "pay", groupName: "DEFAULT_GROUP", module: "naming" };
  const subscription = { ...service, subscribe: true, clusters: "" };
  const { serviceInfo } = await succeeds(naming, "SubscribeServiceRequest", subscription);
  expect(serviceInfo).toMatchObject({ name: "pay", groupName: "DEFAULT_GROUP", clusters: "", hosts: [] });
  const ofSpring = instance({ "preserved.register.source": "SPRING_CLOUD", zone: "z1" }, { clusterName: "" });
  const registration = { ...service, type: "registerInstance", instance: ofSpring };
  expect(await succeeds(provider, "InstanceRequest", registration)).toMatchObject({
    type: "registerInstance",
  });
  expect(await hearsHosts(naming, 1)).toMatchObject([
    {
      ip: "127.0.0.1",
      port: 36_500,
      healthy: true,
      metadata: { "preserved.register.source": "SPRING_CLOUD", zone: "z1" },
    },
  ]);
  const all = { ...service, serviceName: "", pageNo: 1, pageSize: 2_147_483_647 };
  expect(await succeeds(naming, "ServiceListRequest", all)).toMatchObject({
    count: 1,
    serviceNames: ["pay"],
  });

  await publish(bonjour);
  expect(await hears(configuring, "ConfigChangeNotifyRequest")).toMatchObject({
    dataId: "pay.yaml",
    group: "APP",
    tenant: "public",
  });
  expect(await listen(hello)).toEqual([{ dataId: "pay.yaml", group: "APP", tenant: "public" }]);
  expect(await query()).toMatchObject({ content: bonjour });
  expect(await listen(bonjour)).toEqual([]);
  await succeeds(provider, "InstanceRequest", { ...registration, type: "deregisterInstance" });
  await hearsHosts(naming, 0);
});

test("consumers of Dubbo 3.3.6 find applications by an interface, and what they serve by its revision", async () => {
  const { connect } = await serveNacos();
  const configuring = (): NacosClient => connect(setupOfJava("2.5.1", "config", { tenant: "" }));
  const [provider, consumer, naming, watching] = [
    configuring(),
    configuring(),
    connect(setupOfJava("2.5.1", "naming")),
    connect(setupOfJava("2.5.1", "naming")),
  ];
  const query = async (client: NacosClient, dataId: string, group: string): Promise<Fields> =>
    (await client.ask("ConfigQueryRequest", { dataId, group, tenant: "", notify: false }))[1];
  const missing = { resultCode: 500, errorCode: 300 };

  // Dubbo looks for these to see whether the server answers.
  expect(await query(provider, "Dubbo-Nacos-Test", "Dubbo-Nacos-Test")).toMatchObject(missing);
  const probe = {
    namespace: "public",
    serviceName: "Dubbo-Nacos-Test",
    groupName: "DEFAULT_GROUP",
    cluster: "",
    healthyOnly: false,
    udpPort: 0,
  };
  expect((await succeeds(naming, "ServiceQueryRequest", probe)).serviceInfo.hosts).toEqual([]);

  // Which applications serve the interface? Nobody does yet.
  expect(await query(consumer, "shop.Pay", "mapping")).toMatchObject(missing);
  const listen = async (md5: string): Promise<Fields> => {
    const configListenContexts = [{ group: "mapping", md5, dataId: "shop.Pay", tenant: "" }];
    return (await succeeds(consumer, "ConfigBatchListenRequest", { listen: true, configListenContexts }))
      .changedConfigs;
  };
  expect(await listen("")).toEqual([]);
  const publish = async (group: string, dataId: string, content: string, more: object): Promise<Fields> => {
    const additionMap = { encryptedDataKey: "", type: "text" };
    const fields = { dataId, group, tenant: "", content, additionMap, ...more };
    return (await provider.ask("ConfigPublishRequest", fields))[1];
  };
  expect(await publish("mapping", "shop.Pay", "pay", { casMd5: "0" })).toMatchObject({ success: true });
  expect(await hears(consumer, "ConfigChangeNotifyRequest")).toMatchObject({ tenant: "" });
  expect(await listen("")).toMatchObject([{ dataId: "shop.Pay", group: "mapping", tenant: "" }]);
  // A second application that read the mapping before the first one wrote it reads it again.
  expect(await publish("mapping", "shop.Pay", "pay2", { casMd5: "0" })).toMatchObject({ success: false });
  const found = await query(consumer, "shop.Pay", "mapping");
  expect(found).toMatchObject({ content: "pay", md5: md5Of("pay") });
  const both = await publish("mapping", "shop.Pay", "pay,pay2", { casMd5: found.md5 as string });
  expect(both).toMatchObject({ success: true });

  const service = { namespace: "public", serviceName: "pay", groupName: "DEFAULT_GROUP" };
  await succeeds(watching, "SubscribeServiceRequest", { ...service, subscribe: true, clusters: "" });
  const revision = "d14be85fbc4c76be5540430ac816e68e";
  const metadata = {
    "dubbo.endpoints": '[{"port":36500,"protocol":"dubbo"}]',
    "dubbo.metadata.revision": revision,
    "dubbo.metadata.storage-type": "remote",
    "meta-v": "1.0.0",
    timestamp: "1798056292296",
  };
  const description = '{"app":"pay","services":{"pay/shop.Pay:dubbo":{"name":"shop.Pay"}}}';
  expect(await publish(revision, "pay", description, {})).toMatchObject({ success: true });
  const ofDubbo = instance(metadata, { serviceName: "pay" });
  await succeeds(naming, "InstanceRequest", { ...service, type: "registerInstance", instance: ofDubbo });
  // For consumers of Dubbo 2.
  const ofInterface = { ...service, serviceName: "providers:shop.Pay::pay" };
  const old = { ...ofInterface, type: "registerInstance", instance: instance({ side: "provider" }) };
  await succeeds(naming, "InstanceRequest", old);
  expect(await hearsHosts(watching, 1)).toMatchObject([{ port: 36_500, metadata }]);
  expect(await query(consumer, "pay", revision)).toMatchObject({ content: description });
});

test("kratos with nacos-sdk-go 1.0.9 registers an endpoint, and finds it", async () => {
  const { ask, member } = await serveHttp();
  const serviceName = "DEFAULT_GROUP@@pay.http";
  const list = async (clusters: string): Promise<Fields> => {
    const query = { clientIP: "", namespaceId: "", serviceName, app: "", clusters, udpPort: "55296" };
    const text = new URLSearchParams({ ...query, healthyOnly: "false" }).toString();
    return (await ask("GET", `ns/instance/list?${text}`)).json;
  };
  expect(await list("")).toMatchObject({ name: serviceName, hosts: [], cacheMillis: 5_000 });
  const metadata = { kind: "http", version: "v1.2.3", zone: "z1" };
  const given = { ip: "127.0.0.1", port: "36500", namespaceId: "", serviceName, clusterName: "DEFAULT" };
  const registration = {
    ...given,
    app: "",
    enable: "true",
    ephemeral: "true",
    groupName: "DEFAULT_GROUP",
    healthy: "true",
    metadata: JSON.stringify(metadata),
    weight: "100",
  };
  expect((await ask("POST", "ns/instance", registration)).text).toBe("ok");
  const beat = { ip: "127.0.0.1", port: 36_500, weight: 100, serviceName, cluster: "DEFAULT", metadata };
  member.advance(10_000);
  const renewed = await ask("PUT", "ns/instance/beat", {
    serviceName,
    beat: JSON.stringify({ ...beat, scheduled: false }),
  });
  expect(renewed.json).toEqual({ clientBeatInterval: 5_000, code: 10_200, lightBeatEnabled: true });
  member.advance(10_000);
  const { hosts, clusters } = await list("DEFAULT");
  expect(clusters).toBe("DEFAULT");
  expect(hosts).toMatchObject([{ ip: "127.0.0.1", port: 36_500, weight: 100, healthy: true, metadata }]);
  expect(member.registry.services("default")).toMatchObject([{ name: "pay.http" }]);
  const target = `ns/instance?${new URLSearchParams({ ...given, ephemeral: "true" }).toString()}`;
  expect((await ask("DELETE", target)).text).toBe("ok");
  expect((await list("DEFAULT")).hosts).toEqual([]);
});

/** These are the requests of `nacos_naming_service.cpp` in brpc 1.17.0. */
test("brpc logs in, and reads the fields that it needs of each instance", async () => {
  const rights: readonly AccessRight[] = ["read", "write"];
  const sha256 = createHash("sha256").update("secret").digest();
  const { ask, member } = await serveHttp({
    tokens: [{ name: "brpc", sha256, rights, namespace: null, servicePrefix: null }],
  });
  const { json: login } = await ask("POST", "auth/login", { username: "brpc", password: "secret" });
  expect(login).toMatchObject({ tokenTtl: expect.any(Number) as number });
  const registration = { serviceName: "echo", ip: "10.0.0.1", port: "8000", weight: "2" };
  await ask("POST", "ns/instance", { ...registration, accessToken: login.accessToken as string });
  expect(member.registry.instanceCount).toBe(1);
  // The address is `nacos://serviceName=echo`. What comes after the slashes becomes the query.
  const found = await ask("GET", `ns/instance/list?accessToken=${login.accessToken}&serviceName=echo`);
  expect(found.json).toMatchObject({
    hosts: [{ ip: "10.0.0.1", port: 8_000, enabled: true, healthy: true, weight: 2 }],
    cacheMillis: 5_000,
  });
  expect((await ask("GET", "ns/instance/list?serviceName=echo")).status).toBe(403);
});
