/**
 * Messages, entries and memberships as arrays of fields, and back, for the write-ahead log and the network. Storage
 * and transport turn the arrays into bytes.
 *
 * The first field is a number for the kind. Numbers and positions are never reused: what is written today must
 * be readable by every later version. Every `read` function throws a DecodeError for invalid input.
 */

import type { FieldReader } from "../../base/lib/message-pack.ts";
import { type EntryContent, entryOf } from "./entry.ts";
import { membershipFault } from "./membership.ts";
import type { Message, MessageType } from "./messages.ts";
import type { Entry, EntryId, Member, Membership, SnapshotMeta } from "./types.ts";

// ------------------------------------------------------------------ memberships

export function membershipToArray(membership: Membership): unknown[] {
  const { voters, outgoing, learners, members } = membership;
  return [voters, outgoing, learners, members.map(memberToArray)];
}

export function readMembership(fields: FieldReader): Membership {
  const membership: Membership = {
    voters: fields.list("voters", readName),
    outgoing: fields.list("outgoing voters", readName),
    learners: fields.list("learners", readName),
    members: fields.list("members", (item) => item.nested("member", readMember)),
  };
  const fault = membershipFault(membership);
  return fault === null ? membership : fields.refuse(fault);
}

function memberToArray({ id, incarnation, peerUrl, clientUrl }: Member): unknown[] {
  return [id, incarnation, peerUrl, clientUrl];
}

function readMember(fields: FieldReader): Member {
  return {
    id: readName(fields),
    incarnation: readName(fields),
    peerUrl: fields.text(),
    clientUrl: fields.text(),
  };
}

function readName(fields: FieldReader): string {
  const name = fields.text();
  return name === "" ? fields.refuse("a name must not be empty") : name;
}

// ------------------------------------------------------------------ entries

export const entryCodes = { command: 0, election: 1, membership: 2, clock: 3 } as const;

export function entryToArray(entry: Entry): unknown[] {
  const head = [entryCodes[entry.kind], entry.term, entry.index, entry.clusterTime];
  switch (entry.kind) {
    case "command":
      return [...head, entry.payload];
    case "election":
      return [...head, entry.graceMs];
    case "membership":
      return [...head, membershipToArray(entry.membership)];
    case "clock":
      return head;
  }
}

/** A command's payload is a view on the bytes that are read. */
export function readEntry(fields: FieldReader): Entry {
  const code = fields.integer(0);
  const id = { term: fields.integer(1), index: fields.integer(1) };
  const clusterTime = fields.integer(0);
  return entryOf(readContent(code, fields), id, clusterTime);
}

function readContent(code: number, fields: FieldReader): EntryContent {
  switch (code) {
    case entryCodes.command:
      return { kind: "command", payload: fields.bytes() };
    case entryCodes.election:
      return { kind: "election", graceMs: fields.integer(0) };
    case entryCodes.membership:
      return { kind: "membership", membership: fields.nested("membership", readMembership) };
    case entryCodes.clock:
      return { kind: "clock" };
    default:
      return fields.refuse(`${code} is no kind of entry`);
  }
}

// ------------------------------------------------------------------ positions and snapshots

/** Two fields in the array around it. */
function readEntryId(fields: FieldReader): EntryId {
  const id = { term: fields.integer(0), index: fields.integer(0) };
  if ((id.term === 0) !== (id.index === 0)) fields.refuse("the index must be 0 exactly if the term is");
  return id;
}

export function snapshotMetaToArray(meta: SnapshotMeta): unknown[] {
  const { id, last, clusterTime, membership, membershipIndex, lastGraceAt } = meta;
  return [
    id,
    last.term,
    last.index,
    clusterTime,
    membershipToArray(membership),
    membershipIndex,
    lastGraceAt,
  ];
}

export function readSnapshotMeta(fields: FieldReader): SnapshotMeta {
  const meta = {
    id: readName(fields),
    last: readEntryId(fields),
    clusterTime: fields.integer(0),
    membership: fields.nested("membership", readMembership),
    membershipIndex: fields.integer(0),
    lastGraceAt: fields.integer(-1),
  };
  return meta.membershipIndex > meta.last.index
    ? fields.refuse("its membership is from beyond its end")
    : meta;
}

// ------------------------------------------------------------------ messages

const messageCodes = {
  preVote: 0,
  preVoteReply: 1,
  vote: 2,
  voteReply: 3,
  append: 4,
  appendReply: 5,
  heartbeat: 6,
  heartbeatReply: 7,
  snapshotOffer: 8,
  timeoutNow: 9,
  readIndex: 10,
  readIndexReply: 11,
  removed: 12,
} as const satisfies Record<MessageType, number>;

export function messageToArray(message: Message): unknown[] {
  return [messageCodes[message.type], message.from, message.to, message.term, ...bodyOf(message)];
}

function bodyOf(message: Message): unknown[] {
  switch (message.type) {
    case "preVote":
      return [message.last.term, message.last.index];
    case "preVoteReply":
    case "voteReply":
      return [message.granted];
    case "vote":
      return [message.last.term, message.last.index, message.transfer];
    case "append":
      return [
        message.previous.term,
        message.previous.index,
        message.entries.map(entryToArray),
        message.commit,
      ];
    case "appendReply":
      return [message.previousIndex, message.accepted, message.index, message.hintTerm, message.recovering];
    case "heartbeat": {
      const { commit, leaderCommit, leaderAgeMs, broadcast, recoveryIndex } = message;
      return [commit, leaderCommit, leaderAgeMs, broadcast, recoveryIndex];
    }
    case "heartbeatReply":
      return [message.broadcast, message.appliedIndex, message.recovering];
    case "snapshotOffer":
      return [snapshotMetaToArray(message.meta)];
    case "timeoutNow":
      return [message.last.term, message.last.index];
    case "readIndex":
      return [message.id];
    case "readIndexReply":
      return [message.id, message.index];
    case "removed":
      return [message.membershipIndex];
  }
}

export function readMessage(fields: FieldReader): Message {
  const code = fields.integer(0);
  const head = { from: readName(fields), to: readName(fields), term: fields.integer(0) };
  return { ...head, ...readBody(code, fields) };
}

type Body = Message extends infer M ? (M extends Message ? Omit<M, "from" | "to" | "term"> : never) : never;

function readBody(code: number, fields: FieldReader): Body {
  switch (code) {
    case messageCodes.preVote:
      return { type: "preVote", last: readEntryId(fields) };
    case messageCodes.preVoteReply:
      return { type: "preVoteReply", granted: fields.boolean() };
    case messageCodes.vote:
      return { type: "vote", last: readEntryId(fields), transfer: fields.boolean() };
    case messageCodes.voteReply:
      return { type: "voteReply", granted: fields.boolean() };
    case messageCodes.append:
      return {
        type: "append",
        previous: readEntryId(fields),
        entries: fields.list("entries", (item) => item.nested("entry", readEntry)),
        commit: fields.integer(0),
      };
    case messageCodes.appendReply:
      return {
        type: "appendReply",
        previousIndex: fields.integer(0),
        accepted: fields.boolean(),
        index: fields.integer(0),
        hintTerm: fields.integer(0),
        recovering: fields.boolean(),
      };
    case messageCodes.heartbeat:
      return {
        type: "heartbeat",
        commit: fields.integer(0),
        leaderCommit: fields.integer(0),
        leaderAgeMs: fields.integer(0),
        broadcast: fields.integer(0),
        recoveryIndex: fields.integer(0),
      };
    case messageCodes.heartbeatReply:
      return {
        type: "heartbeatReply",
        broadcast: fields.integer(0),
        appliedIndex: fields.integer(0),
        recovering: fields.boolean(),
      };
    case messageCodes.snapshotOffer:
      return { type: "snapshotOffer", meta: fields.nested("snapshot", readSnapshotMeta) };
    case messageCodes.timeoutNow:
      return { type: "timeoutNow", last: readEntryId(fields) };
    case messageCodes.readIndex:
      return { type: "readIndex", id: readName(fields) };
    case messageCodes.readIndexReply:
      return { type: "readIndexReply", id: readName(fields), index: fields.integerOrNull(0) };
    case messageCodes.removed:
      return { type: "removed", membershipIndex: fields.integer(1) };
    default:
      return fields.refuse(`${code} is no kind of message`);
  }
}
