/** The calls of `contract.test.ts`. `tidy/lists.test.ts` checks that every documented call is among them. */

import type { Asked } from "../../support/contract.ts";

export const registration = { host: "10.0.0.7", port: 8080, ttlMs: 600_000 };

/** The expected status, and for a problem its code. */
type Expected = number | readonly [status: number, code: string];

export interface Step extends Asked {
  readonly gives: Expected;
  readonly holds?: object;
}

/** Calls on service `s`, in this order. `peerUrl`: the one of n1. */
export function rows(s: string, peerUrl: string): readonly Step[] {
  const a = `/v1/services/${s}/instances/a`;
  const put = (path: string, more: Partial<Step>): Step => ({
    method: "PUT",
    path,
    body: registration,
    gives: 200,
    ...more,
  });
  const get = (path: string, gives: Expected = 200, more: Partial<Step> = {}): Step => ({
    method: "GET",
    path,
    gives,
    ...more,
  });
  const post = (path: string, body: unknown, gives: Expected = 200, more: Partial<Step> = {}): Step => ({
    method: "POST",
    path,
    ...(body === undefined ? {} : { body }),
    gives,
    ...more,
  });
  const drop = (path: string, gives: Expected = 200): Step => ({ method: "DELETE", path, gives });
  const key = { service: s, id: "a" };
  return [
    // Instances
    put(a, { body: { ...registration, session: "p1" }, gives: 201, holds: { created: true, changed: true } }),
    put(a, { body: { ...registration, session: "p1" }, holds: { created: false, changed: false } }),
    put(a, { headers: { "if-none-match": "*" }, gives: [412, "precondition_failed"] }),
    put(a, { headers: { "if-match": '"99999999"' }, gives: [412, "precondition_failed"] }),
    put(a, { headers: { "if-match": "7" }, gives: [400, "invalid_argument"] }),
    put(a, { body: { ...registration, prot: 1 }, gives: [400, "invalid_argument"] }),
    put(a, { raw: "{", gives: [400, "invalid_argument"] }),
    put(a, { raw: "x", headers: { "content-type": "text/plain" }, gives: [415, "unsupported_media_type"] }),
    put(a, { raw: " ".repeat(300_000), gives: [413, "too_large"] }),
    put(`/v1/services/%01${s}/instances/a`, { gives: [400, "invalid_argument"] }),
    put(`/v1/namespaces/team-${s}/services/${s}/instances/n`, { gives: 201 }),
    get(a, 200, { holds: { instance: { id: "a", host: "10.0.0.7" } } }),
    get(`/v1/services/${s}/instances/none`, [404, "not_registered"]),
    post(`${a}/renew`, undefined, 200, { holds: { ttlMs: 600_000 } }),
    post(`${a}/renew`, { incarnation: 0 }, [409, "superseded"]),
    post(`${a}/renew`, { incarnation: 9_000_000_000 }, [404, "not_registered"]),
    post(`${a}/renew`, { status: "nonsense" }, [400, "invalid_argument"]),
    post(`/v1/services/${s}/instances/none/renew`, {}, [404, "not_registered"]),
    { method: "PATCH", path: a, body: { weight: 7 }, gives: 200, holds: { changed: true } },
    {
      method: "PATCH",
      path: a,
      raw: '{"zone":"z1"}',
      headers: { "content-type": "application/merge-patch+json" },
      gives: 200,
    },
    { method: "PATCH", path: a, body: { id: "b" }, gives: [400, "invalid_argument"] },
    {
      method: "PATCH",
      path: a,
      body: { weight: 1 },
      headers: { "if-match": '"1"' },
      gives: [412, "precondition_failed"],
    },
    {
      method: "PATCH",
      path: `/v1/services/${s}/instances/none`,
      body: { weight: 1 },
      gives: [404, "not_registered"],
    },
    post("/v1/renewals", { renewals: [key, { ...key, id: "none" }] }, 200, {
      holds: { results: [{ ok: true }, { ok: false, code: "not_registered" }] },
    }),
    post("/v1/renewals", { renewals: [] }, 200, { holds: { results: [] } }),
    post("/v1/renewals", undefined, [400, "invalid_argument"]),
    post(
      "/v1/batch",
      {
        operations: [
          { op: "register", ...key, id: "b", host: "h", port: 1 },
          { op: "patch", ...key, id: "b", weight: 2 },
          { op: "renew", ...key, id: "b" },
          { op: "deregister", ...key, id: "none" },
          { op: "register", ...key, id: "b", host: "h", port: 1, ifAbsent: true },
          { op: "deregister", ...key, id: "b" },
        ],
      },
      200,
      {
        holds: {
          results: [
            { status: 201, created: true },
            { status: 200, changed: true },
            { status: 200, ttlMs: 30_000 },
            { status: 404, code: "not_registered" },
            { status: 412, code: "precondition_failed" },
            { status: 200 },
          ],
        },
      },
    ),
    post("/v1/batch", { operations: [{ op: "nonsense", ...key }] }, [400, "invalid_argument"]),
    put(`${a}/override`, {
      body: { weight: 0, reason: "leak" },
      holds: { instance: { weight: 0, declared: { weight: 7 } } },
    }),
    put(`${a}/override`, { body: { reason: "nothing" }, gives: [400, "invalid_argument"] }),
    put(`/v1/services/${s}/instances/none/override`, {
      body: { weight: 0, reason: "x" },
      gives: [404, "not_registered"],
    }),
    put(`${a}/override`, {
      method: "PATCH",
      body: { status: "down", reason: "disk" },
      holds: { instance: { weight: 0, status: "down" } },
    }),
    drop(`${a}/override`),
    post(`${a}/drain`, { reason: "deploy 7", waitMs: 10_000 }, 200, { holds: { propagated: true } }),
    post(`/v1/services/${s}/instances/none/drain`, {}, [404, "not_registered"]),
    get(`${a}/drain`, 200, { holds: { unknownAt: [] } }),
    get(`/v1/services/${s}/instances/none/drain`, [404, "not_registered"]),
    // Discovery
    get(`/v1/services/${s}/instances?status=any`, 200, {
      holds: { service: s, instances: [{ id: "a", status: "draining" }] },
    }),
    get(`/v1/services/${s}/instances?status=up`, 200, { holds: { instances: [] } }),
    get(`/v1/services/${s}/instances?order=near&nearZone=z1&status=any&tag=x&meta.k=v&limit=3`),
    get(`/v1/services/${s}/instances?order=sideways`, [400, "invalid_argument"]),
    get(`/v1/services/${s}/instances?zoen=z1`, [400, "invalid_argument"]),
    get(`/v1/services/${s}/instances?afterRevision=0&waitMs=1000`),
    get(`/v1/services/${s}/instances?afterRevision=999999999&waitMs=50`),
    get(`/v1/services/${s}/instances?consistency=linearizable`),
    get(`/v1/services/${s}/instances?minRevision=999999999&waitMs=50`, [504, "revision_not_reached"]),
    get(`/v1/services/nobody-${s}/instances`, 200, { holds: { instances: [] } }),
    get(`/v1/services/${s}/explain`, 200, { holds: { instances: [{ id: "a", returned: false }] } }),
    get(`/v1/services/${s}/explain?status=nonsense`, [400, "invalid_argument"]),
    get(`/v1/services/${s}/history?id=a&limit=2`, 200, {
      holds: { events: [{ type: "status", reason: "up -> draining: deploy 7" }, {}] },
    }),
    get(`/v1/services/${s}/history?cursor=nonsense`, [400, "invalid_argument"]),
    get(`/v1/services/${s}/leases`),
    get("/v1/history"),
    get(`/v1/services/${s}/settings`, 200, { holds: { settings: { protectionMinInstances: 5 } } }),
    put(`/v1/services/${s}/settings`, {
      body: { protectionMinInstances: 10 },
      holds: { settings: { protectionMinInstances: 10 } },
    }),
    put(`/v1/services/${s}/settings`, {
      body: { protectionMinInstances: -1 },
      gives: [400, "invalid_argument"],
    }),
    get(`/v1/services?prefix=${s}&limit=1`, 200, {
      holds: { services: [{ name: s, instances: { total: 1, draining: 1 } }] },
    }),
    get("/v1/services?cursor=%00", [400, "invalid_argument"]),
    get(`/v1/namespaces/team-${s}/services`, 200, { holds: { services: [{ name: s }] } }),
    get("/v1/namespaces"),
    get("/v1/watch?nonsense=1", [400, "invalid_argument"]),
    get("/v1/watch?afterRevision=999999999", [503, "revision_not_reached"]),
    {
      method: "POST",
      path: "/v1/presence",
      raw: "nonsense\n",
      headers: { "content-type": "application/x-ndjson" },
      gives: [400, "invalid_argument"],
    },
    post("/v1/presence", {}, [400, "invalid_argument"]),
    {
      method: "POST",
      path: "/v1/presence",
      raw: "nonsense\n",
      headers: { "content-type": "text/plain" },
      gives: [415, "unsupported_media_type"],
    },
    { method: "PATCH", path: a, body: { status: "up" }, gives: [409, "conflict"] },
    drop(`${a}/drain`),
    drop(`/v1/services/${s}/instances/none/drain`, [404, "not_registered"]),
    drop(`${a}?incarnation=0`, [409, "superseded"]),
    drop(`/v1/services/${s}`, [409, "conflict"]),
    drop(a),
    drop(a, [404, "not_registered"]),
    drop(`/v1/services/${s}`),
    drop(`/v1/services/${s}`, [404, "not_found"]),
    // Keys and configurations
    put(`/v1/keys/consul/value?key=${s}`, { body: { value: "20" } }),
    get(`/v1/keys/consul/value?key=${s}`),
    get("/v1/keys/consul"),
    get("/v1/keys/consul/export"),
    post("/v1/keys/consul/import?overwrite=true", { keys: [{ key: s, valueBase64: "MzA=" }] }),
    drop(`/v1/keys/consul/value?key=${s}`),
    post("/v1/keys/consul/import", { keys: [{ key: s, valueBase64: "MzA=" }] }),
    post("/v1/keys/consul/delete", { keys: [{ key: s }] }),
    put(`/v1/configurations/G/${s}`, { body: { content: "limit: 20", type: "yaml" } }),
    get(`/v1/configurations/G/${s}`),
    get(`/v1/configurations/G/${s}/listeners`),
    get("/v1/configurations"),
    get("/v1/configurations/export"),
    drop(`/v1/configurations/G/${s}`),
    post(`/v1/configurations/G/${s}/restore`, undefined),
    post("/v1/configurations/import", undefined, [400, "invalid_argument"], {
      raw: "not a ZIP",
      headers: { "content-type": "application/zip" },
    }),
    // Teams. A cluster without a token file stores no tokens.
    post("/v1/tokens", { name: s, grants: { read: ["services"] } }, [409, "conflict"]),
    get("/v1/tokens", 200, { holds: { tokens: [] } }),
    { method: "PATCH", path: `/v1/tokens/${s}`, body: { endPrevious: true }, gives: [404, "not_found"] },
    post(`/v1/tokens/${s}/rotate`, {}, [404, "not_found"]),
    drop(`/v1/tokens/${s}`, [404, "not_found"]),
    post("/v1/login", { jwt: "a.b.c" }, [404, "not_found"]),
    post("/v1/logout", undefined, [409, "conflict"]),
    get("/v1/sign-in", 200, { holds: { issuers: [] } }),
    post("/v1/sign-in", { issuer: s, redirectUrl: "http://127.0.0.1:1/callback" }, [404, "not_found"]),
    get("/v1/logins", 200, { holds: { logins: [] } }),
    drop(`/v1/logins/${s}`, [404, "not_found"]),
    put("/v1/anonymous", { body: { grants: { read: ["services"] }, networks: ["127.0.0.0/8"] }, gives: 200 }),
    get("/v1/anonymous", 200, { holds: { grants: { read: ["services"] }, networks: ["127.0.0.0/8"] } }),
    drop("/v1/anonymous"),
    post(`/v1/services/${s}/release`, { ids: ["a"] }, 200, { holds: { released: [] } }),
    post(`/v1/services/${s}/release`, { ids: [] }, [400, "invalid_argument"]),
    post("/v1/holds/end", undefined),
    post("/v1/holds/off", undefined, 200, { holds: { mode: "off" } }),
    post("/v1/holds/on", undefined),
    get("/v1/holds", 200, { holds: { mode: "on" } }),
    put(`/v1/quotas/namespace/team-${s}`, { body: { instances: 1 }, holds: { used: { instances: 1 } } }),
    put(`/v1/namespaces/team-${s}/services/${s}/instances/second`, { gives: [507, "storage_full"] }),
    get("/v1/quotas", 200, { holds: { quotas: [{ name: `team-${s}` }] } }),
    drop(`/v1/quotas/namespace/team-${s}`),
    get("/v1/audit?limit=1", 200, { holds: { entries: [{ action: "quota.remove", protocol: "native" }] } }),
    get("/v1/usage"),
    get("/v1/clients"),
    get(`/v1/services/${s}/consumers`),
    // Cluster and process
    get("/v1/cluster"),
    get("/v1/cluster/hash"),
    post(
      "/v1/cluster/members",
      { id: "n9", peerUrl: "http://127.0.0.1:1", clientUrl: "http://127.0.0.1:2" },
      [503, "unavailable"],
    ),
    post("/v1/cluster/members", { id: "n1", peerUrl, clientUrl: "http://127.0.0.1:2" }, [409, "conflict"]),
    post("/v1/cluster/members", { id: "n9", peerUrl: "nonsense" }, [400, "invalid_argument"]),
    post("/v1/cluster/members/nobody/promote", undefined, [404, "not_found"]),
    drop("/v1/cluster/members/nobody", [404, "not_found"]),
    post("/v1/cluster/compact", undefined),
    post("/v1/cluster/leader", { to: "nobody" }, [404, "not_found"]),
    get("/v1/activity"),
    get("/v1/whoami"),
    get("/", 200, { headers: { accept: "text/html" } }),
    get("/", [404, "not_found"]),
    get("/console/none.js", [404, "not_found"]),
    get("/livez"),
    get("/readyz"),
    { method: "OPTIONS", path: "/", gives: 200 },
    get("/metrics"),
    get("/docs"),
    get("/docs/style.css"),
    get("/openapi.json", 200, { holds: { openapi: "3.1.0" } }),
    get("/errors/superseded", 200, { holds: { code: "superseded" } }),
    get("/errors/nonsense", [400, "invalid_argument"]),
    get("/v1/nothing", [404, "not_found"]),
    get("/nothing", [404, "not_found"]),
    put("/v1/services", { gives: [405, "method_not_allowed"] }),
  ];
}
