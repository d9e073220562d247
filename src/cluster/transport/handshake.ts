/**
 * The headers by which two members identify themselves in every request and response, and the rules by which they
 * accept each other. Because it is in the headers, a stranger is refused before a body is read.
 */

import type { IncomingHttpHeaders } from "node:http";
import { isAtLeast } from "../raft/entry.ts";
import type { EntryId, NodeId } from "../raft/types.ts";
import type { CommandVersions } from "../replica/ports.ts";

/** The protocol versions that a build speaks. Two members use the highest that both speak. */
export interface ProtocolRange {
  readonly min: number;
  readonly max: number;
}

/** Raise `max` when frames or routes change, and `min` when an older version is no longer understood. */
export const protocolRange: ProtocolRange = { min: 5, max: 6 };

/** The first release that speaks `protocolRange.min`. */
const oldestPeerRelease = "1.4.0";

/** Why this release cannot run beside the peer, and what to do; null if it can. It continues "n2 at ...". */
export function whyTooOld({ protocol, version }: PeerIdentity): string | null {
  if (protocol.max >= protocolRange.min) return null;
  return `runs ${version}, and a rolling upgrade starts from ${oldestPeerRelease} only: roll to ${oldestPeerRelease} first, or stop all members and start the new release on their folders`;
}

export interface PeerIdentity {
  readonly id: NodeId;
  readonly incarnation: string;
  /** Null while it belongs to no cluster. */
  readonly clusterId: string | null;
  /** The log position of the newest membership that it knows; `noEntry` for none. */
  readonly membershipAt: EntryId;
  /** The version of the build, for people. */
  readonly version: string;
  readonly protocol: ProtocolRange;
  readonly commands: CommandVersions;
}

/** The sender's identity, and the member that it expects on the other side. */
export interface Handshake extends PeerIdentity {
  readonly toId: NodeId;
  /** Null if the sender does not know it. */
  readonly toIncarnation: string | null;
}

export const headerNames = {
  protocol: "rollcall-protocol",
  cluster: "rollcall-cluster",
  from: "rollcall-from",
  fromIncarnation: "rollcall-from-incarnation",
  to: "rollcall-to",
  toIncarnation: "rollcall-to-incarnation",
  membership: "rollcall-membership",
  version: "rollcall-version",
  commands: "rollcall-commands",
  nonce: "rollcall-nonce",
  proof: "rollcall-proof",
} as const;

/** Stands for null. */
const none = "-";

export function handshakeHeaders(handshake: Handshake): Record<string, string> {
  return {
    [headerNames.protocol]: `${handshake.protocol.min}-${handshake.protocol.max}`,
    [headerNames.cluster]: handshake.clusterId ?? none,
    [headerNames.from]: handshake.id,
    [headerNames.fromIncarnation]: handshake.incarnation,
    [headerNames.to]: handshake.toId,
    [headerNames.toIncarnation]: handshake.toIncarnation ?? none,
    [headerNames.membership]: `${handshake.membershipAt.term}-${handshake.membershipAt.index}`,
    [headerNames.version]: handshake.version,
    [headerNames.commands]: `${handshake.commands.inForce}-${handshake.commands.known}`,
  };
}

/** Null when a header is missing or malformed: the sender is not a member. */
export function readHandshake(headers: IncomingHttpHeaders): Handshake | null {
  const protocol = /^(\d{1,6})-(\d{1,6})$/.exec(readWord(headers, headerNames.protocol) ?? "");
  // At most 15 digits are always a safe integer.
  const membership = /^(\d{1,15})-(\d{1,15})$/.exec(readWord(headers, headerNames.membership) ?? "");
  const commands = /^(\d{1,6})-(\d{1,6})$/.exec(readWord(headers, headerNames.commands) ?? "");
  const clusterId = readWord(headers, headerNames.cluster);
  const id = readWord(headers, headerNames.from);
  const incarnation = readWord(headers, headerNames.fromIncarnation);
  const toId = readWord(headers, headerNames.to);
  const toIncarnation = readWord(headers, headerNames.toIncarnation);
  const version = readWord(headers, headerNames.version);
  if (
    protocol === null ||
    membership === null ||
    commands === null ||
    clusterId === null ||
    id === null ||
    incarnation === null ||
    toId === null ||
    toIncarnation === null ||
    version === null
  ) {
    return null;
  }
  return {
    protocol: { min: Number(protocol[1]), max: Number(protocol[2]) },
    clusterId: clusterId === none ? null : clusterId,
    commands: { inForce: Number(commands[1]), known: Number(commands[2]) },
    membershipAt: { term: Number(membership[1]), index: Number(membership[2]) },
    id,
    incarnation,
    toId,
    toIncarnation: toIncarnation === none ? null : toIncarnation,
    version,
  };
}

/** A word of printable ASCII. It is bounded, because it ends up in logs. */
export function readWord(headers: IncomingHttpHeaders, name: string): string | null {
  const value = headers[name];
  return typeof value === "string" && isWord(value) ? value : null;
}

export function isWord(value: string): boolean {
  return /^[\x21-\x7e]{1,128}$/.test(value);
}

export type RefusalCode =
  | "malformed"
  | "unauthenticated"
  | "no_common_protocol"
  | "older_release"
  | "wrong_member"
  | "wrong_incarnation"
  | "unknown_incarnation"
  | "wrong_cluster"
  | "not_ready"
  | "overloaded"
  | "no_such_snapshot";

/**
 * Why a request was refused. `detail` continues "refused by n2 at ...:", so "it" is the refusing member and "this
 * member" the asker.
 */
export interface Refusal {
  readonly status: number;
  readonly code: RefusalCode;
  readonly detail: string;
}

export interface Expectation {
  /** Whether only members of the same cluster may ask. */
  readonly sameCluster: boolean;
  /** The asker's incarnation by this member's membership; null if it does not know the asker. */
  readonly knownIncarnation: string | null;
}

/** One of two members that are about to talk. */
export type Party = Pick<PeerIdentity, "incarnation" | "membershipAt">;

/**
 * Whether `judge` accepts `other`, although its membership may hold another incarnation (`known`) under the
 * same id. A member with an older membership accepts it: otherwise it would refuse the very leader that could
 * notify it of the replacement. README.md, "Replaced members", explains why a wrong member is never
 * accepted.
 */
export function acceptsIncarnation(judge: Party, known: string | null, other: Party): boolean {
  return known === null || known === other.incarnation || !isAtLeast(judge.membershipAt, other.membershipAt);
}

/** Why `self` refuses `asker`; null if it accepts it. */
export function checkAsker(asker: Handshake, self: PeerIdentity, expected: Expectation): Refusal | null {
  const tooOld = whyTooOld(asker);
  if (tooOld !== null) return { status: 412, code: "no_common_protocol", detail: `${asker.id} ${tooOld}` };
  if (commonProtocol(asker.protocol, self.protocol) === null) {
    const detail = `it speaks protocol versions ${range(self.protocol)}, this member ${range(asker.protocol)}: upgrade the older one`;
    return { status: 412, code: "no_common_protocol", detail };
  }
  if (asker.commands.known < self.commands.inForce) {
    const detail = `its cluster uses commands of version ${self.commands.inForce}, and this member knows them up to version ${asker.commands.known}: upgrade this member`;
    return { status: 412, code: "older_release", detail };
  }
  if (self.commands.known < asker.commands.inForce) {
    const detail = `this member's cluster uses commands of version ${asker.commands.inForce}, and it knows them up to version ${self.commands.known}: upgrade it`;
    return { status: 412, code: "older_release", detail };
  }
  if (asker.toId !== self.id) {
    const detail = `it is member ${self.id}, not ${asker.toId}: check the list of members`;
    return { status: 409, code: "wrong_member", detail };
  }
  if (expected.sameCluster && self.clusterId === null)
    return { status: 503, code: "not_ready", detail: "it has not joined a cluster yet" };
  if (expected.sameCluster && asker.clusterId !== self.clusterId) {
    const detail = `it belongs to ${clusterName(self.clusterId)}, this member to ${clusterName(asker.clusterId)}`;
    return { status: 409, code: "wrong_cluster", detail };
  }
  if (!acceptsIncarnation(asker, asker.toIncarnation, self)) {
    const detail = `it is incarnation ${short(self.incarnation)} of ${self.id}, and the membership holds ${short(asker.toIncarnation ?? none)}: its data folder was replaced`;
    return { status: 409, code: "wrong_incarnation", detail };
  }
  if (!acceptsIncarnation(self, expected.knownIncarnation, asker)) {
    const detail = `the membership holds incarnation ${short(expected.knownIncarnation ?? none)} of ${asker.id}, and this member is ${short(asker.incarnation)}: its data folder was replaced`;
    return { status: 403, code: "unknown_incarnation", detail };
  }
  return null;
}

/** The member that should respond. */
export interface ExpectedMember {
  readonly id: NodeId;
  /** Null if it is not known. */
  readonly incarnation: string | null;
}

/** Why the member that responded is the wrong one, as in `Refusal.detail`; null if it is the expected one. */
export function checkResponder(
  responder: Handshake,
  self: PeerIdentity,
  expected: ExpectedMember & { readonly sameCluster: boolean },
): string | null {
  // The same rules, as if this member had asked the responder by its expected name.
  const mirrored: Handshake = {
    ...self,
    toId: expected.id,
    toIncarnation: expected.incarnation,
  };
  const refusal = checkAsker(mirrored, responder, {
    sameCluster: expected.sameCluster,
    knownIncarnation: null,
  });
  return refusal?.detail ?? null;
}

/** The highest version that both speak; null if there is none. */
export function commonProtocol(one: ProtocolRange, other: ProtocolRange): number | null {
  const version = Math.min(one.max, other.max);
  return version >= Math.max(one.min, other.min) ? version : null;
}

function range({ min, max }: ProtocolRange): string {
  return min === max ? `${min}` : `${min} to ${max}`;
}

function clusterName(clusterId: string | null): string {
  return clusterId === null ? "no cluster yet" : `cluster ${short(clusterId)}`;
}

/** The first characters of a random id are enough to recognise it. */
function short(id: string): string {
  return id.length <= 8 ? id : `${id.slice(0, 8)}...`;
}
