/** Eureka's API, with the requests that its clients for Java, Node and Prometheus send. */

import { expect, test, vi } from "vitest";
import { defaultConfig } from "../../../src/base/config/options.ts";
import { ChangeWindow } from "../../../src/protocols/eureka/change-window.ts";
import { gatewayRoutes } from "../../../src/member/gateways.ts";
import { linkMarks } from "../../../src/base/lib/link-marks.ts";
import { aToken } from "../../guarantees/world.ts";
import { serve, type Served } from "../native/harness.ts";
import { register as registerCommand } from "../../support/values/commands.ts";
import { LocalMember } from "../../support/clusters/local-member.ts";
import { checkProperty } from "../../support/property.ts";
import { idOf, postedInstance, type PostedInstance } from "./instances.ts";

interface Eureka extends Served {
  readonly send: (method: string, path: string, body?: string) => Promise<number>;
  // oxlint-disable-next-line typescript/no-explicit-any -- a test looks into it freely
  readonly read: (path: string) => Promise<any>;
  readonly readXml: (path: string) => Promise<string>;
}

async function serveEureka(): Promise<Eureka> {
  const served = await serve({ gateways: await gatewayRoutes(defaultConfig()) });
  const root = `${served.url}/eureka`;
  return {
    ...served,
    send: async (method, path, body) =>
      (await fetch(root + path, { method, ...(body === undefined ? {} : { body }) })).status,
    read: async (path) => (await fetch(root + path, { headers: { Accept: "application/json" } })).json(),
    readXml: async (path) => (await fetch(root + path)).text(),
  };
}

/** As Spring Cloud sends it. */
const web = {
  instanceId: "10.0.0.5:web:8080",
  hostName: "web-1.example.com",
  app: "WEB",
  ipAddr: "10.0.0.5",
  status: "UP",
  overriddenStatus: "UNKNOWN",
  port: { $: 8080, "@enabled": "true" },
  securePort: { $: 443, "@enabled": "false" },
  countryId: 1,
  dataCenterInfo: { "@class": "com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo", name: "MyOwn" },
  leaseInfo: {
    renewalIntervalInSecs: 10,
    durationInSecs: 30,
    registrationTimestamp: 0,
    evictionTimestamp: 0,
  },
  metadata: { "@class": "java.util.Collections$EmptyMap" },
  homePageUrl: "http://web-1.example.com:8080/",
  statusPageUrl: "http://web-1.example.com:8080/actuator/info",
  healthCheckUrl: "http://web-1.example.com:8080/actuator/health",
  vipAddress: "web",
  secureVipAddress: "web",
  isCoordinatingDiscoveryServer: "false",
  lastUpdatedTimestamp: "1797526069309",
  lastDirtyTimestamp: "1797526069921",
};

test("an instance registers, is found by everybody as it was sent, beats, and leaves", async () => {
  const { send, read, get } = await serveEureka();
  const path = `/apps/WEB/${web.instanceId}`;
  expect(await send("PUT", path)).toBe(404);
  expect(await send("POST", "/apps/WEB", JSON.stringify({ instance: web }))).toBe(204);
  expect(await send("PUT", `${path}?status=UP&lastDirtyTimestamp=1797526069921`)).toBe(200);
  const { lastUpdatedTimestamp: _, lastDirtyTimestamp: _2, leaseInfo: _3, ...lasting } = web;
  for (const one of ["/apps/", "/v2/apps", "/vips/web", "/svips/web"])
    expect(await read(one), one).toMatchObject({
      applications: { apps__hashcode: "UP_1_", application: [{ name: "WEB", instance: [lasting] }] },
    });
  expect(await read("/apps/web")).toMatchObject({ application: { name: "WEB", instance: [lasting] } });
  for (const one of [path, `/instances/${web.instanceId}`])
    expect(await read(one)).toMatchObject({ instance: { ...lasting, leaseInfo: { durationInSecs: 30 } } });
  expect((await get("/v1/services/web/instances")).json.instances).toMatchObject([
    { id: web.instanceId, host: web.hostName, port: 8080, ttlMs: 30_000 },
  ]);
  expect(await send("DELETE", path)).toBe(200);
  expect(await send("DELETE", path)).toBe(404);
  expect(await send("GET", "/apps/WEB")).toBe(404);
});

test("an instance that registered through the HTTP API is found, and its services of any case are one application", async () => {
  const { read, register } = await serveEureka();
  await register("a", { scheme: "https", port: 8443, zone: "z1", status: "draining" });
  await register("b", { metadata: { team: "pay" } }, "Web");
  const { applications } = await read("/apps");
  expect(applications.apps__hashcode).toBe("OUT_OF_SERVICE_1_UP_1_");
  expect(applications.application).toMatchObject([{ name: "WEB" }]);
  const instances = new Map(
    applications.application[0].instance.map((one: { instanceId: string }) => [one.instanceId, one]),
  );
  expect(instances.get("a")).toMatchObject({
    hostName: "10.0.0.1",
    status: "OUT_OF_SERVICE",
    port: { "@enabled": "false" },
    securePort: { $: 8443, "@enabled": "true" },
    homePageUrl: "https://10.0.0.1:8443/",
    metadata: { zone: "z1" },
  });
  expect(instances.get("b")).toMatchObject({ metadata: { team: "pay" } });
});

test("everything can also be XML, in both directions", async () => {
  const { send, readXml, get } = await serveEureka();
  const xml = `<?xml version="1.0"?>
    <instance>
      <hostName>10.0.0.5</hostName><app>WEB</app><status>UP</status>
      <port enabled="true">8080</port>
      <metadata><!-- who --><team>pay &amp; &lt;ship&gt;</team><place><![CDATA[A & B]]>&#233;</place><empty/></metadata>
    </instance>`;
  expect(await send("POST", "/apps/WEB", xml)).toBe(204);
  expect((await get("/v1/services/web/instances/10.0.0.5")).json.instance).toMatchObject({
    port: 8080,
    metadata: { team: "pay & <ship>", place: "A & Bé", empty: "" },
  });
  const answer = await readXml("/apps");
  expect(answer).toMatch(/^<applications><versions__delta>1<.*<application><name>WEB<\/name><instance>/);
  expect(answer).toContain('<port enabled="true">8080</port>');
  expect(answer).toContain("<team>pay &amp; &lt;ship&gt;</team>");
  for (const broken of [
    "<instance>",
    "<instance></port></instance>",
    "</a>",
    "<<",
    "<instance/>",
    "<a>".repeat(80_000),
    '<!DOCTYPE a [<!ENTITY b "c">]><instance><hostName>&b;</hostName></instance>',
    "{}",
    "[",
    "",
  ])
    expect(await send("POST", "/apps/WEB", broken), broken).toBe(400);
});

test("a status that is set for an instance outlives its registrations, until it is removed", async () => {
  const { send, read } = await serveEureka();
  const path = `/apps/WEB/${web.instanceId}`;
  const registration = JSON.stringify({ instance: web });
  await send("POST", "/apps/WEB", registration);
  expect(await send("PUT", `${path}/status?value=OUT_OF_SERVICE`)).toBe(200);
  await send("POST", "/apps/WEB", registration);
  expect(await read(path)).toMatchObject({
    instance: { status: "OUT_OF_SERVICE", overriddenStatus: "OUT_OF_SERVICE" },
  });
  expect(await send("DELETE", `${path}/status?value=UP`)).toBe(200);
  expect(await read(path)).toMatchObject({ instance: { status: "UP", overriddenStatus: "UNKNOWN" } });
  expect(await send("PUT", `${path}/metadata?team=pay&tier=1`)).toBe(200);
  expect(await read(path)).toMatchObject({ instance: { metadata: { team: "pay", tier: "1" } } });
});

test("a client can ask for changes only, and knows from the hash code whether it missed one", async () => {
  const { member, read, register, ask } = await serveEureka();
  await register("a", { ttlMs: 6_000_000, port: 1 });
  await register("b", { ttlMs: 6_000_000 });
  member.advance(3_600_000);
  await register("b", { zone: "z2" });
  await register("c", { status: "down", port: 3 });
  await ask("DELETE", "/v1/services/web/instances/a");
  const { applications } = await read("/apps/delta");
  expect(applications.apps__hashcode).toBe("DOWN_1_UP_1_");
  const changes = applications.application[0].instance.map(
    ({ instanceId, actionType }: { instanceId: string; actionType: string }) => `${actionType} ${instanceId}`,
  );
  expect(changes).toEqual(["DELETED a", "MODIFIED b", "ADDED c"]);
  await register("d");
  const later = (await read("/apps/delta")).applications;
  expect(Number(later.versions__delta)).toBeGreaterThan(Number(applications.versions__delta));
  vi.spyOn(member.registry, "compactedRevision", "get").mockReturnValue(
    member.registry.revisionBefore(180_000),
  );
  expect((await read("/apps/delta")).applications.apps__hashcode).toMatch(/^MISSING/);
});

test("after a restore clients read everything, but not for longer than three minutes, even if nothing changes", () => {
  const { registry } = new LocalMember();
  registry.leapAhead();
  const window = new ChangeWindow();
  const startMs = Math.round(performance.now());
  const now = vi.spyOn(performance, "now");
  const isMissingAfter = (ms: number): boolean => {
    now.mockReturnValue(startMs + ms);
    return window.isIncomplete(registry);
  };
  expect([0, 179_000, 180_000].map(isMissingAfter)).toEqual([true, true, false]);
});

test("every field that a client registers is read back unchanged, and an unset one has Eureka's default (long)", async () => {
  const { send, read, readXml, get } = await serveEureka();
  const portOf = (port: PostedInstance["port"], number: number, isEnabled: boolean) => ({
    $: Number(port?.$ ?? number),
    "@enabled": String(port?.["@enabled"] ?? isEnabled),
  });
  const positive = (seconds = 0): number | null => (seconds > 0 ? seconds : null);
  await checkProperty("gateways/eureka", 100, postedInstance, async (instance) => {
    const id = encodeURIComponent(idOf(instance));
    expect(await send("POST", "/apps/WEB", JSON.stringify({ instance }))).toBe(204);
    const { instance: found } = await read(`/apps/WEB/${id}`);
    const { leaseInfo, metadata = {} } = instance;
    expect(found).toEqual({
      ...Object.fromEntries(Object.entries(instance).filter(([, value]) => value !== null)),
      app: "WEB",
      status: instance.status ?? "UP",
      overriddenStatus: "UNKNOWN",
      port: portOf(instance.port, 7001, true),
      securePort: portOf(instance.securePort, 7002, false),
      countryId: instance.countryId ?? 1,
      leaseInfo: expect.objectContaining({
        durationInSecs: positive(leaseInfo?.durationInSecs) ?? 90,
        renewalIntervalInSecs: positive(leaseInfo?.renewalIntervalInSecs) ?? 30,
      }),
      metadata: Object.keys(metadata).length > 0 ? metadata : web.metadata,
      isCoordinatingDiscoveryServer: "false",
      lastDirtyTimestamp: String(instance.lastDirtyTimestamp ?? found.lastUpdatedTimestamp),
      lastUpdatedTimestamp: expect.any(String),
      actionType: "ADDED",
    });
    const stored: Record<string, string> = (await get(`/v1/services/web/instances/${id}`)).json.instance
      .metadata;
    const isPrivate = (key: string): boolean => key.startsWith("rollcall.") && !key.includes(".metadata.");
    expect(Object.entries(stored).filter(([key, value]) => isPrivate(key) && value.startsWith("{"))).toEqual(
      [],
    );

    // Through XML, the instance is the same again.
    const xml = await readXml(`/apps/WEB/${id}`);
    expect(await send("DELETE", `/apps/WEB/${id}`)).toBe(200);
    expect(await send("POST", "/apps/WEB", xml)).toBe(204);
    const times = { lastUpdatedTimestamp: "", leaseInfo: null };
    expect({ ...(await read(`/apps/WEB/${id}`)).instance, ...times }).toEqual({ ...found, ...times });
    await send("DELETE", `/apps/WEB/${id}`);
  });
});

test("the empty elements and zeros of Go's clients mean that a field is not set", async () => {
  const { send, get } = await serveEureka();
  const xml = `<instance><instanceId></instanceId><hostName>10.0.0.5</hostName><port enabled="true">8080</port>
    <securePort enabled="false">0</securePort><countryId>0</countryId><overriddenstatus></overriddenstatus>
    <dataCenterInfo><name>MyOwn</name><metadata><ami-id></ami-id></metadata></dataCenterInfo>
    <leaseInfo><renewalIntervalInSecs>0</renewalIntervalInSecs><durationInSecs>0</durationInSecs></leaseInfo>
    <metadata></metadata></instance>`;
  expect(await send("POST", "/apps/WEB", xml)).toBe(204);
  const { instance } = (await get("/v1/services/web/instances/10.0.0.5")).json;
  expect(instance).toMatchObject({ port: 8080, status: "up", ttlMs: 90_000 });
});

test("metadata from another protocol cannot break the list or take another instance's identity", async () => {
  const { read, readXml, register } = await serveEureka();
  const fields = {
    port: "x",
    countryId: "9".repeat(30),
    dataCenter: "Moon",
    instanceId: "b",
    hostName: "b",
    unset: "instanceId port",
    "@a": "",
    status: "?",
  };
  const metadata = Object.fromEntries(
    Object.entries(fields).map(([key, value]) => [`rollcall.eureka.${key}`, value]),
  );
  await register("a", { metadata: { ...metadata, "@a b": "1", "@a_b": "2", $: "3" } });
  expect((await read("/apps/WEB/a")).instance).toMatchObject({
    instanceId: "a",
    hostName: "10.0.0.1",
    status: "UP",
    port: { $: 8080 },
    countryId: 1,
    dataCenterInfo: { name: "MyOwn" },
  });
  expect(await readXml("/apps")).toContain("<metadata><_>3</_><_a_b>1</_a_b><_a_b>2</_a_b></metadata>");
});

test("an override through Eureka ends with its instance, and UP does not hide that the instance is down", async () => {
  const { send, read, ask } = await serveEureka();
  const path = `/apps/WEB/${web.instanceId}`;
  const statusAfter = async (status: string): Promise<string> => {
    await send("POST", "/apps/WEB", JSON.stringify({ instance: { ...web, status } }));
    return (await read(path)).instance.status;
  };
  await statusAfter("UP");
  await send("PUT", `${path}/status?value=OUT_OF_SERVICE`);
  await send("DELETE", path);
  expect(await statusAfter("UP")).toBe("UP");
  await send("PUT", `${path}/status?value=UP`);
  expect(await statusAfter("DOWN")).toBe("DOWN");
  expect(await send("PUT", `${path}/status?value=OUT_OF_ORDER`)).toBe(400);
  // An operator's own override outlives the instance.
  const body = { status: "draining", reason: "test" };
  await ask("PUT", `/v1/services/web/instances/${web.instanceId}/override`, { body });
  await send("DELETE", path);
  expect(await statusAfter("UP")).toBe("OUT_OF_SERVICE");
});

test("a client whose newest registration was lost is told to repeat it, and a delayed one changes nothing", async () => {
  const { send, read } = await serveEureka();
  const path = `/apps/WEB/${web.instanceId}`;
  const post = (status: string, lastDirtyTimestamp: string): Promise<number> =>
    send("POST", "/apps/WEB", JSON.stringify({ instance: { ...web, status, lastDirtyTimestamp } }));
  await post("STARTING", "1");
  expect(await send("PUT", `${path}?status=UP&lastDirtyTimestamp=2`)).toBe(404);
  await post("UP", "2");
  expect(await send("PUT", `${path}?status=UP&lastDirtyTimestamp=2`)).toBe(200);
  expect(await post("STARTING", "1")).toBe(204);
  expect((await read(path)).instance.status).toBe("UP");
});

test("the heartbeat of a provider that has moved here does not renew a link's copy of it", async () => {
  const { send, register } = await serveEureka();
  await register("a", { metadata: { [linkMarks.copy]: "digest" } });
  expect(await send("PUT", "/apps/WEB/a")).toBe(404);
});

test("ids and virtual addresses are found as instances come, change and go", async () => {
  const { send, read, register } = await serveEureka();
  const idsAt = async (vip: string): Promise<readonly string[]> =>
    (await read(`/vips/${vip}`)).applications.application.flatMap(
      ({ instance }: { instance: { instanceId: string }[] }) => instance.map(({ instanceId }) => instanceId),
    );
  expect(await idsAt("shop")).toEqual([]);
  const post = (instanceId: string, vipAddress: string): Promise<number> =>
    send("POST", "/apps/WEB", JSON.stringify({ instance: { ...web, instanceId, vipAddress } }));
  await post("a", "web,shop");
  await post("b", "shop");
  await register("c", {}, "Shop");
  expect([await idsAt("shop"), await idsAt("Shop")]).toEqual([["a", "b"], ["c"]]);
  await post("a", "web");
  expect(await send("DELETE", "/apps/SHOP/c")).toBe(200);
  expect([await idsAt("shop"), await idsAt("web"), await idsAt("Shop")]).toEqual([["b"], ["a"], []]);
  expect([await send("GET", "/instances/b"), await send("GET", "/instances/c")]).toEqual([200, 404]);
});

test("an id or a virtual address finds the same at every member, whenever it was first asked", async () => {
  const [early, late] = [await serveEureka(), await serveEureka()];
  for (const { register } of [early, late]) await register("b");
  await early.read("/vips/web");
  for (const { register } of [early, late]) {
    await register("b", {}, "pay");
    await register("a");
  }
  for (const { read } of [early, late]) {
    expect((await read("/instances/b")).instance.app).toBe("PAY");
    const [{ instance }] = (await read("/vips/web")).applications.application;
    expect(instance).toMatchObject([{ instanceId: "a" }, { instanceId: "b" }]);
  }
});

test("every list leaves out what a limited token does not cover, and its hash code agrees", async () => {
  const tokens = [aToken("admin"), aToken("shop", { read: ["services:shop"] })];
  const { url, member } = await serve({ gateways: await gatewayRoutes(defaultConfig()), tokens });
  for (const service of ["shop", "pay"]) member.commit(registerCommand(`${service}-1`, {}, service));
  const ask = (token: string, path: string): Promise<Response> =>
    fetch(`${url}/eureka/${path}`, { headers: { Authorization: `Bearer ${token}` } });
  for (const path of ["apps", "apps/delta"]) {
    // The first response is cached.
    expect(await (await ask("admin", path)).text()).toContain("UP_2_");
    const limited = await (await ask("shop", path)).text();
    expect(limited).toMatch(/UP_1_.*shop-1/);
    expect(limited).not.toContain("pay");
  }
  expect(await (await ask("shop", "vips/pay")).text()).not.toContain("pay-1");
  const statuses = await Promise.all(
    ["apps/SHOP", "apps/PAY", "instances/pay-1"].map(async (path) => (await ask("shop", path)).status),
  );
  expect(statuses).toEqual([200, 403, 404]);
});

test("a provider reports its own status with write, and undoes neither a drain nor an override", async () => {
  const grants = {
    web: { write: ["services:web"] },
    ops: { operate: ["services:web"] },
    reader: { read: ["services"] },
  };
  const tokens = Object.entries(grants).map(([name, granted]) => aToken(name, granted));
  const { url, member } = await serve({ gateways: await gatewayRoutes(defaultConfig()), tokens });
  const ask = (token: string, method: string, path: string, body: string | null = null): Promise<Response> =>
    fetch(`${url}/eureka/apps/WEB${path}`, { method, body, headers: { Authorization: `Bearer ${token}` } });
  const after = async (token: string, method: string, value: string): Promise<string> => {
    const { status } = await ask(token, method, `/a/status?value=${value}`);
    return `${status} ${/<status>(\w+)/.exec(await (await ask("reader", "GET", "/a")).text())?.[1]}`;
  };
  const register = (overriddenStatus: string): Promise<Response> =>
    ask("web", "POST", "", JSON.stringify({ instance: { ...web, instanceId: "a", overriddenStatus } }));
  await register("UNKNOWN");
  expect(await after("reader", "PUT", "DOWN")).toBe("403 UP");
  for (const value of ["DOWN", "UNKNOWN", "UP", "OUT_OF_SERVICE"])
    expect(await after("web", "PUT", value)).toBe(`200 ${value}`);
  await register("UNKNOWN");
  expect(await after("reader", "PUT", "UP"), "as in Eureka, it outlasts a registration").toBe(
    "403 OUT_OF_SERVICE",
  );
  expect(await after("web", "DELETE", "UP")).toBe("200 UP");

  await after("ops", "PUT", "OUT_OF_SERVICE");
  expect(await after("web", "PUT", "UP")).toBe("200 OUT_OF_SERVICE");
  expect(await after("web", "DELETE", "UP")).toBe("403 OUT_OF_SERVICE");
  expect(await after("ops", "PUT", "UP")).toBe("200 UP");
  expect(await after("web", "PUT", "DOWN")).toBe("200 DOWN");

  const key = { namespace: "default", service: "web", id: "a" };
  await register("UP");
  member.commit({ kind: "patch", ...key, changes: { drained: true }, incarnation: null, ifRevision: null });
  expect((await register("UP")).status).toBe(204);
  for (const method of ["PUT", "DELETE"]) expect(await after("web", method, "UP")).toBe("200 OUT_OF_SERVICE");
});

test("without tokens, no request of Eureka's API replaces a status that an operator has set in Rollcall", async () => {
  const { url, ask, member } = await serve({ gateways: await gatewayRoutes(defaultConfig()) });
  const send = async (method: string, path: string, body: string | null = null): Promise<number> =>
    (await fetch(`${url}/eureka/apps/WEB${path}`, { method, body })).status;
  await send("POST", "", JSON.stringify({ instance: { ...web, instanceId: "a" } }));
  await ask("PUT", "/v1/services/web/instances/a/override", { body: { status: "down", reason: "bad disk" } });
  for (const value of ["DOWN", "UP"]) expect(await send("PUT", `/a/status?value=${value}`)).toBe(200);
  expect(await send("DELETE", "/a/status?value=UP")).toBe(409);
  expect(member.registry.instances("default", "web")).toMatchObject([
    { override: { status: "down", reason: "bad disk" } },
  ]);
});

test("a deployment's OUT_OF_SERVICE does not let a restart end an override that was set in Rollcall", async () => {
  const tokens = [
    aToken("app", { write: ["services"] }),
    aToken("deploy", { write: ["services"], operate: ["services"] }),
  ];
  const { url, member } = await serve({ gateways: await gatewayRoutes(defaultConfig()), tokens });
  const send = async (
    token: string,
    method: string,
    path: string,
    body: string | null = null,
  ): Promise<void> => {
    const headers = { Authorization: `Bearer ${token}` };
    expect((await fetch(`${url}/eureka/apps/WEB${path}`, { method, body, headers })).ok).toBe(true);
  };
  const start = () => send("app", "POST", "", JSON.stringify({ instance: { ...web, instanceId: "a" } }));
  const key = { namespace: "default", service: "web", id: "a" };
  await start();
  const override = { status: "down", weight: null, tags: null, reason: "bad disk", endsInMs: null } as const;
  member.commit({ kind: "setOverride", ...key, override });
  await send("deploy", "PUT", "/a/status?value=OUT_OF_SERVICE");
  await send("app", "DELETE", "/a");
  await start();
  expect(member.registry.instance(key)).toMatchObject({
    override: { status: "down", reason: "bad disk" },
    drain: null,
  });
});

test("without tokens, a provider's status leaves an operator's weight as it is, with its reason and its end", async () => {
  const { url, ask, get } = await serve({ gateways: await gatewayRoutes(defaultConfig()) });
  const send = (method: string, path: string, body: string | null = null) =>
    fetch(`${url}/eureka/apps/WEB${path}`, { method, body });
  const register = (overriddenStatus: string) =>
    send("POST", "", JSON.stringify({ instance: { ...web, instanceId: "a", overriddenStatus } }));
  const shown = async () => (await get("/v1/services/web/instances/a")).json.instance;
  await register("UNKNOWN");
  const override = { weight: 7, reason: "larger machine" };
  await ask("PUT", "/v1/services/web/instances/a/override", { body: { ...override, endsInMs: 60_000 } });
  const kept = { ...override, endsInMs: expect.any(Number) };
  await register("OUT_OF_SERVICE");
  await send("PUT", "/a/status?value=OUT_OF_SERVICE");
  expect(await shown()).toMatchObject({ status: "draining", override: kept });
  await send("DELETE", "/a/status?value=UP");
  expect(await shown()).toMatchObject({ status: "up", override: kept });
});

test.each([
  ["with operate", [aToken("team", { write: ["services"], operate: ["services"] })]],
  ["without tokens", null],
])("a provider that recovers %s stays drained, and is up after the drain", async (_, tokens) => {
  const { url, member } = await serve({ gateways: await gatewayRoutes(defaultConfig()), tokens });
  const ask = async (method: string, path: string, body: string | null = null): Promise<string> =>
    (
      await fetch(`${url}/eureka/apps/WEB${path}`, {
        method,
        body,
        headers: { Authorization: "Bearer team" },
      })
    ).text();
  const patch = {
    kind: "patch",
    namespace: "default",
    service: "web",
    id: "a",
    incarnation: null,
    ifRevision: null,
  } as const;
  await ask("POST", "", JSON.stringify({ instance: { ...web, instanceId: "a" } }));
  member.commit({ ...patch, changes: { drained: true } });
  for (const value of ["UP", "DOWN", "UP"]) expect(await ask("PUT", `/a/status?value=${value}`)).toBe("");
  expect(await ask("GET", "/a")).toContain("<status>OUT_OF_SERVICE");
  member.commit({ ...patch, changes: { drained: false } });
  expect(await ask("GET", "/a")).toContain("<status>UP");
});

test.for([
  ["an operator", ["operate"]],
  ["a provider", ["write"]],
] as const)("a change of a status by %s counts as one write, and as no read", async ([, rights]) => {
  const { url, member } = await serve({
    gateways: await gatewayRoutes(defaultConfig()),
    rates: { reads: 0.1, writes: 0.3 },
    tokens: [{ ...aToken("shop"), rights }],
  });
  member.commit(registerCommand("a"));
  const init = { method: "PUT", headers: { authorization: "Bearer shop" } };
  const change = async () => (await fetch(`${url}/eureka/apps/WEB/a/status?value=DOWN`, init)).status;
  expect([await change(), await change(), await change(), await change()]).toEqual([200, 200, 200, 429]);
});

test("a number in place of a string keeps its text", async () => {
  const { send, read } = await serveEureka();
  const metadata = '{"version": 1.10, "port": 2.0, "id": 1234567890123456789}';
  await send(
    "POST",
    "/apps/WEB",
    `{"instance": {"instanceId": 1.0, "hostName": "a", "port": {"$": 80.0}, "metadata": ${metadata}}}`,
  );
  expect((await read("/apps/WEB/1.0")).instance).toMatchObject({
    port: { $: 80 },
    metadata: { version: "1.10", port: "2.0", id: "1234567890123456789" },
  });
});

test("Eureka's paths may have doubled slashes, unlike our own at the same port", async () => {
  const { url } = await serveEureka();
  expect((await fetch(`${url}//eureka//apps`)).status).toBe(200);
  expect((await fetch(`${url}//v1/services`)).status).toBe(404);
});

test("an integer may end in .0, a flag may be a number, and a timestamp may be in nanoseconds", async () => {
  const { send, read } = await serveEureka();
  const fields = '"securePort": {"$": "443.0", "@enabled": 1}, "lastDirtyTimestamp": 1797526069921000001';
  await send("POST", "/apps/WEB", `{"instance": {"hostName": "a", ${fields}}}`);
  expect((await read("/apps/WEB/a")).instance).toMatchObject({
    securePort: { $: 443, "@enabled": "true" },
    lastDirtyTimestamp: "1797526069921000001",
  });
});
