/** Requests to etcd's JSON API in other forms. */

import { test } from "vitest";
import { etcdServer } from "../../../src/protocols/etcd/server.ts";
import { admin } from "../../guarantees/world.ts";
import { serve } from "../../protocols/native/harness.ts";
import { expectSameResults, type Request, type Story } from "../forms.ts";
import { startEtcd } from "../links/servers.ts";

const post = (path: string, json: object): Request => ({ method: "POST", path: `/v3/${path}`, json });

function stories(n: number): Record<string, Story> {
  const [key, other, range_end, value] = [`k${n}/a`, `k${n}/b`, `k${n}0`, "new"].map(btoa);
  const ID = String(2234567890123450001n + BigInt(n));
  const grant = post("lease/grant", { ID, TTL: 600 });
  const before = [
    grant,
    post("kv/put", { key, value: btoa("old"), lease: ID }),
    post("kv/put", { key: other }),
  ];
  const reads = [post("kv/range", { key, range_end }), post("lease/timetolive", { ID })];
  const story = (path: string, json: object): Story => ({ before, request: post(path, json), reads });
  return {
    put: { ...story("kv/put", { key, value, lease: ID, prev_kv: true }), triesTokens: true },
    range: story("kv/range", {
      key,
      range_end,
      limit: 1,
      sort_order: "DESCEND",
      sort_target: 0,
      keys_only: true,
      min_mod_revision: 1,
    }),
    delete: story("kv/deleterange", { key, range_end, prev_kv: true }),
    txn: story("kv/txn", {
      compare: [
        { key, target: "VERSION", result: 1, version: 0 },
        { key, target: "LEASE", lease: ID },
      ],
      success: [{ request_put: { key: other, value, lease: ID } }],
      failure: [{ request_range: { key, count_only: true } }],
    }),
    grant: { request: grant, reads },
    keepalive: story("lease/keepalive", { ID }),
    timetolive: story("lease/timetolive", { ID, keys: true }),
    revoke: story("lease/revoke", { ID }),
    health: { request: { method: "GET", path: "/health", query: { serializable: "true" } } },
  };
}

/** Without revisions, the time that is left of a lease, and the ids that the server chooses. */
function comparable(key: string, value: unknown): unknown {
  if (key === "TTL") return Number(value) > 0;
  if (key === "ID" && !String(value).startsWith("223456789012345")) return "chosen";
  return /^header$|_revision$/.test(key) ? undefined : value;
}

test("every form of a request that etcd accepts has the same result here", async (context) => {
  const { at } = await startEtcd(context);
  const auth = (path: string, body: object) =>
    fetch(`http://${at}/v3/auth/${path}`, { method: "POST", body: JSON.stringify(body) });
  const root = { name: "root", password: "root" };
  await auth("user/add", root);
  await auth("user/grant", { user: "root", role: "root" });
  await auth("enable", {});
  const { token } = (await (await auth("authenticate", root)).json()) as { token: string };
  const { server } = await serve({ tokens: [admin] });
  const port = await server.openProtocol({ host: "127.0.0.1", port: 0 }, (shared) => etcdServer(shared, []));
  await expectSameResults({
    real: { at, token },
    rollcall: { at: `127.0.0.1:${port}`, token: "admin" },
    tokenHeaders: { Authorization: "$TOKEN" },
    stories,
    comparable,
    intended: {
      "etcd silently takes the default for an unknown name in an enum": /(?:sort_target|result) as string/,
      "a request must be an object": /json null$/,
    },
  });
});
