/** Nacos' Open API as scripts and probes use it: services, namespaces, versions 2 and 3, logins and health paths. */

import { expect, test } from "vitest";
import { nodesPlace } from "../../../../src/state/registry/model.ts";
import type { Fields } from "../../../support/clients/nacos-client.ts";
import { serveHttp, token } from "../serve-nacos.ts";

test("versions 2 and 3 wrap their data and their errors", async () => {
  const { ask } = await serveHttp();
  const web = "serviceName=web&groupName=G&namespaceId=team";
  await ask("POST", `v2/ns/instance?${web}&ip=10.0.0.1&port=1&clusterName=east`);
  await ask("POST", `v3/client/ns/instance?${web}&ip=10.0.0.1&port=2`);
  const data = async (target: string): Promise<Fields> => (await ask("GET", target)).json.data;
  expect(await data(`v2/ns/instance/list?${web}&clusterName=east`)).toMatchObject({
    name: "G@@web",
    hosts: [{ port: 1 }],
  });
  expect(await data(`v3/client/ns/instance/list?${web}`)).toMatchObject([{ port: 1 }, { port: 2 }]);
  expect(await data(`v2/ns/service/list?${web}`)).toEqual({ count: 1, services: ["web"] });
  expect(await ask("GET", `v2/ns/instance?${web}&ip=10.0.0.1&port=3`)).toMatchObject({
    status: 404,
    json: { code: 20_004 },
  });
  expect(await ask("POST", "v2/ns/instance")).toMatchObject({ status: 400, json: { code: 20_002 } });

  const name = "dataId=app&namespaceId=team";
  expect((await ask("GET", `v3/client/cs/config?${name}&groupName=G`)).json.code).toBe(20_004);
  expect((await ask("POST", `v2/cs/config?${name}&group=G`, { content: "x", type: "yaml" })).json.data).toBe(
    true,
  );
  expect(await data(`v2/cs/config?${name}&group=G`)).toBe("x");
  expect(await data(`v3/client/cs/config?${name}&groupName=G`)).toMatchObject({
    content: "x",
    contentType: "yaml",
  });
  expect(await data("v2/cs/history/configs?namespaceId=team")).toMatchObject([
    { dataId: "app", tenant: "team" },
  ]);
  expect((await data(`v2/cs/history/list?${name}&group=G`)).pageItems).toMatchObject([{ opType: "I" }]);
});

test("page 0 of the services is the first, over HTTP and gRPC", async () => {
  const { ask, connect, register } = await serveHttp();
  for (const service of ["a", "b", "G@@c"]) await register("one", {}, service);
  expect((await ask("GET", "ns/service/list?pageNo=0&pageSize=1")).json).toEqual({ count: 2, doms: ["a"] });
  expect(
    (await connect().ask("ServiceListRequest", { pageNo: 0, pageSize: 5, groupName: "G" }))[1].serviceNames,
  ).toEqual(["c"]);
});

test("a service is created, described, updated, and deleted when it is empty", async () => {
  const { ask } = await serveHttp();
  const web = "ns/service?serviceName=web";
  expect((await ask("GET", web)).status).toBe(400);
  expect((await ask("POST", `${web}&metadata=owner=ann`)).text).toBe("ok");
  expect((await ask("POST", `v2/${web}`)).json.code).toBe(21_007);
  expect((await ask("GET", "ns/service/list")).json.doms).toEqual(["web"]);
  await ask("POST", "ns/instance?serviceName=web&ip=10.0.0.1&port=1&clusterName=east");
  const described = {
    namespaceId: "public",
    name: "web",
    metadata: { owner: "ann" },
    clusters: [{ name: "east" }],
  };
  expect((await ask("GET", web)).json).toMatchObject(described);
  expect((await ask("PUT", web, { selector: '{"type":"label","expression":"x"}' })).text).toContain(
    "selector",
  );
  expect((await ask("PUT", web, { metadata: `a=${"b".repeat(20_000)}` })).status).toBe(400);
  await ask("PUT", web, { protectThreshold: "0.5", selector: '{"type":"none"}' });
  expect((await ask("GET", `v2/${web}`)).json.data).toMatchObject({
    protectThreshold: 0.5,
    clusterMap: { east: {} },
  });
  expect((await ask("DELETE", `v2/${web}`)).json.code).toBe(21_009);
  await ask("DELETE", "ns/instance?serviceName=web&ip=10.0.0.1&port=1");
  expect((await ask("DELETE", web)).text).toBe("ok");
  expect((await ask("GET", "ns/service/list")).json.doms).toEqual([]);
});

test("at its protection threshold, a service lists all instances as healthy", async () => {
  const { ask, register } = await serveHttp();
  await register("a1", { port: 1 });
  await register("a2", { port: 2, status: "down" });
  const list = async (threshold: number): Promise<Fields> => {
    await ask("PUT", `ns/service?serviceName=web&protectThreshold=${threshold}`);
    return (await ask("GET", "ns/instance/list?serviceName=web&healthyOnly=true")).json;
  };
  expect(await list(0.4)).toMatchObject({ reachProtectionThreshold: false, hosts: [{ port: 1 }] });
  expect(await list(0.5)).toMatchObject({
    reachProtectionThreshold: true,
    hosts: [{ port: 1 }, { healthy: true }],
  });
});

test("the catalog shows the services of all groups, with disabled instances", async () => {
  const { ask } = await serveHttp();
  await ask("POST", "ns/instance?serviceName=G@@pay&ip=10.0.0.1&port=1&enabled=false");
  await ask("POST", "ns/instance?serviceName=web&ip=10.0.0.1&port=2&healthy=false");
  const catalog = async (target: string): Promise<Fields> =>
    (await ask("GET", `ns/catalog/${target}&pageNo=1&pageSize=9`)).json;
  expect(await catalog("services?serviceNameParam=we")).toMatchObject({
    count: 1,
    serviceList: [{ name: "web", groupName: "DEFAULT_GROUP", ipCount: 1, healthyInstanceCount: 0 }],
  });
  const hosts = [{ ip: "10.0.0.1", port: 1, valid: true, enabled: false }];
  expect(await catalog("services?withInstances=true&groupNameParam=G&serviceNameParam=pay")).toMatchObject([
    { serviceName: "pay", groupName: "G", clusterMap: { DEFAULT: { hosts } } },
  ]);
  expect(await catalog("instances?serviceName=G@@pay&clusterName=DEFAULT")).toMatchObject({
    count: 1,
    list: [{ enabled: false }],
  });
  expect(await catalog("service?serviceName=web")).toMatchObject({
    service: { name: "web" },
    clusters: [{ name: "DEFAULT" }],
  });
});

test("namespaces are listed when they were created, or have services or configurations", async () => {
  const { ask } = await serveHttp();
  const create = async () =>
    (await ask("POST", "console/namespaces", { customNamespaceId: "dev", namespaceName: "开发" })).text;
  expect([await create(), await create()]).toEqual(["true", "false"]);
  await ask("POST", "cs/configs?tenant=prod&dataId=app&content=x");
  await ask("POST", "ns/instance?namespaceId=test&serviceName=web&ip=10.0.0.1&port=1");
  await ask("PUT", "v2/console/namespace", { namespaceId: "prod", namespaceName: "Production" });
  expect((await ask("GET", "console/namespaces")).json.data).toMatchObject([
    { namespace: "", namespaceShowName: "public", type: 0 },
    { namespace: "dev", namespaceShowName: "开发", configCount: 0 },
    { namespace: "prod", namespaceShowName: "Production", configCount: 1 },
    { namespace: "test" },
  ]);
  expect((await ask("GET", "console/namespaces?checkNamespaceIdExist=true&customNamespaceId=dev")).text).toBe(
    "true",
  );
  await ask("DELETE", "console/namespaces?namespaceId=dev");
  expect((await ask("GET", "v2/console/namespace?namespaceId=dev")).json.code).toBe(22_001);
});

test("a token is accepted as accessToken or as password, in the query, the form or a header", async () => {
  const { ask } = await serveHttp({ tokens: [token("secret", ["write"])] });
  const statuses = async (value: string) => {
    const target = "cs/configs?dataId=app&content=x";
    const ways = ["accessToken", "password"].flatMap((name) => [
      ask("POST", `${target}&username=any&${name}=${value}`),
      ask("POST", target, { username: "any", [name]: value }),
      ask("POST", target, {}, { username: "any", [name]: value }),
    ]);
    ways.push(ask("POST", target, {}, { authorization: `Bearer ${value}` }));
    for (const path of ["auth/login", "auth/users/login", "v3/auth/user/login"])
      ways.push(
        ask("POST", `${path}?username=any&password=${value}`),
        ask("POST", path, { password: value }),
      );
    return new Set((await Promise.all(ways)).map(({ status }) => status));
  };
  expect(await statuses("secret")).toEqual(new Set([200]));
  expect(await statuses("wrong")).toEqual(new Set([403]));
});

test("health paths need no token, and readiness follows the member", async () => {
  const { ask, member } = await serveHttp({ tokens: [token("secret", ["read"])] });
  const families = ["v1/console/health", "v2/console/health", "v3/admin/core/state"];
  const readiness = [
    ...families.map((path) => `${path}/readiness`),
    "actuator/health",
    "ns/operator/metrics",
  ];
  const pass = (paths: readonly string[]) =>
    Promise.all(paths.map(async (path) => (await ask("GET", path)).status === 200));
  expect(await pass(readiness)).not.toContain(false);
  member.checks = [{ name: "leader", ok: false, detail: "none is known" }];
  expect(await pass(readiness)).not.toContain(true);
  expect(await pass(families.map((path) => `${path}/liveness`))).not.toContain(false);
});

test("Prometheus gets the instances of all namespaces, of one, or of one name in all groups", async () => {
  const { ask } = await serveHttp();
  const metadata = JSON.stringify({ "a.b-c": "1", "2/x": "2", version: "3" });
  await ask("POST", "ns/instance?serviceName=web&ip=10.0.0.1&port=1&clusterName=east", { metadata });
  await ask("POST", "ns/instance?serviceName=web&groupName=G&ip=10.0.0.1&port=2&enabled=false");
  await ask("POST", "ns/instance?serviceName=db&ip=::1&port=3");
  await ask("POST", "ns/instance?serviceName=web&namespaceId=team&ip=10.0.0.1&port=4");
  const list = async (path: string): Promise<Fields[]> =>
    (await ask("GET", `../prometheus${path}`)).json as Fields[];
  const targets = async (path: string) =>
    (await list(path)).flatMap((group) => group.targets as string[]).toSorted();
  expect(await targets("")).toEqual(["10.0.0.1:1", "10.0.0.1:2", "10.0.0.1:4", "[::1]:3"]);
  expect(await targets("/namespaceId/team")).toEqual(["10.0.0.1:4"]);
  expect(await targets("/namespaceId/none")).toEqual([]);
  expect(await list("/namespaceId/public/service/web")).toEqual([
    { targets: ["10.0.0.1:2"], labels: { __meta_clusterName: "DEFAULT" } },
    { targets: ["10.0.0.1:1"], labels: { __meta_clusterName: "east", a_b_c: "1", _2_x: "2", version: "3" } },
  ]);
});

test("Consul's nodes are not targets for Prometheus", async () => {
  const { ask } = await serveHttp();
  const { namespace, service } = nodesPlace;
  await ask("POST", `ns/instance?namespaceId=${namespace}&serviceName=${service}&ip=10.0.0.1&port=1`);
  expect((await ask("GET", `../prometheus/namespaceId/${namespace}`)).json).toHaveLength(1);
  expect((await ask("GET", "../prometheus")).json).toEqual([]);
});
