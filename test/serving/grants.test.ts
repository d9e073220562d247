/** What grants mean for requests. rights.test.ts has the rules, and test/guarantees what holds in every protocol. */

import { expect, test } from "vitest";
import { typedGrants, type GrantsJson } from "../../src/base/lib/access-token.ts";
import { ruleVersions } from "../../src/state/common/versions.ts";
import { versionOf } from "../../src/state/machine/versions.ts";
import { aWorld } from "../guarantees/world.ts";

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
    etcd("kv/put", { key: btoa(`apps/${service}/1`), value: btoa("h:1"), lease: 7 });
  await put("db");
  await put("db2");
  await change({ write: ["services=db", "keys:apps/"] });
  expect((await put("db")).status).toBe(200);
  expect((await etcd("kv/deleterange", { key: btoa("apps/"), range_end: btoa("apps0") })).status).toBe(403);
  expect(leader.member.registry.instanceCount).toBe(2);
});

test("an exact name is stored only when all members know the form", () => {
  const grants = typedGrants({ write: ["services=db"] });
  expect(versionOf({ kind: "addToken", name: "a", digest: "", grants, lifetimeMs: null })).toBe(
    ruleVersions.exactGrants,
  );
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

test("a lasting key with the fields of a provider is refused only at a path that another team shares", async () => {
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
