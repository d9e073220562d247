/**
 * The questions and responses of a cluster's first start as bytes, and back. Every `read` function throws a
 * DecodeError.
 */

import { decode, encode } from "../../../base/lib/message-pack.ts";
import { membershipToArray, readMembership } from "../../raft/wire.ts";
import type {
  BootstrapIdentity,
  PromiseResponse,
  PromiseQuestion,
} from "../../replica/bootstrap/bootstrap-port.ts";

/** More than the membership of any cluster takes. */
export const bootstrapBytesMax = 256 * 1024;

export const identityPath = "/peer/identity";
export const promisePath = "/peer/bootstrap/promise";

export function encodeIdentity(identity: BootstrapIdentity): Buffer {
  const { membership } = identity;
  return encode([
    identity.memberId,
    identity.incarnation,
    identity.peerUrl,
    identity.clientUrl,
    identity.clusterId,
    identity.promisedClusterId,
    membership === null ? null : membershipToArray(membership),
    identity.membershipIndex,
  ]);
}

export function readIdentity(bytes: Buffer): BootstrapIdentity {
  return decode(bytes, "identity", (fields) => ({
    memberId: fields.text(),
    incarnation: fields.text(),
    peerUrl: fields.text(),
    clientUrl: fields.text(),
    clusterId: fields.textOrNull(),
    promisedClusterId: fields.textOrNull(),
    membership: fields.nestedOrNull("membership", readMembership),
    membershipIndex: fields.integer(0),
  }));
}

export function encodePromiseQuestion({ clusterId, founder, replaces, members }: PromiseQuestion): Buffer {
  const list = members.map(({ id, peerUrl }) => [id, peerUrl]);
  return encode([clusterId, [founder.id, founder.incarnation], replaces, list]);
}

export function readPromiseQuestion(bytes: Buffer): PromiseQuestion {
  return decode(bytes, "promise question", (fields) => ({
    clusterId: fields.text(),
    founder: fields.nested("founder", (founder) => ({ id: founder.text(), incarnation: founder.text() })),
    replaces: fields.textOrNull(),
    members: fields.list("members", (item) =>
      item.nested("member", (member) => ({ id: member.text(), peerUrl: member.text() })),
    ),
  }));
}

export function encodePromiseResponse(response: PromiseResponse): Buffer {
  return encode([response.promised, response.promised ? response.incarnation : response.reason]);
}

export function readPromiseResponse(bytes: Buffer): PromiseResponse {
  return decode(bytes, "promise answer", (fields) =>
    fields.boolean()
      ? { promised: true, incarnation: fields.text() }
      : { promised: false, reason: fields.text() },
  );
}
