/** The discovery protocol, with the requests of brpc and of kratos. */

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { defaultConfig } from "../../../src/base/config/options.ts";
import { gatewayRoutes } from "../../../src/member/gateways.ts";
import { serve, type Served } from "../native/harness.ts";
import { checkProperty } from "../../support/property.ts";

interface Discovery extends Served {
  /** As brpc sends a form: nothing is escaped. */
  readonly post: (name: string, form: string) => Promise<{ readonly code: number }>;
  // oxlint-disable-next-line typescript/no-explicit-any -- a test looks into it freely
  readonly read: (target: string) => Promise<any>;
}

async function serveDiscovery(): Promise<Discovery> {
  const served = await serve({ gateways: await gatewayRoutes(defaultConfig()) });
  const root = `${served.url}/discovery`;
  const headers = { "Content-Type": "application/x-www-form-urlencoded" };
  return {
    ...served,
    post: async (name, body) =>
      (await (await fetch(`${root}/${name}`, { method: "POST", headers, body })).json()) as { code: number },
    read: async (target) => (await fetch(`${root}/${target}`)).json(),
  };
}

const place = "appid=web&hostname=web-1&env=prod&region=r1&zone=z1";
const registration = `appid=web&hostname=web-1&addrs=grpc://10.0.0.7:8000&env=prod&zone=z1&region=r1&status=1&version=2&metadata={"a":"b&c=%d"}`;

test("a provider with brpc registers, renews, is found by everybody, and cancels", async () => {
  const { post, read, get } = await serveDiscovery();
  expect((await post("renew", place)).code).toBe(-404);
  expect(await post("register", registration)).toEqual({ code: 0 });
  expect(await post("renew", place)).toEqual({ code: 0 });
  expect((await get("/v1/services/web/instances")).json.instances).toMatchObject([
    {
      id: "web-1:prod",
      host: "10.0.0.7",
      port: 8000,
      scheme: "grpc",
      zone: "z1",
      version: "2",
      metadata: { a: "b&c=%d", env: "prod", region: "r1" },
      ttlMs: 90_000,
    },
  ]);
  const { code, data } = await read("fetchs?appid=web&env=prod&status=1");
  const instance = { addrs: ["grpc://10.0.0.7:8000"], metadata: { a: "b&c=%d" }, env: "prod", status: 1 };
  expect(code).toBe(0);
  expect(data.web).toMatchObject({ instances: [instance], zone_instances: { z1: [instance] } });
  for (const other of ["env=test&status=1", "env=prod&status=1&zone=z2"])
    expect((await read(`fetchs?appid=web&${other}`)).data.web.instances).toEqual([]);
  expect(await post("cancel", place)).toEqual({ code: 0 });
  expect((await read("fetchs?appid=web&env=prod&status=1")).data.web.instances).toEqual([]);
});

test("a drained instance is left out, and one that was registered in another way is found", async () => {
  const { post, read, ask, register } = await serveDiscovery();
  await post("register", registration);
  await register("native", { host: "10.0.0.8", port: 80 });
  await ask("POST", "/v1/services/web/instances/web-1:prod/drain");
  const { data } = await read("fetchs?appid=web&env=prod&status=1");
  expect(data.web.instances).toMatchObject([{ hostname: "native", addrs: ["grpc://10.0.0.8:80"] }]);
});

test("clients learn the address of the registry, as the one that they have used", async () => {
  const { read, port } = await serveDiscovery();
  const address = `127.0.0.1:${port}`;
  expect(await read("nodes")).toEqual({ code: 0, data: [{ addr: address, status: 0 }] });
  const { data } = await read("polls?appid=infra.discovery&latest_timestamp=0&env=prod&hostname=web-1");
  expect(data["infra.discovery"].instances).toEqual({ "": [{ zone: "", addrs: [`http://${address}`] }] });
});

test("kratos registers with a query, and waits for changes", async () => {
  const { post, read, register } = await serveDiscovery();
  const query = new URLSearchParams("appid=web&hostname=web-1&env=prod&zone=z1&status=1&metadata={}");
  const addrs = ["http://10.0.0.7:8000", "grpc://10.0.0.7:9000"];
  for (const address of addrs) query.append("addrs", address);
  expect(await post(`register?${query.toString()}`, "")).toEqual({ code: 0 });
  const first = (await read("polls?appid=web&latest_timestamp=0")).data.web;
  expect(first.instances).toMatchObject({ z1: [{ addrs, hostname: "web-1" }] });
  const next = read(
    `polls?appid=web&appid=none&latest_timestamp=${first.latest_timestamp}&latest_timestamp=0`,
  );
  await register("other", {}, "other");
  await register("b", { zone: "z2" });
  const { data } = await next;
  expect(Object.keys(data)).toEqual(["web"]);
  expect(Object.keys(data.web.instances).toSorted()).toEqual(["z1", "z2"]);
});

test.for([
  ["register", "appid=web&hostname=web-1"],
  ["register", "appid=web&hostname=web-1&addrs=nonsense"],
  ["register", "appid=web&addrs=grpc://10.0.0.7:8000"],
  ["register", "appid=web&hostname=web-1&addrs=grpc://10.0.0.7:8000&metadata={"],
  ["renew", ""],
  ["cancel", "appid=web"],
] as const)("%s with the form %s is refused", async ([name, form]) => {
  expect((await (await serveDiscovery()).post(name, form)).code).toBe(-400);
});

test("every field that a provider registers is read back unchanged", async () => {
  const { post, read } = await serveDiscovery();
  const word = fc.stringMatching(/^[A-Za-z][\w.-]{0,8}$/);
  const orEmpty = fc.oneof(word, fc.constant(""));
  const address = fc
    .tuple(
      fc.constantFrom("grpc://", "http://", ""),
      fc.oneof(
        fc.constant("Web.example"),
        fc.ipV4(),
        fc.ipV6().map((ip) => `[${ip}]`),
      ),
      fc.constantFrom(":0", ":9000", ":080"),
      fc.constantFrom("", "?isSecure=true", "/path"),
    )
    .map((parts) => parts.join(""));
  const key = fc.oneof(word, fc.constantFrom("env", "region", "endpoints", "rollcall.permanent"));
  const provider = fc.record({
    appid: word,
    hostname: word,
    env: orEmpty,
    region: orEmpty,
    zone: orEmpty,
    version: orEmpty,
    status: fc.constantFrom(1, 2),
    addrs: fc.array(address, { minLength: 1, maxLength: 3 }),
    metadata: fc.dictionary(key, fc.string({ unit: "grapheme" }), { maxKeys: 4 }),
  });
  await checkProperty("gateways/discovery", 100, provider, async (given) => {
    const { addrs, metadata, status, ...names } = given;
    const query = new URLSearchParams({
      ...names,
      status: String(status),
      metadata: JSON.stringify(metadata),
    });
    for (const one of addrs) query.append("addrs", one);
    expect(await post(`register?${query.toString()}`, "")).toEqual({ code: 0 });
    const { data } = await read(`fetchs?appid=${given.appid}&status=3`);
    expect(data[given.appid].instances).toEqual([{ ...given, latest_timestamp: expect.any(Number) }]);
    await post(`cancel?${query.toString()}`, "");
  });
});

test("kratos finds an instance without a zone in every known zone, also in one that appears later", async () => {
  const { read, register } = await serveDiscovery();
  await register("anywhere", { metadata: { endpoints: "/health /metrics" } });
  await register("near", { zone: "z1" });
  const first = (await read("polls?appid=web&latest_timestamp=0")).data.web;
  const anywhere = { hostname: "anywhere", addrs: ["grpc://10.0.0.1:8080"] };
  expect(first.instances.z1).toMatchObject([{ hostname: "near" }, anywhere]);
  await register("consumer", { zone: "z2" }, "shop");
  const { data } = await read(`polls?appid=web&latest_timestamp=${first.latest_timestamp}`);
  expect(data.web.instances.z2).toMatchObject([anywhere]);
});

test("a client that remembers the nanoseconds of the original server gets the list at once", async () => {
  const { read, register } = await serveDiscovery();
  await register("a");
  expect((await read("polls?appid=web&latest_timestamp=1797526069921000000")).code).toBe(0);
});

test("a number in the metadata keeps its text", async () => {
  const { post, get } = await serveDiscovery();
  await post("register", `${place}&addrs=10.0.0.7:8000&metadata={"build":1.10}`);
  expect((await get("/v1/services/web/instances")).json.instances[0].metadata.build).toBe("1.10");
});
