import * as fc from "fast-check";
import { expect, test } from "vitest";
import { decode, DecodeError, encode, type FieldReader } from "../../../src/base/lib/message-pack.ts";
import type { Message, MessageType } from "../../../src/cluster/raft/messages.ts";
import type { Entry, EntryId, Membership, SnapshotMeta } from "../../../src/cluster/raft/types.ts";
import {
  entryToArray,
  membershipToArray,
  messageToArray,
  readEntry,
  readMembership,
  readMessage,
} from "../../../src/cluster/raft/wire.ts";
import { checkProperty } from "../../support/property.ts";
import { membershipOf } from "../../support/clusters/raft-network.ts";

const number = fc.nat(Number.MAX_SAFE_INTEGER);
const positive = fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER });
const name = fc.string({ minLength: 1, maxLength: 20 });
const entryId: fc.Arbitrary<EntryId> = fc.oneof(
  fc.constant({ term: 0, index: 0 }),
  fc.record({ term: positive, index: positive }),
);

const membership: fc.Arbitrary<Membership> = fc
  .uniqueArray(name, { minLength: 1, maxLength: 6 })
  .chain((ids) =>
    fc
      .record({ voterCount: fc.integer({ min: 1, max: ids.length }), outgoing: fc.subarray(ids) })
      .map(({ voterCount, outgoing }) => {
        const voters = ids.slice(0, voterCount);
        const learners = ids.slice(voterCount).filter((id) => !outgoing.includes(id));
        return {
          ...membershipOf(voters, ids.slice(voterCount)),
          learners: learners.toSorted(),
          outgoing: outgoing.toSorted(),
        };
      }),
  );

const position = { term: positive, index: positive, clusterTime: number };
const entry: fc.Arbitrary<Entry> = fc.oneof(
  fc.record({ kind: fc.constant("command"), ...position, payload: fc.uint8Array({ maxLength: 20 }) }),
  fc.record({ kind: fc.constant("election"), ...position, graceMs: number }),
  fc.record({ kind: fc.constant("membership"), ...position, membership }),
  fc.record({ kind: fc.constant("clock"), ...position }),
);

const meta: fc.Arbitrary<SnapshotMeta> = fc.record({
  id: name,
  last: fc.record({ term: positive, index: fc.constant(Number.MAX_SAFE_INTEGER) }),
  clusterTime: number,
  membership,
  membershipIndex: number,
  lastGraceAt: fc.integer({ min: -1 }),
});

const head = { from: name, to: name, term: number };
const boolean = fc.boolean();
const bodies: { [T in MessageType]: fc.Arbitrary<Extract<Message, { type: T }>> } = {
  preVote: fc.record({ type: fc.constant("preVote"), ...head, last: entryId }),
  preVoteReply: fc.record({ type: fc.constant("preVoteReply"), ...head, granted: boolean }),
  vote: fc.record({ type: fc.constant("vote"), ...head, last: entryId, transfer: boolean }),
  voteReply: fc.record({ type: fc.constant("voteReply"), ...head, granted: boolean }),
  append: fc.record({
    type: fc.constant("append"),
    ...head,
    previous: entryId,
    entries: fc.array(entry, { maxLength: 4 }),
    commit: number,
  }),
  appendReply: fc.record({
    type: fc.constant("appendReply"),
    ...head,
    previousIndex: number,
    accepted: boolean,
    index: number,
    hintTerm: number,
    recovering: boolean,
  }),
  heartbeat: fc.record({
    type: fc.constant("heartbeat"),
    ...head,
    commit: number,
    leaderCommit: number,
    leaderAgeMs: number,
    broadcast: number,
    recoveryIndex: number,
  }),
  heartbeatReply: fc.record({
    type: fc.constant("heartbeatReply"),
    ...head,
    broadcast: number,
    appliedIndex: number,
    recovering: boolean,
  }),
  snapshotOffer: fc.record({ type: fc.constant("snapshotOffer"), ...head, meta }),
  timeoutNow: fc.record({ type: fc.constant("timeoutNow"), ...head, last: entryId }),
  readIndex: fc.record({ type: fc.constant("readIndex"), ...head, id: name }),
  readIndexReply: fc.record({
    type: fc.constant("readIndexReply"),
    ...head,
    id: name,
    index: fc.option(number),
  }),
  removed: fc.record({ type: fc.constant("removed"), ...head, membershipIndex: positive }),
};
const message: fc.Arbitrary<Message> = fc.oneof(...Object.values(bodies));

/** What is read from the bytes of these fields. */
function fromArray<Value>(array: readonly unknown[], read: (fields: FieldReader) => Value): Value {
  return decode(encode(array), "it", read);
}

test("entries, memberships and all messages come back as they were written", async () => {
  const survives = async <Value>(
    values: fc.Arbitrary<Value>,
    toArray: (value: Value) => unknown[],
    read: (fields: FieldReader) => Value,
  ): Promise<void> => {
    await checkProperty("raft/wire", 500, values, (value) => {
      expect(plain(fromArray(toArray(value), read))).toEqual(value);
    });
  };
  await survives(entry, entryToArray, readEntry);
  await survives(membership, membershipToArray, readMembership);
  await survives(message, messageToArray, readMessage);
});

/** Bytes come back as Buffers. */
function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return Uint8Array.from(value);
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, plain(inner)]));
}

test("a message with a field too few or too many is refused", async () => {
  await checkProperty("raft/wire", 100, message, (value) => {
    const array = messageToArray(value);
    expect(() => fromArray(array.slice(0, -1), readMessage)).toThrow(DecodeError);
    expect(() => fromArray([...array, 0], readMessage)).toThrow(DecodeError);
  });
});

test("a message with any field replaced is read or refused with a DecodeError", async () => {
  const junk = fc.anything({ withTypedArray: true });
  const outcomeOf = (read: () => unknown): string => {
    try {
      read();
      return "read";
    } catch (error) {
      return error instanceof DecodeError ? "refused" : String(error);
    }
  };
  await checkProperty("raft/wire", 2000, fc.tuple(message, fc.nat(12), junk), ([value, at, replacement]) => {
    const array = messageToArray(value);
    array[at % array.length] = replacement;
    expect(["read", "refused"]).toContain(outcomeOf(() => fromArray(array, readMessage)));
  });
});

test.each([
  ["an unknown kind", [99, "n1", "n2", 1], "99 is no kind of message"],
  ["a negative term", [10, "n1", "n2", -1, "id"], "expected an integer of at least 0, found -1"],
  ["no sender", [10, "", "n2", 1, "id"], "a name must not be empty"],
  ["an index without a term", [9, "n1", "n2", 1, 0, 5], "the index must be 0 exactly if the term is"],
  ["an entry of term 0", [4, "n1", "n2", 1, 0, 0, [[3, 0, 1, 0]], 0], "expected an integer of at least 1"],
  ["text for bytes", [4, "n1", "n2", 1, 0, 0, [[0, 1, 1, 0, "x"]], 0], "entry: expected bytes"],
])("%s is refused in a sentence", (_, fields, sentence) => {
  expect(() => fromArray(fields, readMessage)).toThrow(sentence);
});

test.each([
  ["a voter that nobody describes", [["n1"], [], [], []]],
  [
    "a member without a place",
    [
      ["n1"],
      [],
      [],
      [
        ["n1", "i", "", ""],
        ["n2", "i", "", ""],
      ],
    ],
  ],
  ["a voter that is a learner", [["n1"], [], ["n1"], [["n1", "i", "", ""]]]],
  [
    "ids out of order",
    [
      ["n2", "n1"],
      [],
      [],
      [
        ["n1", "i", "", ""],
        ["n2", "i", "", ""],
      ],
    ],
  ],
  ["an id twice", [["n1", "n1"], [], [], [["n1", "i", "", ""]]]],
  ["learners and no voter", [[], [], ["n1"], [["n1", "i", "", ""]]]],
])("a membership with %s is refused", (_, array) => {
  expect(() => fromArray(array, readMembership)).toThrow(DecodeError);
});
