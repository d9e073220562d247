/** What grants mean for requests. rights.test.ts has the rules, and test/guarantees what holds in every protocol. */

import { expect, onTestFinished, test } from "vitest";
import type { GrantsJson } from "../../../src/base/lib/access-token.ts";
import { policies } from "../../../src/serving/policy.ts";
import { noOutput } from "../../../src/serving/request.ts";
import { allDrivers } from "../../guarantees/all-drivers.ts";
import { admin, aToken, aWorld } from "../../guarantees/world.ts";
import { aRequest } from "../../support/clusters/local-core.ts";
import { flags, ZooKeeperClient } from "../../support/clients/zookeeper-client.ts";

/** A member, and a stored token `team`. */
async function aTeam(grants: GrantsJson) {
  const { leader } = await aWorld(["etcd"]);
  const stored = (await (await leader.ask("POST", "/v1/tokens", { name: "team", grants })).json()) as {
    token: string;
  };
  const send = (url: string, method: string, body?: object): Promise<Response> =>
    fetch(url, {
      method,
      headers: { authorization: `Bearer ${stored.token}` },
      body: body ? JSON.stringify(body) : null,
    });
  const { url, ports } = leader.at("etcd");
  const ask = (method: string, path: string, body?: object) => send(url + path, method, body);
  return {
    leader,
    ask,
    etcd: (path: string, body: object) => send(`http://127.0.0.1:${ports[0]}/v3/${path}`, "POST", body),
    register: (service: string) => ask("PUT", `/v1/services/${service}/instances/i`, address),
    change: (changed: GrantsJson) => leader.ask("PATCH", "/v1/tokens/team", { grants: changed }),
  };
}

const address = { host: "h", port: 1, ttlMs: 60_000 };

test("an exact name covers one service, and a page of services has only those that the token covers", async () => {
  const { leader, ask, register } = await aTeam({ write: ["services=db, services=*@@web"] });
  for (const service of ["A@@db", "B@@web", "db2"])
    await leader.ask("PUT", `/v1/services/${service}/instances/i`, address);
  expect([(await register("db")).status, (await register("db3")).status]).toEqual([201, 403]);
  const page = async (query: string) => (await ask("GET", `/v1/services?${query}`)).json();
  expect(await page("limit=9")).toMatchObject({ services: [{ name: "B@@web" }, { name: "db" }] });
  expect(await page("limit=1")).toMatchObject({ services: [{ name: "B@@web" }] });
  expect(await page("prefix=db")).toMatchObject({ services: [{ name: "db" }] });
});

test("a provider with an exact name replaces its own key, and cannot delete that of a longer name", async () => {
  const { leader, etcd, change } = await aTeam({ write: ["services:db", "keys:apps/"] });
  await etcd("lease/grant", { ID: 7, TTL: 60 });
  const put = (service: string) =>
    etcd("kv/put", { key: btoa(`apps/${service}/7`), value: btoa("h:1"), lease: 7 });
  await put("db");
  await put("db2");
  await change({ write: ["services=db", "keys:apps/"] });
  expect((await put("db")).status).toBe(200);
  expect((await etcd("kv/deleterange", { key: btoa("apps/"), range_end: btoa("apps0") })).status).toBe(403);
  expect(leader.member.registry.instanceCount).toBe(2);
});

test("a token that reads all and writes one namespace registers there, also after grants are added", async () => {
  const grants = { read: ["services"], write: ["a/services"] };
  const { leader, register, change } = await aTeam(grants);
  await register("first");
  await change({ ...grants, write: ["b/services", "services", ...grants.write] });
  await register("second");
  await change({ ...grants, write: ["b/services"] });
  await register("third");
  const namesIn = (namespace: string) => leader.member.registry.services(namespace).map(({ name }) => name);
  expect([namesIn("a"), namesIn("b")]).toEqual([["first", "second"], ["third"]]);
});

test("a key of a team's own that looks like a provider is stored, and announces nothing", async () => {
  const { leader, etcd } = await aTeam({ write: ["services:shop-", "keys:shop/"] });
  await etcd("lease/grant", { ID: 7, TTL: 60 });
  for (const key of ["shop/shards/7", "shop/tunnels/deploy@bastion:22", "shop/services/pay/x"]) {
    await etcd("kv/put", { key: btoa(key), value: btoa("h:1"), lease: 7 });
    expect(leader.member.registry.key(`etcd/${key}`), key).not.toBeNull();
  }
  expect(leader.member.registry.instanceCount).toBe(0);
});

test("a persistent key with the fields of a provider is refused only at a path that another team shares", async () => {
  const { leader, etcd } = await aTeam({ write: ["services:shop-", "keys:shop/", "keys:shared/"] });
  const grants = { write: ["services:pay-", "keys:shared/"] };
  await leader.ask("POST", "/v1/tokens", { name: "pay", grants });
  await etcd("lease/grant", { ID: 7, TTL: 60 });
  const put = async (parent: string, name: string, lease = 0): Promise<number> => {
    const value = btoa(JSON.stringify({ id: "main", name, address: "10.0.0.5", port: 5432 }));
    return (await etcd("kv/put", { key: btoa(`${parent}/main`), value, lease })).status;
  };
  expect(await put("shop/databases", "orders")).toBe(200);
  expect(await put("shop/databases", "orders", 7), "a provider").toBe(403);
  expect([await put("shared/any", "pay-api"), await put("shared/pay-api", "any")]).toEqual([403, 403]);
  expect(leader.member.registry.instanceCount).toBe(0);
});

test("a list of Eureka's virtual addresses may have spaces after its commas", async () => {
  const { ask } = await aTeam({ write: ["services:shop-"] });
  const register = async (addresses: string): Promise<number> => {
    const metadata = { "rollcall.eureka.vipAddress": addresses };
    return (await ask("PUT", "/v1/services/shop-a/instances/i", { ...address, metadata })).status;
  };
  expect([await register("shop-a, shop-b"), await register("shop-a, pay")]).toEqual([201, 403]);
});

test("a team overrides and configures only its own services, and a refusal names its grants", async () => {
  const { leader, ask } = await aTeam({ operate: ["services:shop-"], write: ["configurations=app"] });
  const statuses = [];
  for (const path of ["/v1/services/shop-web", "/v1/services/pay"]) {
    await leader.ask("PUT", `${path}/instances/i`, address);
    statuses.push(
      (await ask("PUT", `${path}/instances/i/override`, { weight: 0, reason: "test" })).status,
      (await ask("PUT", `${path}/settings`, { trafficSplit: { v1: 95 } })).status,
    );
  }
  expect(statuses).toEqual([200, 200, 403, 403]);
  expect(await (await ask("GET", "/v1/audit")).json()).toMatchObject({
    entries: [{ subject: "default/shop-web" }, { subject: "default/shop-web/i" }, { subject: "team" }],
  });
  expect((await ask("PUT", "/v1/configurations/G/app", { content: "a" })).ok).toBe(true);
  expect(await (await ask("GET", "/v1/configurations/G/app2")).text()).toContain("write configurations=app");
});

test("a watch of all services ends when its token may read more, so that its client reads again", async () => {
  const { ask, change } = await aTeam({ read: ["services:a-"] });
  const watch = await ask("GET", "/v1/watch");
  await change({ read: ["services:a-", "services:b-"] });
  await watch.text();
  expect(watch.status).toBe(200);
});

test("a Nacos provider's connection ends with its grant or its secret, and its instance stays for its lease", async () => {
  const app = aToken("app", { write: ["services:web"] });
  const { provide } = allDrivers.find(({ driver }) => driver.title === "Nacos gRPC")!.driver;
  if ("lacks" in provide) throw new Error(provide.lacks);
  for (const changed of [
    aToken("app", { write: ["services:other"] }),
    { ...app, sha256: aToken("new").sha256 },
  ]) {
    const { leader } = await aWorld(["nacos"], [app]);
    const provider = await provide(leader.at("nacos", "app"), "web", 1);
    leader.core.setTokens([admin, changed]);
    expect(provider.ended).toBeInstanceOf(Promise);
    await provider.ended;
    await leader.ask("PUT", "/v1/services/later/instances/i", address);
    expect(leader.member.registry.instances("default", "web")).toMatchObject([{ suspect: false }]);
  }
});

test("a ZooKeeper session stays when a grant is taken away", async () => {
  const { leader } = await aWorld(["zookeeper"], [aToken("app", { write: ["keys:a/", "keys:b/"] })]);
  const client = new ZooKeeperClient(leader.at("zookeeper").ports[0]!);
  onTestFinished(() => client.disconnect());
  await (await client.start(60_000)).authenticate("any:app");
  await client.create("/a");
  await client.create("/a/lock", "", flags.ephemeral);
  leader.core.setTokens([admin, aToken("app", { write: ["keys:a/"] })]);
  await expect(client.create("/b")).rejects.toThrow("noAuth");
  expect(await client.children("/a")).toEqual(["lock"]);
});

test("a token in the file gets another default namespace with a grant on a second one", async () => {
  const { leader } = await aWorld([]);
  const defaultOf = (write: string[]): string => {
    leader.core.setTokens([admin, aToken("app", { write })]);
    return leader.core.identify(aRequest(noOutput, "app"), policies.listServices).rights.defaultNamespace;
  };
  expect([defaultOf(["a/services"]), defaultOf(["a/services", "b/services"])]).toEqual(["a", "default"]);
});
