/** Long tests keep these lists by hand. A new route that they lack fails here, in the quick tests. */

import { expect, test } from "vitest";
import { defaultConfig } from "../../src/base/config/options.ts";
import { consulRoutes } from "../../src/protocols/consul/routes.ts";
import { methods } from "../../src/protocols/etcd/methods.ts";
import { jsonPaths } from "../../src/protocols/etcd/pages.ts";
import { configurationRequests } from "../../src/protocols/nacos/grpc/configuration-requests.ts";
import { namingRequests } from "../../src/protocols/nacos/grpc/naming-requests.ts";
import { nacosRoutes } from "../../src/protocols/nacos/http/routes.ts";
import { storeEndpoints, endpoints } from "../../src/protocols/native/endpoints.ts";
import { gatewayRoutes } from "../../src/member/gateways.ts";
import { serve } from "../protocols/native/harness.ts";
import { rows } from "../real-clusters/features/contract-steps.ts";
import { writeLists } from "../real-clusters/features/odd-values/writes.ts";
import { Contract } from "../support/contract.ts";

/** Routes that need no write of their own in `writes.ts`. */
const leftOut = [
  // Other paths for the same handlers.
  /\/(?:eureka\/v2|nacos\/v[23]|v3alpha|v3beta)\/|\/v3\/kv\/lease\/|\/_geerpc_\/|\/_rpc_\/registry$/,
  // They make no command from their fields.
  /\/v1\/cluster\/|\/v1\/backup|\/v3\/maintenance\/|\/v1\/(?:logout|sign-in)$/,
  // Only the claims of a JWT reach the state, as in `POST /v1/login`.
  /\/v1\/acl\/log(?:in|out)$/,
  // It unpacks a ZIP file, and publishes each configuration like the other routes.
  /\/configurations\/import/,
];

test("every route that writes has a valid write in real-clusters/features/odd-values/writes.ts", async () => {
  const etcd = Object.entries(jsonPaths).map(([path, name]) => ({
    title: `POST ${path}`,
    ...methods.get(name)!,
  }));
  const nacosGrpc = [...namingRequests, ...configurationRequests].map(([title, { policy }]) => ({
    title,
    policy,
  }));
  const routes = [
    ...endpoints,
    ...storeEndpoints,
    ...consulRoutes("dc1"),
    ...nacosRoutes,
    ...(await gatewayRoutes(defaultConfig())),
  ];
  const http = routes.map(({ method, path, policy }) => ({ title: `${method} ${path}`, policy }));
  const listed = new Set(writeLists.flat().map(({ title }) => title));
  const missing = [...http, ...etcd, ...nacosGrpc]
    .filter(({ title, policy }) => !title.startsWith("GET") && !["open", "read"].includes(policy.right))
    .map(({ title }) => title)
    .filter((title) => !listed.has(title) && !leftOut.some((pattern) => pattern.test(title)));
  expect(missing).toEqual([]);
});

test("every documented call is in real-clusters/features/contract-steps.ts", async () => {
  const contract = new Contract((await (await serve()).get("/openapi.json")).json);
  const asked = rows("web", "").map(({ method, path }) => `${method} ${contract.templateOf(path)}`);
  // real-clusters/restores/disaster.test.ts makes a backup.
  const elsewhere = ["GET /v1/cluster/backup"];
  expect(contract.calls.length).toBeGreaterThan(50);
  expect(contract.calls.filter((call) => !asked.includes(call) && !elsewhere.includes(call))).toEqual([]);
});
