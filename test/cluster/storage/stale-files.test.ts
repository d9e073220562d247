// Files, groups and records that are correct, but come from an older copy or from another log of the same
// member. Their own checksums cannot show that.

import { expect, test } from "vitest";
import { must } from "../../../src/base/lib/assert.ts";
import type { LogWrite } from "../../../src/cluster/replica/ports.ts";
import type { Storage } from "../../../src/cluster/storage/open-storage.ts";
import { readRecord } from "../../../src/cluster/storage/wal/format.ts";
import { anEntry, baseAt, Machine, smallLimits } from "./machine.ts";

const oneSegment = { ...smallLimits, segmentBytesMax: 1_000_000 };
const segment = "wal/0000000001.wal";

/** A member whose log has groups of two entries, filled with `fill`, and the positions of the groups. */
function aHistory(fill: number): {
  readonly machine: Machine;
  readonly storage: Storage;
  readonly starts: readonly number[];
} {
  const { machine, storage } = Machine.withMember(oneSegment);
  const starts: number[] = [];
  for (let index = 2; index < 12; index += 2) {
    starts.push(bytesOf(machine, segment).length);
    const entries = [index, index + 1].map((each) => ({
      ...anEntry(each, 1),
      payload: new Uint8Array(30).fill(fill),
    }));
    persist(machine, storage, { entries });
  }
  return { machine, storage, starts };
}

function persist(machine: Machine, storage: Storage, change: Partial<LogWrite>): void {
  const { log } = must(storage.stores, "a member");
  machine.wait((done: (failure: unknown) => void) =>
    log.persist({ hardState: null, truncateAfter: null, entries: [], ...change }, done),
  );
}

function bytesOf(machine: Machine, path: string): Uint8Array {
  return machine.read(path);
}

/** Why the member is recovering after `change` was made to its folder; null when it is not. */
function recoveringAfter(machine: Machine, change: (machine: Machine) => void): string | null {
  const changed = machine.killed();
  change(changed);
  return changed.open(oneSegment).report.recovering;
}

/** `bytes` with the part from `from` to `to` as in `other`. */
function spliced(bytes: Uint8Array, other: Uint8Array, from: number, to: number): Uint8Array {
  return Buffer.concat([bytes.subarray(0, from), other.subarray(from, to), bytes.subarray(to)]);
}

/** Where the record ends that begins at `position`. */
function endOfRecord(bytes: Uint8Array, position: number): number {
  return must(readRecord(Buffer.from(bytes), position), "a record").end;
}

test("a group from another log is noticed, although it is complete and has the right number", () => {
  const [one, other] = [aHistory(1), aHistory(2)];
  expect(one.starts).toEqual(other.starts);
  const [from, to] = [must(one.starts[2], "a group"), must(one.starts[3], "a group")];
  const foreign = bytesOf(other.machine, segment);
  const why = recoveringAfter(one.machine, (folder) =>
    folder.corrupt(segment, (bytes) => spliced(bytes, foreign, from, to)),
  );
  expect(why).toContain("does not belong there");
});

test("a record from another log within a group is noticed", () => {
  const [one, other] = [aHistory(1), aHistory(2)];
  const foreign = bytesOf(other.machine, segment);
  const header = must(one.starts[2], "a group");
  const from = endOfRecord(foreign, header);
  const why = recoveringAfter(one.machine, (folder) =>
    folder.corrupt(segment, (bytes) => spliced(bytes, foreign, from, endOfRecord(foreign, from))),
  );
  expect(why).toContain("does not belong there");
});

test("a whole other log is noticed, because the watermark has the checksum of this one's end", () => {
  const [one, other] = [aHistory(1), aHistory(2)];
  const foreign = bytesOf(other.machine, segment);
  const why = recoveringAfter(one.machine, (folder) => folder.corrupt(segment, () => foreign));
  expect(why).toContain("differs from the one that was durable");
});

test("an older watermark is noticed, because the log names a newer one", () => {
  const { machine, storage } = aHistory(1);
  const old = bytesOf(machine, "watermark");
  persist(machine, storage, { hardState: { term: 2, vote: null } });
  persist(machine, storage, { entries: [anEntry(12, 2)] });
  const why = recoveringAfter(machine, (folder) => folder.corrupt("watermark", () => old));
  expect(why).toContain("the newest readable watermark is");
});

test("an older log and watermark are noticed, because the snapshot is newer", () => {
  const { machine, storage } = aHistory(1);
  const old = [segment, "watermark"].map((path) => [path, bytesOf(machine, path)] as const);
  persist(machine, storage, { entries: [anEntry(12, 1)] });
  const { state } = must(storage.stores, "a member");
  machine.wait((done) => state.write({ ...machine.changes([]), base: baseAt(12, 1), sync: true }, done));
  const why = recoveringAfter(machine, (folder) => {
    for (const [path, bytes] of old) folder.corrupt(path, () => bytes);
  });
  expect(why).toContain("the log ends at 11@1, before the state snapshot at 12@1");
});

test("a snapshot with another term than the log at the same index is noticed", () => {
  const { machine, storage } = aHistory(1);
  const { state } = must(storage.stores, "a member");
  machine.wait((done) => state.write({ ...machine.changes([]), base: baseAt(5, 3), sync: true }, done));
  expect(recoveringAfter(machine, () => {})).toContain(
    "the state snapshot is at 5@3, but the log has term 1 there",
  );
});

test("a damaged member keeps recovering when it also loses its newest watermark", () => {
  const { machine } = aHistory(1);
  const damaged = machine.killed();
  damaged.corrupt(segment, (bytes) => bytes.slice(0, 200));
  expect(damaged.open(oneSegment).report.recovering).not.toBe(null);
  for (const slot of [0, 1]) {
    const why = recoveringAfter(damaged, (folder) =>
      folder.corrupt("watermark", (bytes) =>
        bytes.map((byte, i) => (Math.floor(i / 4096) === slot ? 0 : byte)),
      ),
    );
    expect(why, `without slot ${slot}`).not.toBe(null);
  }
});
