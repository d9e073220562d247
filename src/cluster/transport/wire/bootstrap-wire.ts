/**
 * The questions and responses of a cluster's first start as bytes, and back. Every `read` function throws a
 * DecodeError.
 */

import { decode, encode, type FieldReader } from "../../../base/lib/message-pack.ts";
import { membershipToArray, readMembership } from "../../raft/wire.ts";
import {
  phases,
  type BootstrapIdentity,
  type PromiseResponse,
  type PromiseQuestion,
  type Seed,
  type Standing,
} from "../../replica/bootstrap/bootstrap-port.ts";

/** More than the membership of any cluster takes. */
export const bootstrapBytesMax = 256 * 1024;

export const identityPath = "/peer/identity";
export const promisePath = "/peer/bootstrap/promise";

/** With this in the query, a probe gets more than a jumbo frame of zeros instead of the identity. */
export const withPadding = "padded";
export const paddingBytes = 16_384;

/** A member of 1.4.0 sends the seed and the standing of its identity only with this in the query. */
export const withRestore = "restore";

export function encodeIdentity(identity: BootstrapIdentity): Buffer {
  const { membership, seed = null, standing = null } = identity;
  return encode([
    identity.memberId,
    identity.incarnation,
    identity.peerUrl,
    identity.clientUrl,
    identity.clusterId,
    identity.promisedClusterId,
    membership === null ? null : membershipToArray(membership),
    identity.membershipIndex,
    seed && seedToArray(seed),
    standing && standingToArray(standing),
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
    seed: fields.nestedOrNull("seed", readSeed),
    standing: fields.nestedOrNull("standing", readStanding),
  }));
}

function seedToArray({ clusterId, last, isSurvivor, tokensAt }: Seed): readonly unknown[] {
  return [clusterId, last.term, last.index, isSurvivor, ...(tokensAt ? [tokensAt.term, tokensAt.index] : [])];
}

function readSeed(fields: FieldReader): Seed {
  return {
    clusterId: fields.text(),
    last: { term: fields.integer(0), index: fields.integer(0) },
    isSurvivor: fields.boolean(),
    ...(fields.hasMore() && { tokensAt: { term: fields.integer(0), index: fields.integer(0) } }),
  };
}

function standingToArray({ phase, lineage, restoredAgoMs, idleMs }: Standing): readonly unknown[] {
  return [phase, lineage, restoredAgoMs, idleMs];
}

function readStanding(fields: FieldReader): Standing {
  return {
    phase: fields.oneOf(phases),
    lineage: fields.text(),
    restoredAgoMs: fields.numberOrNull(0),
    idleMs: fields.number(0),
  };
}

export function encodePromiseQuestion({
  clusterId,
  founder,
  replaces,
  members,
  seed,
}: PromiseQuestion): Buffer {
  const list = members.map(({ id, peerUrl }) => [id, peerUrl]);
  return encode([
    clusterId,
    [founder.id, founder.incarnation],
    replaces,
    list,
    ...(seed ? [seedToArray(seed)] : []),
  ]);
}

export function readPromiseQuestion(bytes: Buffer): PromiseQuestion {
  return decode(bytes, "promise question", (fields) => ({
    clusterId: fields.text(),
    founder: fields.nested("founder", (founder) => ({ id: founder.text(), incarnation: founder.text() })),
    replaces: fields.textOrNull(),
    members: fields.list("members", (item) =>
      item.nested("member", (member) => ({ id: member.text(), peerUrl: member.text() })),
    ),
    ...(fields.hasMore() && { seed: fields.nested("seed", readSeed) }),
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
