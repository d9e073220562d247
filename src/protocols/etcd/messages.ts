/**
 * The messages of etcd's API that are served, with its field numbers.
 * https://etcd.io/docs/v3.6/dev-guide/api_reference_v3/
 */

import {
  bool,
  bytes,
  choice,
  embedded,
  id,
  int,
  message,
  repeated,
  text,
  uint32,
  unsignedId,
} from "../../serving/listeners/grpc/protobuf.ts";
import type { Decoded, Message } from "../../serving/listeners/grpc/protobuf.ts";

const header = message({
  clusterId: [1, unsignedId],
  memberId: [2, unsignedId],
  revision: [3, int],
  raftTerm: [4, int],
});
export type Header = Decoded<typeof header>;

const keyValue = message({
  key: [1, bytes],
  createRevision: [2, int],
  modRevision: [3, int],
  version: [4, int],
  value: [5, bytes],
  lease: [6, id],
});
export type KeyValue = Decoded<typeof keyValue>;

/** The response to calls that return nothing. */
export const headerOnly = message({ header: [1, embedded(() => header)] });
export type HeaderOnly = Decoded<typeof headerOnly>;

/** For requests whose fields make no difference here. */
export const emptyRequest = message({});

// ── Keys ──

export const sortOrders = { none: 0, ascending: 1, descending: 2 } as const;
export const sortTargets = { key: 0, version: 1, create: 2, mod: 3, value: 4 } as const;

export const rangeRequest = message({
  key: [1, bytes],
  rangeEnd: [2, bytes],
  limit: [3, int],
  revision: [4, int],
  sortOrder: [5, choice("NONE", "ASCEND", "DESCEND")],
  sortTarget: [6, choice("KEY", "VERSION", "CREATE", "MOD", "VALUE")],
  serializable: [7, bool],
  keysOnly: [8, bool],
  countOnly: [9, bool],
  minModRevision: [10, int],
  maxModRevision: [11, int],
  minCreateRevision: [12, int],
  maxCreateRevision: [13, int],
});
export type RangeRequest = Decoded<typeof rangeRequest>;

export const rangeResponse = message({
  header: [1, embedded(() => header)],
  kvs: [2, repeated(embedded(() => keyValue))],
  more: [3, bool],
  count: [4, int],
});
export type RangeResponse = Decoded<typeof rangeResponse>;

export const putRequest = message({
  key: [1, bytes],
  value: [2, bytes],
  lease: [3, id],
  prevKv: [4, bool],
  ignoreValue: [5, bool],
  ignoreLease: [6, bool],
});
export type PutRequest = Decoded<typeof putRequest>;

export const putResponse = message({
  header: [1, embedded(() => header)],
  prevKv: [2, embedded(() => keyValue)],
});
export type PutResponse = Decoded<typeof putResponse>;

export const deleteRangeRequest = message({ key: [1, bytes], rangeEnd: [2, bytes], prevKv: [3, bool] });
export type DeleteRangeRequest = Decoded<typeof deleteRangeRequest>;

export const deleteRangeResponse = message({
  header: [1, embedded(() => header)],
  deleted: [2, int],
  prevKvs: [3, repeated(embedded(() => keyValue))],
});
export type DeleteRangeResponse = Decoded<typeof deleteRangeResponse>;

export const compareResults = { equal: 0, greater: 1, less: 2, notEqual: 3 } as const;
export const compareTargets = { version: 0, create: 1, mod: 2, value: 3, lease: 4 } as const;

const compare = message({
  result: [1, choice("EQUAL", "GREATER", "LESS", "NOT_EQUAL")],
  target: [2, choice("VERSION", "CREATE", "MOD", "VALUE", "LEASE")],
  key: [3, bytes],
  version: [4, int],
  createRevision: [5, int],
  modRevision: [6, int],
  value: [7, bytes],
  lease: [8, id],
  rangeEnd: [64, bytes],
});
export type Compare = Decoded<typeof compare>;

/** One of them is not null. */
export interface RequestOp {
  readonly range: RangeRequest | null;
  readonly put: PutRequest | null;
  readonly deleteRange: DeleteRangeRequest | null;
  readonly txn: TxnRequest | null;
}

export interface TxnRequest {
  readonly compare: readonly Compare[];
  readonly success: readonly RequestOp[];
  readonly failure: readonly RequestOp[];
}

const requestOp: Message<RequestOp> = message({
  range: [1, embedded(() => rangeRequest), "request_range"],
  put: [2, embedded(() => putRequest), "request_put"],
  deleteRange: [3, embedded(() => deleteRangeRequest), "request_delete_range"],
  txn: [4, embedded(() => txnRequest), "request_txn"],
});

export const txnRequest: Message<TxnRequest> = message({
  compare: [1, repeated(embedded(() => compare))],
  success: [2, repeated(embedded(() => requestOp))],
  failure: [3, repeated(embedded(() => requestOp))],
});

/** One of them is not null. */
export interface ResponseOp {
  readonly range: RangeResponse | null;
  readonly put: PutResponse | null;
  readonly deleteRange: DeleteRangeResponse | null;
  readonly txn: TxnResponse | null;
}

export interface TxnResponse {
  readonly header: Header | null;
  readonly succeeded: boolean;
  readonly responses: readonly ResponseOp[];
}

const responseOp: Message<ResponseOp> = message({
  range: [1, embedded(() => rangeResponse), "response_range"],
  put: [2, embedded(() => putResponse), "response_put"],
  deleteRange: [3, embedded(() => deleteRangeResponse), "response_delete_range"],
  txn: [4, embedded(() => txnResponse), "response_txn"],
});

export const txnResponse: Message<TxnResponse> = message({
  header: [1, embedded(() => header)],
  succeeded: [2, bool],
  responses: [3, repeated(embedded(() => responseOp))],
});

export const compactionRequest = message({ revision: [1, int], physical: [2, bool] });
export type CompactionRequest = Decoded<typeof compactionRequest>;

// ── Watches ──

export const watchFilters = { noPut: 0, noDelete: 1 } as const;
export const eventTypes = { put: 0, delete: 1 } as const;

const watchCreateRequest = message({
  key: [1, bytes],
  rangeEnd: [2, bytes],
  startRevision: [3, int],
  progressNotify: [4, bool],
  filters: [5, repeated(choice("NOPUT", "NODELETE"))],
  prevKv: [6, bool],
  watchId: [7, int],
  fragment: [8, bool],
});
export type WatchCreateRequest = Decoded<typeof watchCreateRequest>;

const watchCancelRequest = message({ watchId: [1, int] });

/** One of them is not null. */
export const watchRequest = message({
  create: [1, embedded(() => watchCreateRequest), "create_request"],
  cancel: [2, embedded(() => watchCancelRequest), "cancel_request"],
  progress: [3, embedded(() => emptyRequest), "progress_request"],
});
export type WatchRequest = Decoded<typeof watchRequest>;

const event = message({
  type: [1, choice("PUT", "DELETE")],
  kv: [2, embedded(() => keyValue)],
  prevKv: [3, embedded(() => keyValue)],
});
export type Event = Decoded<typeof event>;

export const watchResponse = message({
  header: [1, embedded(() => header)],
  watchId: [2, int],
  created: [3, bool],
  canceled: [4, bool],
  compactRevision: [5, int],
  cancelReason: [6, text],
  fragment: [7, bool],
  events: [11, repeated(embedded(() => event))],
});
export type WatchResponse = Decoded<typeof watchResponse>;

// ── Leases. A TTL is in seconds. ──

export const leaseGrantRequest = message({ ttl: [1, int, "TTL"], id: [2, id, "ID"] });
export type LeaseGrantRequest = Decoded<typeof leaseGrantRequest>;
export const leaseGrantResponse = message({
  header: [1, embedded(() => header)],
  id: [2, id, "ID"],
  ttl: [3, int, "TTL"],
  error: [4, text],
});
export type LeaseGrantResponse = Decoded<typeof leaseGrantResponse>;

export const leaseRevokeRequest = message({ id: [1, id, "ID"] });
export type LeaseRevokeRequest = Decoded<typeof leaseRevokeRequest>;

export const leaseKeepAliveRequest = message({ id: [1, id, "ID"] });
export type LeaseKeepAliveRequest = Decoded<typeof leaseKeepAliveRequest>;
export const leaseKeepAliveResponse = message({
  header: [1, embedded(() => header)],
  id: [2, id, "ID"],
  ttl: [3, int, "TTL"],
});
export type LeaseKeepAliveResponse = Decoded<typeof leaseKeepAliveResponse>;

export const leaseTimeToLiveRequest = message({ id: [1, id, "ID"], keys: [2, bool] });
export type LeaseTimeToLiveRequest = Decoded<typeof leaseTimeToLiveRequest>;
export const leaseTimeToLiveResponse = message({
  header: [1, embedded(() => header)],
  id: [2, id, "ID"],
  ttl: [3, int, "TTL"],
  grantedTtl: [4, int, "grantedTTL"],
  keys: [5, repeated(bytes)],
});
export type LeaseTimeToLiveResponse = Decoded<typeof leaseTimeToLiveResponse>;

const leaseStatus = message({ id: [1, id, "ID"] });
export const leaseLeasesResponse = message({
  header: [1, embedded(() => header)],
  leases: [2, repeated(embedded(() => leaseStatus))],
});
export type LeaseLeasesResponse = Decoded<typeof leaseLeasesResponse>;

// ── Locks and elections ──

export const lockRequest = message({ name: [1, bytes], lease: [2, id] });
export type LockRequest = Decoded<typeof lockRequest>;
export const lockResponse = message({ header: [1, embedded(() => header)], key: [2, bytes] });
export type LockResponse = Decoded<typeof lockResponse>;
export const unlockRequest = message({ key: [1, bytes] });
export type UnlockRequest = Decoded<typeof unlockRequest>;

const leaderKey = message({ name: [1, bytes], key: [2, bytes], rev: [3, int], lease: [4, id] });
export type LeaderKey = Decoded<typeof leaderKey>;

export const campaignRequest = message({ name: [1, bytes], lease: [2, id], value: [3, bytes] });
export type CampaignRequest = Decoded<typeof campaignRequest>;
export const campaignResponse = message({
  header: [1, embedded(() => header)],
  leader: [2, embedded(() => leaderKey)],
});
export type CampaignResponse = Decoded<typeof campaignResponse>;

export const proclaimRequest = message({ leader: [1, embedded(() => leaderKey)], value: [2, bytes] });
export type ProclaimRequest = Decoded<typeof proclaimRequest>;
export const resignRequest = message({ leader: [1, embedded(() => leaderKey)] });
export type ResignRequest = Decoded<typeof resignRequest>;

export const leaderRequest = message({ name: [1, bytes] });
export type LeaderRequest = Decoded<typeof leaderRequest>;
export const leaderResponse = message({
  header: [1, embedded(() => header)],
  kv: [2, embedded(() => keyValue)],
});
export type LeaderResponse = Decoded<typeof leaderResponse>;

// ── The cluster ──

const member = message({
  id: [1, unsignedId, "ID"],
  name: [2, text],
  peerUrls: [3, repeated(text), "peerURLs"],
  clientUrls: [4, repeated(text), "clientURLs"],
  isLearner: [5, bool, "isLearner"],
});

export const memberListResponse = message({
  header: [1, embedded(() => header)],
  members: [2, repeated(embedded(() => member))],
});
export type MemberListResponse = Decoded<typeof memberListResponse>;

export const statusResponse = message({
  header: [1, embedded(() => header)],
  version: [2, text],
  dbSize: [3, int, "dbSize"],
  leader: [4, unsignedId],
  raftIndex: [5, int, "raftIndex"],
  raftTerm: [6, int, "raftTerm"],
  raftAppliedIndex: [7, int, "raftAppliedIndex"],
  errors: [8, repeated(text)],
  dbSizeInUse: [9, int, "dbSizeInUse"],
  isLearner: [10, bool, "isLearner"],
  dbSizeQuota: [12, int, "dbSizeQuota"],
});
export type StatusResponse = Decoded<typeof statusResponse>;

export const alarmActions = { get: 0, activate: 1, deactivate: 2 } as const;
export const alarmRequest = message({ action: [1, choice("GET", "ACTIVATE", "DEACTIVATE")] });
export type AlarmRequest = Decoded<typeof alarmRequest>;

export const alarmTypes = { noSpace: 1 } as const;
const alarmMember = message({
  memberId: [1, unsignedId, "memberID"],
  alarm: [2, choice("NONE", "NOSPACE", "CORRUPT")],
});
export const alarmResponse = message({
  header: [1, embedded(() => header)],
  alarms: [2, repeated(embedded(() => alarmMember))],
});
export type AlarmResponse = Decoded<typeof alarmResponse>;

export const moveLeaderRequest = message({ targetId: [1, unsignedId, "targetID"] });
export type MoveLeaderRequest = Decoded<typeof moveLeaderRequest>;

export const hashKvRequest = message({ revision: [1, int] });
export type HashKvRequest = Decoded<typeof hashKvRequest>;
export const hashKvResponse = message({
  header: [1, embedded(() => header)],
  hash: [2, uint32],
  compactRevision: [3, int],
  hashRevision: [4, int],
});
export type HashKvResponse = Decoded<typeof hashKvResponse>;

export const authenticateRequest = message({ name: [1, text], password: [2, text] });
export type AuthenticateRequest = Decoded<typeof authenticateRequest>;
export const authenticateResponse = message({ header: [1, embedded(() => header)], token: [2, text] });
export type AuthenticateResponse = Decoded<typeof authenticateResponse>;

export const authStatusResponse = message({
  header: [1, embedded(() => header)],
  enabled: [2, bool],
  authRevision: [3, int, "authRevision"],
});
export type AuthStatusResponse = Decoded<typeof authStatusResponse>;

/** https://github.com/grpc/grpc/blob/master/doc/health-checking.md */
export const healthCheckResponse = message({ status: [1, int] });
export const servingStatuses = { serving: 1, notServing: 2 } as const;
export type HealthCheckResponse = Decoded<typeof healthCheckResponse>;
