/** Links to a real Consul and a real Eureka: what their copies hold, what they ask, and calls during a move. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readRecord } from "../../../src/links/record.ts";
import { removeLink } from "../../../src/links/operations.ts";
import { countRequests } from "../../links/counting-proxy.ts";
import { linkContext, listed, startLink, statusOf } from "../../links/in-process.ts";
import { linkGrants } from "../../links/move.ts";
import { ask, json, protocols } from "../../links/protocols.ts";
import { expectConsulRoundTrip, expectEurekaRoundTrip } from "../../links/round-trip.ts";
import { serve } from "../../protocols/native/harness.ts";
import { build, startServers, tokensFor } from "../clients.ts";
import { keepCalling } from "./keep-calling.ts";
import { startConsul, startEureka, temporaryFolder } from "./servers.ts";

const file = "links/consul-and-eureka";
const tokens = { ...tokensFor(), link: linkGrants() };

test("a consumer reads from a copy what it reads from the original, with a real Consul", async (context) => {
  await expectConsulRoundTrip(file, (await startConsul(context)).at, ["Locality", "SocketPath"]);
});

test("a consumer reads from a copy what it reads from the original, with a real Eureka", async (context) => {
  await expectEurekaRoundTrip(file, (await startEureka(context)).at);
});

test("a link makes one request for each change in Consul, however many services there are", async (context) => {
  const [home, old] = await Promise.all([serve(), startConsul(context)]);
  const place = { Node: "n1", Address: "10.0.0.1" };
  // Without checks, so that only the catalog shows the changes.
  const register = (Service: string, Port: number) =>
    ask("PUT", `${old.at}/v1/catalog/register`, {
      ...place,
      Service: { ID: `${Service}-${Port}`, Service, Port },
    });
  for (let i = 0; i < 200; i += 1) await register(`s${i}`, 1);
  const { at, requests } = await countRequests(old.at);
  const link = linkContext(home.url, "old");
  startLink(link, { url: `consul://${at}` });
  await expect.poll(async () => (await statusOf(link))?.state).toBe("in sync");
  const atStart = requests.length;
  expect(atStart).toBeLessThan(20);

  for (let i = 0; i < 10; i += 1) {
    await register(`s${i}`, 2);
    await expect.poll(() => listed(link, `s${i}`)).toHaveLength(2);
    await ask("PUT", `${old.at}/v1/catalog/deregister`, { Node: "n1", ServiceID: `s${i}-1` });
    await expect.poll(() => listed(link, `s${i}`)).toHaveLength(1);
  }
  expect(requests.length - atStart).toBeLessThan(25);
  expect(requests.slice(atStart).filter((path) => !path.includes("stale"))).toEqual([]);
});

test("a link that is removed takes a copy with it that Eureka's cached list does not have yet", async (context) => {
  const [home, old] = await Promise.all([serve(), startEureka(context, 10_000)]);
  const link = linkContext(home.url, "old");
  const { stop } = startLink(link, { url: `eureka://${old.at}`, pollMs: 200 });
  const copy = (id: string) => json("GET", `${old.at}/eureka/apps/WEB/${id}`);
  // The cache has just been renewed when it shows the first copy.
  await home.register("first", { host: "10.0.0.1", port: 1, ttlMs: 600_000 });
  await expect.poll(() => protocols.eureka.consume(old.at)).toEqual([1]);
  await home.register("second", { host: "10.0.0.1", port: 2, ttlMs: 600_000 });
  await expect.poll(() => copy("second")).not.toBeNull();
  await stop();
  expect(await protocols.eureka.consume(old.at)).toEqual([1]);

  const { signal } = new AbortController();
  const record = await readRecord(link.registry, "old", signal);
  expect(await removeLink(link, record!, { isHereOnly: false, signal })).toBe(2);
  expect([await copy("first"), await copy("second")]).toEqual([null, null]);
  expect(await ask("GET", `${old.at}/eureka/apps/ROLLCALL-LINK-REMOVAL`)).toBeNull();
});

test("kratos 3.0 keeps calling over gRPC and HTTP while its providers leave a Consul with ACLs, and return", async (context) => {
  const command = build(context, "frameworks/kratos");
  const [servers, old] = await Promise.all([
    startServers("consul-listen", { tokens }),
    startConsul(context, "root"),
  ]);
  const tokenWith = async (Name: string, rules: string): Promise<string> => {
    const Rules = `service_prefix "" { policy = "read" }\nnode_prefix "" { policy = "read" }\n${rules}`;
    await ask("PUT", `root@${old.at}/v1/acl/policy`, { Name, Rules });
    return (await json("PUT", `root@${old.at}/v1/acl/token`, { Policies: [{ Name }] })).SecretID;
  };
  const writesEcho = 'service "echo" { policy = "write" }';
  const secretFile = join(temporaryFolder(), "token");
  writeFileSync(
    secretFile,
    await tokenWith("link", `${writesEcho}\nnode_prefix "rollcall-old-" { policy = "write" }`),
  );
  const oldTokens = {
    provider: await tokenWith("provider", writesEcho),
    consumer: await tokenWith("consumer", ""),
  };
  const link = `consul://${old.at} --remote-secret-file ${secretFile}`;
  await keepCalling(servers, { command, old: old.at, home: servers.balancer, link, oldTokens });
});

test("Spring Cloud 2026.0.0 keeps calling while its providers leave Eureka, and return", async (context) => {
  const command = build(context, "frameworks/spring");
  const old = await startEureka(context);
  const servers = await startServers(null, { tokens });
  await keepCalling(servers, {
    command,
    old: old.at,
    home: servers.balancer,
    link: `eureka://${old.at} --poll 500ms`,
  });
});
