/** The members of the cluster, the state of this one, and authentication. */

import { policies } from "../../serving/policy.ts";
import { RollcallError } from "../../lib/errors.ts";
import { keyspaceLimits } from "../../keyspace/limits.ts";
import type { GrpcCall } from "../grpc/method.ts";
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
import type { Sendable } from "../grpc/protobuf.ts";

/** The version of etcd whose API this is. Clients look at it before they use newer calls. */
export const apiVersion = "3.6.0";

/** With the addresses for clients of etcd, because clients replace theirs by them. */
export async function memberList({ member, socket }: GrpcCall): Promise<Sendable<MemberListResponse>> {
  const picture = await member.cluster();
  const { voters, outgoing } = picture.raft.membership;
  const urls = clientUrls(member, picture, socket);
  return {
    header: headerOf(member),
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

export async function status({ member }: GrpcCall): Promise<Sendable<StatusResponse>> {
  const { raft } = await member.cluster();
  const { id, leader, term, commitIndex, appliedIndex, membership } = raft;
  return {
    header: headerOf(member),
    version: apiVersion,
    leader: leader === null ? 0n : numberOf(leader),
    raftIndex: commitIndex,
    raftTerm: term,
    raftAppliedIndex: appliedIndex,
    // `etcdctl` divides by the size. It is never 0, because members write their addresses.
    dbSize: member.registry.keyBytes,
    dbSizeInUse: member.registry.keyBytes,
    dbSizeQuota: keyspaceLimits.keyspaceBytes,
    errors: leader === null ? ["etcdserver: no leader"] : [],
    isLearner: membership.learners.includes(id),
  };
}

/** Any name is accepted. The password is a token of Rollcall, and the client sends it with every call from now on. */
export function authenticate(
  { member, access, socket }: GrpcCall,
  { password }: AuthenticateRequest,
): Sendable<AuthenticateResponse> {
  if (access.isOpen) throw etcdError("authenticationOff");
  try {
    access.grant({ headers: { authorization: `Bearer ${password}` }, socket }, policies.inspectMember);
  } catch (error) {
    if (error instanceof RollcallError && error.code === "unauthenticated")
      throw etcdError("authenticationFailed");
    throw error;
  }
  return { header: headerOf(member), token: password };
}

export function authStatus({ member, access }: GrpcCall): Sendable<AuthStatusResponse> {
  return { header: headerOf(member), enabled: !access.isOpen };
}

export function health({ member }: GrpcCall): Sendable<HealthCheckResponse> {
  const { serving, notServing } = servingStatuses;
  return { status: member.leader() === null ? notServing : serving };
}
