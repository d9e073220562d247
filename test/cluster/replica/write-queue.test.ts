import { expect, test } from "vitest";
import { encodeCommands } from "../../../src/state/machine/command-codec.ts";
import type { Command } from "../../../src/state/machine/commands.ts";
import { WriteQueue, type PendingWrite } from "../../../src/cluster/replica/writes/write-queue.ts";
import { deregister, register, renewOne } from "../../support/values/commands.ts";
import { put, transaction } from "../../state/keyspace/keys.ts";

const limits = {
  pendingWritesMax: 20,
  pendingBytesMax: 100_000,
  entryCommandsMax: 4,
  entryBytesMax: 10_000,
  ordinaryInFlightMax: 20,
};

function write(command: Command, deadlineMs = 1000): PendingWrite {
  const envelope = { command, member: "n1", at: 0, idempotencyKey: null, by: null };
  return {
    envelope,
    bytes: encodeCommands({ version: 1, envelopes: [envelope] }).length,
    deadlineMs,
    startedMs: 0,
    isClientWrite: true,
    mayBeApplied: false,
    place: -1,
    respond: () => {},
  };
}

const kinds = (batch: readonly PendingWrite[]): string[] => batch.map((each) => each.envelope.command.kind);

test("renewals and deregistrations leave the queue before registrations", () => {
  const queue = new WriteQueue(limits);
  for (const command of [register("a"), deregister("b"), register("c"), renewOne("d")])
    queue.add(write(command));
  expect(kinds(queue.takeBatch())).toEqual(["deregister", "renewOne", "register", "register"]);
  expect(queue.takeBatch()).toEqual([]);
});

test("within a batch, a deregistration does not pass an older registration", () => {
  const queue = new WriteQueue(limits);
  queue.add(write(register("a")));
  queue.add({ ...write(deregister("a")), startedMs: 1 });
  expect(kinds(queue.takeBatch())).toEqual(["register", "deregister"]);
});

test("a batch ends at entryCommandsMax commands", () => {
  const queue = new WriteQueue(limits);
  for (let n = 0; n < 6; n += 1) queue.add(write(register(`a${n}`)));
  expect(queue.takeBatch()).toHaveLength(4);
  expect(queue.takeBatch()).toHaveLength(2);
});

test("a batch ends at entryBytesMax, but a single larger command still goes", () => {
  const queue = new WriteQueue(limits);
  const large = register("large", { tags: Array.from({ length: 64 }, () => "x".repeat(200)) });
  queue.add(write(register("a")));
  queue.add(write(large));
  queue.add(write(register("b")));
  expect([1, 2, 3, 4].map(() => queue.takeBatch().length)).toEqual([1, 1, 1, 0]);
});

test("a batch has few transactions that return keys, so that the leader can send all results in one reply", () => {
  const queue = new WriteQueue({ ...limits, entryCommandsMax: 1_000 });
  const read = { kind: "read", name: "etcd/a" } as const;
  for (let n = 0; n < 9; n += 1) queue.add(write(transaction([], [], [read])));
  expect([queue.takeBatch().length, queue.takeBatch().length]).toEqual([8, 1]);
  for (let n = 0; n < 9; n += 1) queue.add(write(transaction([put("etcd/a", "1")])));
  expect(queue.takeBatch()).toHaveLength(9);
});

test("beyond ordinaryInFlightMax unanswered registrations, others wait, and renewals pass them", () => {
  const queue = new WriteQueue({ ...limits, ordinaryInFlightMax: 2 });
  for (const id of ["a", "b", "c", "d"]) queue.add(write(register(id)));
  const sent = queue.takeBatch();
  expect([kinds(sent), queue.takeBatch()]).toEqual([["register", "register"], []]);
  queue.add(write(renewOne("a")));
  expect(kinds(queue.takeBatch())).toEqual(["renewOne"]);
  queue.release(sent[0]!);
  expect(kinds(queue.takeBatch())).toEqual(["register"]);
  queue.putBack([sent[1]!]);
  expect(queue.takeBatch()).toEqual([sent[1]]);
});

test("a queue with pendingWritesMax writes takes no more, and keeps its last tenth for priority writes", () => {
  const queue = new WriteQueue(limits);
  for (let n = 0; n < 18; n += 1) queue.add(write(register(`a${n}`)));
  expect(queue.add(write(register("too many")))).toBe(false);
  expect(queue.add(write(deregister("a1")))).toBe(true);
  expect(queue.length).toBe(19);
});

test("a queue with pendingBytesMax bytes takes no more", () => {
  const queue = new WriteQueue({ ...limits, pendingBytesMax: 2 * write(register("a")).bytes });
  expect(["a", "b", "c"].map((id) => queue.add(write(register(id))))).toEqual([true, true, false]);
});

test("writes that are put back are the next ones", () => {
  const queue = new WriteQueue(limits);
  queue.add(write(register("first")));
  const taken = queue.takeBatch();
  queue.add(write(register("second")));
  queue.putBack(taken);
  expect(queue.takeBatch()[0]?.envelope.command).toMatchObject({ id: "first" });
});

test("a write counts until it is released, also while it is sent or put back", () => {
  const queue = new WriteQueue({ ...limits, pendingWritesMax: 2 });
  queue.add(write(deregister("a")));
  queue.add(write(deregister("b")));
  const taken = queue.takeBatch();
  expect(queue.add(write(deregister("c")))).toBe(false);
  queue.putBack(taken);
  for (const each of queue.takeBatch()) queue.release(each);
  expect(queue.add(write(deregister("d")))).toBe(true);
});

test("writes are taken out when their time is over, and never sent", () => {
  const queue = new WriteQueue(limits);
  for (const command of [register("a"), deregister("a")]) queue.add(write(command, 500));
  queue.add(write(register("b"), 600));
  expect(queue.takeExpired(499)).toEqual([]);
  expect(kinds(queue.takeExpired(500))).toEqual(["deregister", "register"]);
  expect(queue.takeExpired(500)).toEqual([]);
  expect(queue.takeBatch()).toMatchObject([{ deadlineMs: 600 }]);
});
