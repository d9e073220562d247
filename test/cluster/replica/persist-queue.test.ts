import { expect, test } from "vitest";
import type { Message } from "../../../src/cluster/raft/messages.ts";
import { PersistQueue } from "../../../src/cluster/replica/driver/persist-queue.ts";
import type { RaftDriver, TimelessInput } from "../../../src/cluster/replica/driver/raft-driver.ts";
import type { Measurements } from "../../../src/cluster/replica/condition/measurements.ts";
import type {
  LogStore,
  PeerNetwork,
  StorageDone,
  StorageFailure,
} from "../../../src/cluster/replica/ports.ts";
import { replicaOptions } from "../../support/clusters/replica-options.ts";
import { VirtualProcess, VirtualTime } from "../../support/time/virtual-time.ts";

function bench() {
  const time = new VirtualTime();
  const pending: StorageDone[] = [];
  const sent: string[] = [];
  const stored: number[] = [];
  const failures: StorageFailure[] = [];
  const log = { persist: (_write: unknown, done: StorageDone) => void pending.push(done) };
  const peers = { send: (message: Message) => void sent.push(message.to) };
  const ports = { log: log as LogStore, peers: peers as PeerNetwork };
  const driver = {
    enqueue: (input: TimelessInput) => {
      if (input.kind === "stored") stored.push(input.seq);
    },
    storageFailed: (_part: string, failure: StorageFailure) => void failures.push(failure),
  };
  const queue = new PersistQueue(
    replicaOptions(new VirtualProcess(time), ports, { diskFullRetryMs: 1000 }),
    driver as RaftDriver,
    { written: () => {} } as unknown as Measurements,
  );
  return { queue, time, pending, sent, stored, failures };
}

const persist = (seq: number) =>
  ({ kind: "persist", seq, hardState: null, truncateAfter: null, entries: [] }) as const;
const to = (member: string): Message => ({
  type: "removed",
  from: "n1",
  to: member,
  term: 1,
  membershipIndex: 1,
});

test("a message waits for the writes that it depends on, and no longer", () => {
  const { queue, pending, sent, stored } = bench();
  queue.persist(persist(1));
  queue.persist(persist(2));
  queue.send(to("now"), 0);
  queue.send(to("after 2"), 2);
  queue.send(to("after 1"), 1);
  expect(sent).toEqual(["now"]);
  pending[0]!(null);
  expect(sent).toEqual(["now", "after 1"]);
  pending[1]!(null);
  expect(sent).toEqual(["now", "after 1", "after 2"]);
  expect(stored).toEqual([1, 2]);
});

test.each<StorageFailure>([
  { kind: "full", message: "no space left on device" },
  { kind: "shortage", message: "too many open files" },
])("after a temporary lack the queue writes everything again later, in order: $message", (lack) => {
  const { queue, time, pending, stored, sent } = bench();
  queue.persist(persist(1));
  queue.persist(persist(2));
  queue.send(to("n2"), 2);
  pending[0]!(lack);
  pending[1]!(lack);
  queue.persist(persist(3));
  expect(queue.temporaryFailure).toBe(lack);
  expect(pending).toHaveLength(2);
  time.runFor(1000);
  expect(queue.temporaryFailure).toBe(null);
  expect(pending).toHaveLength(5);
  for (const done of pending.slice(2)) done(null);
  expect(stored).toEqual([1, 2, 3]);
  expect(sent).toEqual(["n2"]);
});

test("after a failed write nothing is sent, stored or written any more", () => {
  const { queue, pending, sent, stored, failures } = bench();
  queue.persist(persist(1));
  queue.send(to("n2"), 1);
  pending[0]!({ kind: "failed", message: "input/output error" });
  queue.persist(persist(2));
  queue.send(to("n3"), 0);
  expect(failures).toHaveLength(1);
  expect([sent, stored, pending.length]).toEqual([[], [], 1]);
});
