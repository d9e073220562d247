/** The pages that etcd serves over HTTP/1.1: `/health`, `/version`, and its methods in JSON. */

import { json } from "../../serving/listeners/http/response.ts";
import { route, type Route } from "../../serving/listeners/http/endpoint.ts";
import { policies } from "../../serving/policy.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import { apiVersion } from "./cluster.ts";
import { isOtherBetter } from "../../serving/clients/sending-away.ts";

const health = route("GET", "/health", policies.probe, async ({ caller, query }) => {
  // Liveness probes ask with `serializable`.
  const isLocal = query.get("serializable") === "true";
  if (!isLocal && isOtherBetter(caller.member))
    return json(503, { health: "false", reason: "This member cannot serve. /readyz says why." });
  try {
    await caller.read({ consistency: isLocal ? "local" : "linearizable" });
    return json(200, { health: "true", reason: "" });
  } catch (error) {
    if (!(error instanceof RollcallError)) throw error;
    return json(503, { health: "false", reason: error.message });
  }
});

const version = route("GET", "/version", policies.probe, () =>
  json(200, { etcdserver: apiVersion, etcdcluster: apiVersion, storage: apiVersion }),
);

export const pages: readonly Route[] = [health, version];

const methodsByPath = {
  "kv/range": "/etcdserverpb.KV/Range",
  "kv/put": "/etcdserverpb.KV/Put",
  "kv/deleterange": "/etcdserverpb.KV/DeleteRange",
  "kv/txn": "/etcdserverpb.KV/Txn",
  "kv/compaction": "/etcdserverpb.KV/Compact",
  watch: "/etcdserverpb.Watch/Watch",
  "lease/grant": "/etcdserverpb.Lease/LeaseGrant",
  "lease/revoke": "/etcdserverpb.Lease/LeaseRevoke",
  "kv/lease/revoke": "/etcdserverpb.Lease/LeaseRevoke",
  "lease/keepalive": "/etcdserverpb.Lease/LeaseKeepAlive",
  "lease/timetolive": "/etcdserverpb.Lease/LeaseTimeToLive",
  "kv/lease/timetolive": "/etcdserverpb.Lease/LeaseTimeToLive",
  "lease/leases": "/etcdserverpb.Lease/LeaseLeases",
  "kv/lease/leases": "/etcdserverpb.Lease/LeaseLeases",
  "lock/lock": "/v3lockpb.Lock/Lock",
  "lock/unlock": "/v3lockpb.Lock/Unlock",
  "election/campaign": "/v3electionpb.Election/Campaign",
  "election/proclaim": "/v3electionpb.Election/Proclaim",
  "election/leader": "/v3electionpb.Election/Leader",
  "election/observe": "/v3electionpb.Election/Observe",
  "election/resign": "/v3electionpb.Election/Resign",
  "cluster/member/list": "/etcdserverpb.Cluster/MemberList",
  "maintenance/alarm": "/etcdserverpb.Maintenance/Alarm",
  "maintenance/status": "/etcdserverpb.Maintenance/Status",
  "maintenance/defragment": "/etcdserverpb.Maintenance/Defragment",
  "maintenance/hash": "/etcdserverpb.Maintenance/Hash",
  "maintenance/hashkv": "/etcdserverpb.Maintenance/HashKV",
  "maintenance/snapshot": "/etcdserverpb.Maintenance/Snapshot",
  "maintenance/transfer-leadership": "/etcdserverpb.Maintenance/MoveLeader",
  "auth/user/list": "/etcdserverpb.Auth/UserList",
  "auth/role/list": "/etcdserverpb.Auth/RoleList",
  "auth/authenticate": "/etcdserverpb.Auth/Authenticate",
  "auth/status": "/etcdserverpb.Auth/AuthStatus",
};

/** Clients that were written for etcd 3.2 and 3.3 use the older prefixes. */
export const jsonPaths: Readonly<Record<string, string>> = Object.fromEntries(
  ["/v3", "/v3beta", "/v3alpha"].flatMap((prefix) =>
    Object.entries(methodsByPath).map(([path, method]) => [`${prefix}/${path}`, method]),
  ),
);
