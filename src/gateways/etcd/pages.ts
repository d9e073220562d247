/** The pages that etcd serves over HTTP/1.1: `/health`, `/version`, `/metrics`, and its methods in JSON. */

import { json } from "../../ports/answer.ts";
import type { Route } from "../../ports/endpoint.ts";
import { policies } from "../../serving/policy.ts";
import { live, ready } from "../../http/routes/health.ts";
import { metrics } from "../../http/routes/metrics.ts";
import { timeouts } from "../../serving/timeouts.ts";
import { runningMember } from "../../ports/server-state.ts";
import { RollcallError } from "../../lib/errors.ts";
import { queryOf } from "../call.ts";
import { apiVersion } from "./cluster.ts";

const health: Route = {
  method: "GET",
  path: "/health",
  policy: policies.probe,
  kind: "server",
  answer: async (state, exchange) => {
    const consistency = queryOf(exchange).get("serializable") === "true" ? "local" : "linearizable";
    try {
      const { member } = runningMember(state);
      await member.read({ consistency, minRevision: null, waitMs: timeouts.waitMsDefault, maxStaleMs: null });
      return json(200, { health: "true", reason: "" });
    } catch (error) {
      if (!(error instanceof RollcallError)) throw error;
      return json(503, { health: "false", reason: error.message });
    }
  },
};

const version: Route = {
  method: "GET",
  path: "/version",
  policy: policies.probe,
  kind: "server",
  answer: () =>
    Promise.resolve(json(200, { etcdserver: apiVersion, etcdcluster: apiVersion, storage: apiVersion })),
};

export const pages: readonly Route[] = [health, version, metrics, live, ready];

export const jsonPaths: Readonly<Record<string, string>> = {
  "/v3/kv/range": "/etcdserverpb.KV/Range",
  "/v3/kv/put": "/etcdserverpb.KV/Put",
  "/v3/kv/deleterange": "/etcdserverpb.KV/DeleteRange",
  "/v3/kv/txn": "/etcdserverpb.KV/Txn",
  "/v3/kv/compaction": "/etcdserverpb.KV/Compact",
  "/v3/watch": "/etcdserverpb.Watch/Watch",
  "/v3/lease/grant": "/etcdserverpb.Lease/LeaseGrant",
  "/v3/lease/revoke": "/etcdserverpb.Lease/LeaseRevoke",
  "/v3/kv/lease/revoke": "/etcdserverpb.Lease/LeaseRevoke",
  "/v3/lease/keepalive": "/etcdserverpb.Lease/LeaseKeepAlive",
  "/v3/lease/timetolive": "/etcdserverpb.Lease/LeaseTimeToLive",
  "/v3/kv/lease/timetolive": "/etcdserverpb.Lease/LeaseTimeToLive",
  "/v3/lease/leases": "/etcdserverpb.Lease/LeaseLeases",
  "/v3/kv/lease/leases": "/etcdserverpb.Lease/LeaseLeases",
  "/v3/lock/lock": "/v3lockpb.Lock/Lock",
  "/v3/lock/unlock": "/v3lockpb.Lock/Unlock",
  "/v3/election/campaign": "/v3electionpb.Election/Campaign",
  "/v3/election/proclaim": "/v3electionpb.Election/Proclaim",
  "/v3/election/leader": "/v3electionpb.Election/Leader",
  "/v3/election/observe": "/v3electionpb.Election/Observe",
  "/v3/election/resign": "/v3electionpb.Election/Resign",
  "/v3/cluster/member/list": "/etcdserverpb.Cluster/MemberList",
  "/v3/maintenance/alarm": "/etcdserverpb.Maintenance/Alarm",
  "/v3/maintenance/status": "/etcdserverpb.Maintenance/Status",
  "/v3/maintenance/defragment": "/etcdserverpb.Maintenance/Defragment",
  "/v3/maintenance/hash": "/etcdserverpb.Maintenance/Hash",
  "/v3/maintenance/hashkv": "/etcdserverpb.Maintenance/HashKV",
  "/v3/maintenance/snapshot": "/etcdserverpb.Maintenance/Snapshot",
  "/v3/maintenance/transfer-leadership": "/etcdserverpb.Maintenance/MoveLeader",
  "/v3/auth/user/list": "/etcdserverpb.Auth/UserList",
  "/v3/auth/role/list": "/etcdserverpb.Auth/RoleList",
  "/v3/auth/authenticate": "/etcdserverpb.Auth/Authenticate",
  "/v3/auth/status": "/etcdserverpb.Auth/AuthStatus",
};
