/** Another region in the words of Consul, DNS and xDS. */

import { Resolver } from "node:dns/promises";
import { expect, onTestFinished, test } from "vitest";
import { openDnsPort } from "../../src/protocols/dns/server.ts";
import { xdsServer } from "../../src/protocols/xds/server.ts";
import { serveConsul } from "../protocols/consul/serve-consul.ts";
import { serve } from "../protocols/native/harness.ts";
import { XdsClient } from "../support/clients/xds-client.ts";
import { linkContext, listed, startLink } from "./in-process.ts";

// oxlint-disable-next-line typescript/no-explicit-any -- a test looks into it freely
type Json = any;

const listen = { host: "127.0.0.1", port: 0 };
const at = (host: string, more: object = {}) => ({ host, port: 80, ttlMs: 600_000, ...more });

async function twoRegions() {
  const [east, west] = await Promise.all([serveConsul(), serve()]);
  await east.register("e1", at("10.1.0.1"));
  await west.register("w1", at("10.2.0.1"));
  const context = linkContext(east.url, "to-west");
  const follow = async () => {
    const link = startLink(context, {
      url: west.url.replace("http", "rollcall"),
      region: "west",
      failover: { web: 1 },
    });
    await expect.poll(() => listed(context, "web", "default@west")).toHaveLength(1);
    return link;
  };
  return { east, west, follow };
}

test("Consul's clients read another region as a data center, and are told how old it is", async () => {
  const { east, west, follow } = await twoRegions();
  expect((await east.ask("GET", "/health/service/web?dc=west")).text).toBe("No path to datacenter");
  const link = await follow();
  expect((await east.read("/catalog/datacenters")).body).toEqual(["dc1", "west"]);
  expect((await east.read("/catalog/services?dc=west")).body).toEqual({ web: [] });
  const { body, index } = await east.read("/health/service/web?dc=west&passing");
  expect(body).toMatchObject([{ Node: { Datacenter: "west" }, Service: { Address: "10.2.0.1" } }]);
  expect(body[0].Service).not.toHaveProperty("Namespace");
  expect((await east.read("/health/service/web")).body).toMatchObject([{ Service: { Address: "10.1.0.1" } }]);

  const blocked = east.read(`/health/service/web?dc=west&index=${index}`);
  await west.register("w2", at("10.2.0.2"));
  expect((await blocked).body).toHaveLength(2);
  const refused = [
    east.ask("GET", "/kv/a?dc=west"),
    east.ask("PUT", "/catalog/register?dc=west", { Node: "n", Address: "a" }),
  ];
  expect((await Promise.all(refused)).map(({ status }) => status)).toEqual([400, 400]);

  const lastContact = async () =>
    Number(
      (await fetch(`http://127.0.0.1:${east.port}/v1/health/service/web?dc=west`)).headers.get(
        "X-Consul-LastContact",
      ),
    );
  await expect.poll(lastContact).toBe(0);
  await link.stop();
  expect(await lastContact()).toBe(86_400_000);
});

test("DNS has the services of another region under its name", async () => {
  const { east, follow } = await twoRegions();
  const dns = await openDnsPort({ core: east.core, listen, domains: ["consul"], datacenter: "dc1" });
  onTestFinished(() => dns.close());
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${dns.port}`]);
  await follow();
  const names = [
    "web.service.west",
    "WEB.service.West.dc",
    "_web._tcp.west",
    "web.service.dc1",
    "web.service.north",
    "service.west",
  ];
  const lookUp = (name: string) =>
    resolver.resolve4(`${name}.consul`).then(String, ({ code }) => code as string);
  expect(await Promise.all(names.map(lookUp))).toEqual([
    "10.2.0.1",
    "10.2.0.1",
    "10.2.0.1",
    "10.1.0.1",
    "ENOTFOUND",
    "ENODATA",
  ]);
});

test("xDS lists another region as a lower priority, and no address twice during a failover", async () => {
  const { east, follow } = await twoRegions();
  const client = new XdsClient(await east.server.openProtocol(listen, xdsServer));
  client.ask("endpoints", ["web"]);
  const next = async (): Promise<readonly string[]> => {
    const [{ endpoints }] = (await client.take(["web"])).resources as Json;
    return endpoints.map(
      ({ priority = 0, locality, lb_endpoints: [{ endpoint }] }: Json) =>
        `${priority} ${locality.region ?? "-"} ${endpoint.address.socket_address.address}`,
    );
  };
  expect(await next()).toEqual(["0 - 10.1.0.1"]);
  await follow();
  expect(await next()).toEqual(["0 - 10.1.0.1", "1 west 10.2.0.1"]);
  await east.register("e1", at("10.1.0.1", { status: "down" }));
  await expect.poll(next).toEqual(["0 - 10.2.0.1", "1 - 10.1.0.1"]);
});
