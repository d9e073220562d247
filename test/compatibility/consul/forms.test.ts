/** Requests to Consul's API in other forms. */

import { test } from "vitest";
import { admin } from "../../guarantees/world.ts";
import { serveConsul } from "../../protocols/consul/serve-consul.ts";
import { expectSameResults, type Request, type Story } from "../forms.ts";
import { startConsul } from "../links/servers.ts";

const get = (path: string, query = {}): Request => ({ method: "GET", path: `/v1/${path}`, query });
const put = (path: string, json?: object): Request => ({ method: "PUT", path: `/v1/${path}`, json });

function stories(n: number): Record<string, Story> {
  const [Name, ID, Node] = [`web${n}`, `id${n}`, `node${n}`];
  const service = {
    ID,
    Address: "127.0.0.1",
    Port: 80,
    Tags: ["1"],
    Meta: { build: "1.10" },
    Weights: { Passing: 3, Warning: 2 },
    EnableTagOverride: true,
  };
  const register = put("agent/service/register", {
    ...service,
    Name,
    Check: { TTL: "1h", Status: "warning" },
  });
  const health = [get(`health/service/${Name}`)];
  const cleanUp = [ID, Name].map((id) => put(`agent/service/deregister/${id}`));
  const ofService = (request: Request): Story => ({
    before: [register],
    request,
    reads: request.method === "GET" ? [] : health,
    cleanUp: [...cleanUp, put("agent/check/deregister/disk")],
  });
  const ofKeys = (request: Request): Story => ({
    before: [{ ...put("kv/app/db/host"), text: "old" }],
    request,
    reads: request.method === "GET" ? [] : [get("kv/", { recurse: "" })],
    cleanUp: [{ method: "DELETE", path: "/v1/kv/", query: { recurse: "" } }],
  });
  const Check = { CheckID: "c", Name: "c", Status: "passing", ServiceID: ID };
  const external = put("catalog/register", {
    Node,
    Address: "127.0.0.1",
    Service: { ...service, Service: Name },
    Check,
  });
  return {
    "read key": ofKeys(get("kv/app/db/host", { raw: "", index: "0", wait: "1ms", dc: "dc1" })),
    "read tree": ofKeys(get("kv/app/", { recurse: "true" })),
    "list keys": ofKeys(get("kv/", { keys: "", separator: "/" })),
    "put key": {
      ...ofKeys({ ...put("kv/app/new"), query: { flags: "7", cas: "0" }, text: "new" }),
      triesTokens: true,
    },
    "delete tree": ofKeys({ method: "DELETE", path: "/v1/kv/app/db/", query: { recurse: "" } }),
    txn: ofKeys(
      put("txn", [{ KV: { Verb: "set", Key: "app/new", Value: btoa("new"), Flags: 7, Index: 0 } }]),
    ),
    "txn on tree": ofKeys(put("txn", [{ KV: { Verb: "get-tree", Key: "app" } }])),
    register: { request: register, reads: health, cleanUp },
    deregister: ofService(cleanUp[0]!),
    "add check": ofService(
      put("agent/check/register", { Name: "disk", ServiceID: ID, TTL: 3_600_000_000_000, Notes: "1" }),
    ),
    pass: ofService({ ...put(`agent/check/pass/service:${ID}`), query: { note: "fine" } }),
    update: ofService(put(`agent/check/update/service:${ID}`, { Status: "passing", Output: "1" })),
    maintenance: ofService({
      ...put(`agent/service/maintenance/${ID}`),
      query: { enable: "true", reason: "why" },
    }),
    health: ofService(get(`health/service/${Name}`, { passing: "false", tag: "1" })),
    catalog: ofService(get(`catalog/service/${Name}`)),
    "agent's service": ofService(get(`agent/service/${ID}`)),
    "catalog register": { request: external, reads: health },
    "catalog deregister": {
      before: [external],
      request: put("catalog/deregister", { Node, ServiceID: ID }),
      reads: health,
    },
    session: {
      request: put("session/create", {
        Name: "1",
        TTL: "1h",
        LockDelay: 5,
        Behavior: "delete",
        Checks: ["serfHealth"],
      }),
    },
  };
}

/** Without indexes, random ids, the server's own node, the order of checks, and zero values, which releases add. */
function comparable(key: string, value: unknown): unknown {
  if (/Index$|^Node|TaggedAddresses$|^(?:ContentHash|Datacenter|Definition)$/.test(key)) return undefined;
  if (key === "ID" && String(value).length === 36) return undefined;
  if (key === "Checks")
    return Object.fromEntries((value as { CheckID: string }[]).map((check) => [check.CheckID, check]));
  const isZero = !value || value === "0s" || (typeof value === "object" && Object.keys(value).length === 0);
  return isZero && /^[A-Z]/.test(key) ? undefined : value;
}

test("every form of a request that Consul accepts has the same result here", async (context) => {
  const { at } = await startConsul(context, "root-token");
  const { port } = await serveConsul({ tokens: [admin] });
  await expectSameResults({
    real: { at, token: "root-token" },
    rollcall: { at: `127.0.0.1:${port}`, token: "admin" },
    tokenHeaders: { "X-Consul-Token": "$TOKEN" },
    stories,
    comparable,
    intended: {
      "ports and weights have limits": /(?:Port|Weights\.\w+) of 64 bits/,
      "an operation needs a key, or a misspelled field would delete all keys":
        /^txn.*: json(?:\.0\.KV(?:\.Key)?)? (?:null|missing)/,
      "a check of a session must have an id": /Checks\.0 null/,
    },
  });
});
