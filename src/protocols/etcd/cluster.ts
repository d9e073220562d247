/** The members of the cluster, the state of this one, and authentication. */

import { policies } from "../../serving/policy.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import { keyspaceLimits } from "../../state/keyspace/limits.ts";
import type { GrpcCall } from "../../serving/listeners/grpc/method.ts";
import { clientUrls } from "./client-urls.ts";
import { etcdError } from "./errors.ts";
import { headerOf, numberOf } from "./header.ts";
import {
  servingStatuses,
  type AuthenticateRequest,
  type AuthenticateResponse,
  type AuthStatusResponse,
  type HealthCheckResponse,
  type MemberListResponse,
  type StatusResponse,
} from "./messages.ts";
import type { Sendable } from "../../serving/listeners/grpc/protobuf.ts";
import { isServing } from "../../serving/clients/sending-away.ts";

/** The version of etcd whose API this is. Clients look at it before they use newer calls. */
export const apiVersion = "3.6.0";

/** With the addresses for clients of etcd, because clients replace theirs by them. */
export async function memberList({ caller, socket }: GrpcCall): Promise<Sendable<MemberListResponse>> {
  const picture = await caller.member.cluster();
  const { voters, outgoing } = picture.raft.membership;
  const urls = clientUrls(caller, picture, socket);
  return {
    header: headerOf(caller),
    members: picture.members.map(({ id, peerUrl }) => {
      const clientUrl = urls.get(id);
      return {
        id: numberOf(id),
        name: id,
        peerUrls: [peerUrl],
        clientUrls: clientUrl === undefined ? [] : [clientUrl],
        isLearner: !voters.includes(id) && !outgoing.includes(id),
      };
    }),
  };
}

export async function status({ caller }: GrpcCall): Promise<Sendable<StatusResponse>> {
  const { raft } = await caller.member.cluster();
  const { id, leader, term, commitIndex, appliedIndex, membership } = raft;
  // `etcdctl` divides by the size, and a new cluster has no keys.
  const dbSize = Math.max(caller.view.keyBytes, 1);
  return {
    header: headerOf(caller),
    version: apiVersion,
    leader: leader === null ? 0n : numberOf(leader),
    raftIndex: commitIndex,
    raftTerm: term,
    raftAppliedIndex: appliedIndex,
    dbSize,
    dbSizeInUse: dbSize,
    dbSizeQuota: keyspaceLimits.keyspaceBytes,
    errors: leader === null ? ["etcdserver: no leader"] : [],
    isLearner: membership.learners.includes(id),
  };
}

/**
 * Any name is accepted. The password is a token of Rollcall, and the client sends it with every call from now on. A secret
 * that expires would not do: jetcd 0.8.5 reconnects its watches and keep-alives without a new login, and loses its leases.
 */
export async function authenticate(
  { caller }: GrpcCall,
  { password }: AuthenticateRequest,
): Promise<Sendable<AuthenticateResponse>> {
  if (!caller.core.hasTokens) throw etcdError("authenticationOff");
  try {
    await caller.admit(policies.anyToken, password);
  } catch (error) {
    if (error instanceof RollcallError && error.code === "unauthenticated")
      throw etcdError("authenticationFailed");
    throw error;
  }
  return { header: headerOf(caller), token: password };
}

export function authStatus({ caller }: GrpcCall): Sendable<AuthStatusResponse> {
  return { header: headerOf(caller), enabled: caller.core.hasTokens };
}

export function health({ caller }: GrpcCall): Sendable<HealthCheckResponse> {
  const { serving, notServing } = servingStatuses;
  return { status: isServing(caller.member) ? serving : notServing };
}
