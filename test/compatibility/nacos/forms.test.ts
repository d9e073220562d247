/** Requests to Nacos' Open API in other forms. NACOS_AUTH_SERVER and NACOS_PASSWORD name a Nacos 2 with authentication. */

import { randomUUID } from "node:crypto";
import { test } from "vitest";
import { needsAddressIn } from "../../support/needs.ts";
import { admin } from "../../guarantees/world.ts";
import { serveHttp } from "../../protocols/nacos/serve-nacos.ts";
import { expectSameResults, type Request, type Story } from "../forms.ts";

/** The real server outlives the test. */
const run = randomUUID().slice(0, 8);

function storiesOf(version: "v1" | "v2", n: number): [string, Story][] {
  const ask = (method: string, path: string, query: Record<string, string>): Request => ({
    method,
    path: `/nacos/${version}/${path}`,
    query,
  });
  const serviceName = `test-${run}-${n}`;
  const address = { serviceName, ip: "127.0.0.1", port: "8080" };
  const metadata = { version: "1.10", build: 2, canary: true };
  const withMetadata = (request: Request): Request => ({ ...request, json: metadata, jsonIn: "metadata" });
  const before = [ask("POST", "ns/instance", address)];
  const reads = [ask("GET", "ns/instance/list", { serviceName })];
  const configs = version === "v1" ? "cs/configs" : "cs/config";
  const name = { dataId: serviceName, group: "G" };
  const [publish, read, erase] = [
    ask("POST", configs, { ...name, content: "1.10", type: "text" }),
    ask("GET", configs, name),
    ask("DELETE", configs, name),
  ];
  const beat = {
    ...address,
    serviceName: `DEFAULT_GROUP@@${serviceName}`,
    port: 8080,
    weight: 2,
    cluster: "1",
    metadata,
  };
  const stories: Record<string, Story> = {
    register: {
      request: withMetadata(
        ask("POST", "ns/instance", {
          ...address,
          weight: "2",
          enabled: "true",
          healthy: "true",
          clusterName: "east",
          groupName: "DEFAULT_GROUP",
          namespaceId: "public",
        }),
      ),
      reads,
    },
    update: { before, request: withMetadata(ask("PUT", "ns/instance", { ...address, weight: "3" })), reads },
    deregister: { before, request: ask("DELETE", "ns/instance", address), reads },
    list: { before, request: ask("GET", "ns/instance/list", { serviceName, healthyOnly: "true" }) },
    ...(version === "v1" && {
      beat: {
        request: { ...ask("PUT", "ns/instance/beat", { serviceName }), json: beat, jsonIn: "beat" },
        reads,
      },
    }),
    publish: { request: publish, reads: [read], cleanUp: [erase], triesTokens: true },
    erase: { before: [publish], request: erase, reads: [read] },
  };
  return Object.entries(stories).map(([title, story]) => [`${version} ${title}`, story]);
}

test("every form of a request that Nacos accepts has the same result here", async (context) => {
  const at = needsAddressIn(context, "NACOS_AUTH_SERVER");
  const body = new URLSearchParams({ username: "nacos", password: process.env["NACOS_PASSWORD"] ?? "" });
  const login = await fetch(`http://${at}/nacos/v1/auth/login`, { method: "POST", body });
  const { accessToken } = (await login.json()) as { accessToken: string };
  const { httpPort: port } = await serveHttp({ tokens: [admin] });
  await expectSameResults({
    real: { at, token: accessToken },
    rollcall: { at: `127.0.0.1:${port}`, token: "admin" },
    tokenHeaders: { Authorization: "Bearer $TOKEN" },
    stories: (n) => Object.fromEntries([...storiesOf("v1", n), ...storiesOf("v2", n)]),
    // `cacheMillis` is a setting. Nacos generates no id for an instance that registers through version 2.
    comparable: (key, value) =>
      /^(?:lastRefTime|cacheMillis|instanceId|instanceIdGenerator)$/.test(key) ? undefined : value,
    lagMs: 1_500,
    intended: {
      "a value of the metadata is always a string": /\.(?:version|build|canary) null/,
      "1 is true in all our releases, as in version 2 of Nacos. Version 1 reads it as false":
        /^v1 register: query\.(?:enabled|healthy) as number/,
      "an instance needs an address": /beat: json\.(?:ip|port) (?:missing|named|null)/,
      "the weight 0 would take an instance out of use that our releases list":
        /beat: json\.weight (?:missing|named|null)/,
      "weights have a limit": /beat: json\.weight of 64 bits/,
    },
  });
});
