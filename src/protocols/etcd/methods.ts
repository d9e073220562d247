/** The methods of etcd's services that are served, with the rights that they need and their priority. */

import { streaming, unary, type Method } from "../../serving/listeners/grpc/method.ts";
import { authenticate, authStatus, health, memberList, status } from "./cluster.ts";
import { compact } from "./compaction.ts";
import { grant, keepAlive, leases, revoke, timeToLive } from "./leases.ts";
import { campaign, leaderOf, lock, observe, proclaim, resign, unlock } from "./locks.ts";
import { alarm, done, hashKv, moveLeader, ownCommands, refuse } from "./maintenance.ts";
import * as of from "./messages.ts";
import { range } from "./reads.ts";
import { policies } from "./rights.ts";
import { watch } from "./watch.ts";
import { deleteRange, put, txn } from "./writes.ts";

export const methods: ReadonlyMap<string, Method> = new Map<string, Method>([
  ["/etcdserverpb.KV/Range", unary(policies.read, of.rangeRequest, of.rangeResponse, range)],
  ["/etcdserverpb.KV/Put", unary(policies.write, of.putRequest, of.putResponse, put)],
  [
    "/etcdserverpb.KV/DeleteRange",
    unary(policies.keep, of.deleteRangeRequest, of.deleteRangeResponse, deleteRange),
  ],
  ["/etcdserverpb.KV/Txn", unary(policies.transaction, of.txnRequest, of.txnResponse, txn)],
  ["/etcdserverpb.KV/Compact", unary(policies.write, of.compactionRequest, of.headerOnly, compact)],
  ["/etcdserverpb.Watch/Watch", streaming(policies.watch, of.watchRequest, of.watchResponse, watch)],
  [
    "/etcdserverpb.Lease/LeaseGrant",
    unary(policies.write, of.leaseGrantRequest, of.leaseGrantResponse, grant),
  ],
  ["/etcdserverpb.Lease/LeaseRevoke", unary(policies.keep, of.leaseRevokeRequest, of.headerOnly, revoke)],
  [
    "/etcdserverpb.Lease/LeaseKeepAlive",
    streaming(policies.keep, of.leaseKeepAliveRequest, of.leaseKeepAliveResponse, keepAlive),
  ],
  [
    "/etcdserverpb.Lease/LeaseTimeToLive",
    unary(policies.read, of.leaseTimeToLiveRequest, of.leaseTimeToLiveResponse, timeToLive),
  ],
  ["/etcdserverpb.Lease/LeaseLeases", unary(policies.read, of.emptyRequest, of.leaseLeasesResponse, leases)],
  ["/v3lockpb.Lock/Lock", unary(policies.write, of.lockRequest, of.lockResponse, lock)],
  ["/v3lockpb.Lock/Unlock", unary(policies.keep, of.unlockRequest, of.headerOnly, unlock)],
  [
    "/v3electionpb.Election/Campaign",
    unary(policies.write, of.campaignRequest, of.campaignResponse, campaign),
  ],
  ["/v3electionpb.Election/Proclaim", unary(policies.write, of.proclaimRequest, of.headerOnly, proclaim)],
  ["/v3electionpb.Election/Leader", unary(policies.read, of.leaderRequest, of.leaderResponse, leaderOf)],
  ["/v3electionpb.Election/Observe", streaming(policies.watch, of.leaderRequest, of.leaderResponse, observe)],
  ["/v3electionpb.Election/Resign", unary(policies.keep, of.resignRequest, of.headerOnly, resign)],
  [
    "/etcdserverpb.Cluster/MemberList",
    unary(policies.members, of.emptyRequest, of.memberListResponse, memberList),
  ],
  ["/etcdserverpb.Maintenance/Status", unary(policies.members, of.emptyRequest, of.statusResponse, status)],
  ["/etcdserverpb.Maintenance/Alarm", unary(policies.members, of.alarmRequest, of.alarmResponse, alarm)],
  ["/etcdserverpb.Maintenance/Defragment", unary(policies.inspect, of.emptyRequest, of.headerOnly, done)],
  [
    "/etcdserverpb.Maintenance/Hash",
    unary(policies.read, of.emptyRequest, of.hashKvResponse, (call) => hashKv(call, { revision: 0 })),
  ],
  ["/etcdserverpb.Maintenance/HashKV", unary(policies.read, of.hashKvRequest, of.hashKvResponse, hashKv)],
  [
    "/etcdserverpb.Maintenance/MoveLeader",
    unary(policies.operate, of.moveLeaderRequest, of.headerOnly, moveLeader),
  ],
  [
    "/etcdserverpb.Auth/Authenticate",
    unary(policies.open, of.authenticateRequest, of.authenticateResponse, authenticate),
  ],
  ["/etcdserverpb.Auth/AuthStatus", unary(policies.open, of.emptyRequest, of.authStatusResponse, authStatus)],
  // Tokens are not listed, and there are no roles.
  ["/etcdserverpb.Auth/UserList", unary(policies.inspect, of.emptyRequest, of.headerOnly, done)],
  ["/etcdserverpb.Auth/RoleList", unary(policies.inspect, of.emptyRequest, of.headerOnly, done)],
  ...Object.entries(ownCommands).map(([name, command]): [string, Method] => [
    `/etcdserverpb.${name}`,
    unary(policies.inspect, of.emptyRequest, of.headerOnly, refuse(command)),
  ]),
  ["/grpc.health.v1.Health/Check", unary(policies.open, of.emptyRequest, of.healthCheckResponse, health)],
]);
