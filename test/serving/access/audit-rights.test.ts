import { expect, onTestFinished, test } from "vitest";
import type { Json } from "../../../src/api/types.ts";
import { aToken, aWorld } from "../../guarantees/world.ts";
import { ZooKeeperClient } from "../../support/clients/zookeeper-client.ts";

const tokens = [
  aToken("auditor", { read: ["audit"] }),
  { ...aToken("reader"), rights: ["read" as const] },
  aToken("pay", { read: ["services", "keys"], write: ["keys:pay/", "configurations:pay-", "services:pay-"] }),
];

async function withEntries() {
  const { leader } = await aWorld(["consul"], tokens);
  const consul = (method: string, path: string): Promise<Response> =>
    fetch(`http://127.0.0.1:${leader.at("consul").ports[0]}/v1/kv/${path}`, {
      method,
      headers: { "x-consul-token": "admin" },
    });
  for (const team of ["pay", "shop"]) {
    await consul("PUT", `${team}/password`);
    await leader.ask("PUT", `/v1/configurations/G/${team}-app`, { content: "a" });
    await leader.ask("PUT", `/v1/services/${team}-api/settings`, { trafficSplit: { v1: 95 } });
    await leader.ask("PUT", `/v1/quotas/token/${team}`, { instances: 5 });
  }
  for (let i = 0; i < 20; i += 1) await consul("PUT", `shop/${i}`);
  await consul("DELETE", "?recurse");
  const get = (token: string, path = "/v1/audit"): Promise<Response> =>
    fetch(leader.at("native").url + path, { headers: { authorization: `Bearer ${token}` } });
  const subjects = async (token: string): Promise<readonly string[]> =>
    ((await (await get(token)).json()) as Json<"auditPage">).entries
      .map(({ subject }) => subject)
      .toReversed();
  return { get, subjects };
}

test("an auditor reads the whole trail and nothing else, and the right to read everything does not cover it", async () => {
  const { get, subjects } = await withEntries();
  expect(await subjects("auditor")).toEqual(await subjects("admin"));
  const refused = ["/v1/services", "/v1/keys/consul", "/v1/clients", "/v1/usage"].map((path) =>
    get("auditor", path),
  );
  expect((await Promise.all([...refused, get("reader")])).map(({ status }) => status)).toEqual([
    403, 403, 403, 403, 403,
  ]);
});

test("a team reads the entries about what it may change, also a deletion of many keys", async () => {
  const { subjects } = await withEntries();
  expect(await subjects("pay")).toEqual([
    "consul:pay/password",
    "default/G/pay-app",
    "default/pay-api",
    "token:pay",
    "consul:*",
  ]);
});

test("a team reads who changed the top node of its ZooKeeper tree", async () => {
  const { leader } = await aWorld(["zookeeper"], tokens);
  const client = new ZooKeeperClient(leader.at("zookeeper").ports[0]!);
  onTestFinished(() => client.disconnect());
  await (await client.start(60_000)).authenticate("any:admin");
  for (const path of ["/pay", "/payroll"]) await client.create(path);
  const headers = { authorization: "Bearer pay" };
  const response = await fetch(`${leader.at("native").url}/v1/audit`, { headers });
  expect(await response.json()).toMatchObject({ entries: [{ subject: "zookeeper:/pay", by: "admin" }] });
});

test("the anonymous grant to write a key does not show who else wrote it", async () => {
  const { leader } = await aWorld([]);
  await leader.ask("PUT", "/v1/anonymous", { grants: { write: ["keys"] }, networks: ["127.0.0.0/8"] });
  const response = await fetch(`${leader.at("native").url}/v1/audit`);
  expect(await response.text()).toContain("may not read the audit trail");
});
