/** Every write of the OpenAPI document loses its first response. It must take effect once, with a true outcome. */

import { hash } from "node:crypto";
import { expect, onTestFinished, test } from "vitest";
import { RollcallError } from "../../src/base/lib/errors.ts";
import { Registry, type Call, type RegistryError } from "../../src/client/registry.ts";
import { exampleNames } from "../../src/protocols/native/docs/examples.ts";
import { openApiDocument } from "../../src/protocols/native/docs/openapi.ts";
import { allExamples } from "../../src/protocols/native/docs/store-examples.ts";
import { endpoints, pathsOf, storeEndpoints } from "../../src/protocols/native/endpoints.ts";
import { ownWorkInTurns } from "../../src/serving/overload/long-work.ts";
import { withIssuer } from "../serving/logins/harness.ts";
import { TestIssuer } from "../support/targets/issuer.ts";
import { losingProxy } from "../support/targets/losing-proxy.ts";

const writes = [...endpoints, ...storeEndpoints]
  .filter(({ kind, method }) => method !== "GET" && kind !== "server")
  .flatMap((endpoint) => pathsOf(endpoint).map((path) => ({ ...endpoint, path })));

const key = "/v1/keys/consul/value?key=shop/limit";
const configuration = "/v1/configurations/DEFAULT_GROUP/shop.yaml";
const instance = "/v1/services/web/instances/web-1";
const named = { service: "web", id: "web-1" };

async function start() {
  const issuer = await TestIssuer.start({ consoleUrls: ["http://127.0.0.1:7401/"] });
  const served = await withIssuer(issuer, { gateways: storeEndpoints });
  const headers = { authorization: "Bearer admin" };
  return {
    ...served,
    admin: (method: string, path: string, body?: unknown) => served.as("admin", method, path, body),
    archive: async () => (await fetch(`${served.url}/v1/configurations/export`, { headers })).bytes(),
  };
}
type World = Awaited<ReturnType<typeof start>>;

function clientAt(url: string): Registry {
  const registry = new Registry({
    servers: [url],
    token: "admin",
    timeoutMs: 60_000,
    attemptTimeoutMs: 60_000,
  });
  onTestFinished(() => registry.close());
  return registry;
}

/** Another client leaves a state that the endpoint's write would change. */
async function interfere({ admin, logIn }: World, id: string): Promise<void> {
  await admin("DELETE", instance);
  await admin("PUT", instance, { host: "10.0.0.1", port: 1 });
  await admin("PUT", `${instance}/override`, { weight: 9, reason: "other" });
  await admin("PUT", "/v1/services/web/settings", { trafficSplit: { v3: 100 } });
  await admin("PUT", key, { value: "other" });
  await admin("PUT", configuration, { content: "other" });
  await admin("POST", "/v1/tokens", { name: "shop", grants: { read: ["keys"] } });
  await admin("PATCH", "/v1/tokens/shop", { grants: { read: ["keys"] } });
  await admin("PUT", "/v1/quotas/token/shop", { instances: 9 });
  await admin("PUT", "/v1/anonymous", { grants: { read: ["services"] }, networks: ["10.9.0.0/16"] });
  await admin("POST", `/v1/holds/${id === "turnHoldsOn" ? "off" : "on"}`);
  if (id === "endLogins") await logIn();
  if (id === "removeService") await admin("DELETE", instance);
  if (id === "restoreConfiguration") await admin("DELETE", configuration);
}

/** Where the documented example does not fit that state, or would change nothing. */
const adapted: Readonly<Record<string, (world: World) => Partial<Call> | Promise<Partial<Call>>>> = {
  renewInstance: () => ({ body: { status: "down" } }),
  renewInstances: () => ({ body: { renewals: [named] } }),
  patchInstance: () => ({ headers: {} }),
  deregisterInstance: () => ({ query: "" }),
  attachPresence: ({ member }) => {
    const { incarnation } = member.registry.instance({ namespace: "default", ...named })!;
    return { body: Buffer.from(`${JSON.stringify({ instances: [{ ...named, incarnation }] })}\n`) };
  },
  addToken: () => ({ body: { name: "new", grants: { read: ["keys"] }, sha256: hash("sha256", "new") } }),
  rotateToken: () => ({ body: { sha256: hash("sha256", "next") } }),
  logIn: async ({ issuer }) => ({ body: { jwt: await issuer.jwt() } }),
  logOut: async ({ logIn }) => ({ headers: { authorization: `Bearer ${await logIn()}` } }),
  beginSignIn: () => ({ body: { issuer: "corp", redirectUrl: "http://127.0.0.1:7401/" } }),
  importKeys: () => ({
    query: "?overwrite=true",
    body: { keys: [{ key: "shop/limit", valueBase64: "MjA=" }] },
  }),
  importConfigurations: async ({ admin, archive }) => {
    await admin("PUT", configuration, { content: "imported" });
    return { query: "?ifPresent=overwrite", body: await archive() };
  },
};

test("these are all writes of the OpenAPI document", async () => {
  const { paths } = (await ownWorkInTurns(openApiDocument(storeEndpoints))) as {
    paths: Record<string, object>;
  };
  const documented = Object.entries(paths).flatMap(([path, methods]) =>
    Object.keys(methods)
      .filter((method) => !["get", "head", "options"].includes(method))
      .map((method) => `${method.toUpperCase()} ${path}`),
  );
  expect(writes.map(({ method, path }) => `${method} ${path}`).toSorted()).toEqual(documented.toSorted());
});

test.each(writes)("$id at $path takes effect once if its response is lost (long)", async (endpoint) => {
  const { id, method, path, keepsResult } = endpoint;
  const world = await start();
  const { member } = world;
  await interfere(world, id);
  const { names, query, body, headers: { Authorization: _, ...headers } = {} } = allExamples[id]!;
  const values: Record<string, string> = {
    ...exampleNames,
    ...names,
    namespace: "default",
    person: "corp:ada",
  };
  const call: Call = {
    method: method as Call["method"],
    path: path.replaceAll(/\{(\w+)\}/g, (_all, name: string) => values[name]!),
    query: query && `?${query}`,
    headers,
    body,
    ...(await adapted[id]?.(world)),
  };
  const effects = () => [
    // A renewal may extend its lease again.
    id === "renewInstances" ? member.registry.revision : member.registry.stateHash(),
    member.membershipRequests.length,
    member.transfers.length,
  ];
  const lost = { status: 0, effects: effects() };
  const registry = clientAt(
    await losingProxy({ first: world.url }, async (status) => {
      await interfere(world, id);
      Object.assign(lost, { status, effects: effects() });
    }),
  );
  // There the program repeats by itself, with its own key.
  const isOfStore = storeEndpoints.some((one) => one.id === id);
  const send = () =>
    registry.call({ ...call, idempotencyKey: isOfStore ? "k" : undefined }).then(
      ({ status }) => status,
      (error: RegistryError) => error.outcome,
    );
  const results = [await send(), ...(isOfStore && keepsResult ? [await send()] : [])];
  expect(lost.status).toBeOneOf([200, 201]);
  const succeeds = keepsResult || id === "renewInstances";
  expect(results).toEqual([
    ...(isOfStore || !succeeds ? ["unknown"] : []),
    ...(succeeds ? [lost.status] : []),
  ]);
  expect(effects()).toEqual(lost.effects);
});

test("a refusal of a repeat says nothing about the first attempt, unless it comes from the log", async () => {
  const { url, member } = await start();
  const patch = { method: "PATCH", path: instance, body: { weight: 2 } } as const;
  const quiet = clientAt(await losingProxy({ first: url }, async () => {}));
  await expect(quiet.call(patch)).rejects.toMatchObject({ code: "not_registered", outcome: "not_applied" });
  const refuse = async () => void member.refusals.push(new RollcallError("too_large", "a lower limit"));
  const refused = clientAt(await losingProxy({ first: url }, refuse));
  const put = { method: "PUT", path: instance, body: { host: "10.0.0.1", port: 1 } } as const;
  await expect(refused.call(put)).rejects.toMatchObject({ code: "too_large", outcome: "unknown" });
});

test("a write that is not safe to repeat is still sent again if it was not applied", async () => {
  const { url, member } = await start();
  member.refusals.push(new RollcallError("no_leader", "an election"));
  expect((await clientAt(url).call({ method: "PUT", path: key, body: { value: "1" } })).status).toBe(200);
});

test.each([
  [key, { value: "mine", ifRevision: 0 }],
  ["/v1/keys/etcd/value?key=a", { value: "mine" }],
  ["/v1/keys/zookeeper/value?key=/a", { value: "mine" }],
  [configuration, { content: "mine", ifAbsent: true }],
])("simultaneous repeats of PUT %s all succeed, with one effect", async (path, body) => {
  const { url, member } = await start();
  const before = member.registry.revision;
  member.held = [];
  const puts = [1, 2, 3].map(() => clientAt(url).call({ method: "PUT", path, body, idempotencyKey: "k" }));
  await expect.poll(() => member.held).toHaveLength(3);
  member.release();
  for (const put of puts) expect((await put).body).toEqual({ revision: before + 1 });
  expect(member.registry.revision).toBe(before + 1);
});

test("a write that needed a second attempt is remembered, and another request with its key is a new write", async () => {
  const { url, member, admin } = await start();
  const publish = (content: string) =>
    clientAt(url).call({ method: "PUT", path: configuration, body: { content }, idempotencyKey: "k" });
  member.held = [];
  const rival = publish("rival");
  await expect.poll(() => member.held).toHaveLength(1);
  const mine = publish("mine");
  await expect.poll(() => member.held).toHaveLength(2);
  member.release();
  await Promise.all([rival, mine]);
  await publish("newer");
  await publish("mine");
  const earlier = [{ content: "mine" }, { content: "rival" }];
  expect((await admin("GET", configuration)).json).toMatchObject({ content: "newer", earlier });
});

test("a refused publication does not count as a success for its repeat", async () => {
  const { url, admin } = await start();
  await admin("PUT", configuration, { content: "other" });
  const body = { content: "mine", ifAbsent: true };
  const publish = () => clientAt(url).call({ method: "PUT", path: configuration, body, idempotencyKey: "k" });
  await expect(publish()).rejects.toMatchObject({ status: 412, outcome: "not_applied" });
  await expect(publish()).rejects.toMatchObject({ status: 412, outcome: "not_applied" });
});

test("an import that fails halfway has an unknown outcome, and its repeat completes it", async () => {
  const { url, member, admin, archive } = await start();
  for (const name of ["a", "b"]) await admin("PUT", `/v1/configurations/G/${name}`, { content: name });
  const call: Call = {
    method: "POST",
    path: "/v1/configurations/import?namespace=copy",
    headers: { "content-type": "application/zip" },
    body: await archive(),
    idempotencyKey: "k",
  };
  const stop = member.onEvents(() => member.refusals.push(new RollcallError("no_leader", "an election")));
  await expect(clientAt(url).call(call)).rejects.toMatchObject({ code: "no_leader", outcome: "unknown" });
  stop();
  expect((await clientAt(url).call(call)).body).toMatchObject({
    imported: [{ dataId: "a" }, { dataId: "b" }],
  });
});
