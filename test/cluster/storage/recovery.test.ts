import { expect, test } from "vitest";
import type { Entry } from "../../../src/cluster/raft/types.ts";
import { decideRecovery, type Recovery } from "../../../src/cluster/storage/recovery.ts";
import { advance, type LogShape, shapeAt } from "../../../src/cluster/storage/wal/log-shape.ts";
import { chainStart } from "../../../src/cluster/storage/wal/format.ts";
import type { WalScan } from "../../../src/cluster/storage/wal/scan.ts";
import { anEntry, baseAt } from "./machine.ts";

const hardState = { term: 5, vote: null };

/** A scan of a log whose first segments are missing, and whose last one is damaged. */
function readable(from: { readonly shape: LogShape; readonly entries: readonly Entry[] }): WalScan {
  let { shape } = from;
  for (const entry of from.entries) shape = advance(shape, { kind: "entry", entry }) as LogShape;
  return {
    owner: null,
    segments: [],
    files: [2, 3],
    shape,
    entries: from.entries,
    lastGroup: 9,
    chain: chainStart,
    chainAtGroup: null,
    watermarkGeneration: 0,
    tail: null,
    damage: ["segment 3 cannot be read"],
  };
}

function recover(scan: WalScan, snapshot: { readonly index: number; readonly term: number }): Recovery {
  return decideRecovery({
    scan,
    watermark: { watermark: null, exists: true },
    snapshot: { base: baseAt(snapshot.index, snapshot.term), isReceived: false },
    isJoining: false,
  });
}

const indexes = ({ entries }: Recovery): number[] => entries.map(({ index }) => index);

/** The first readable segment says that the log ended at 5@3 before it. */
const tail = readable({
  shape: shapeAt(baseAt(2, 1), { index: 5, term: 3 }, hardState),
  entries: [anEntry(6, 3), anEntry(7, 3), anEntry(8, 4)],
});

test.each([
  { snapshot: { index: 5, term: 3 }, kept: [6, 7, 8] },
  { snapshot: { index: 7, term: 3 }, kept: [8] },
  { snapshot: { index: 8, term: 4 }, kept: [] },
])("the readable part of a damaged log is kept if the snapshot is one of its positions: $snapshot", (the) => {
  const recovery = recover(tail, the.snapshot);
  expect(indexes(recovery)).toEqual(the.kept);
  expect(recovery).toMatchObject({
    usesSnapshot: true,
    log: "rewrite",
    base: baseAt(the.snapshot.index, the.snapshot.term),
  });
  expect(recovery.recovering).toContain("entries 3 to 5 of the log are missing");
});

test.each([
  { why: "another leader's entry stands in its place", snapshot: { index: 6, term: 5 } },
  { why: "it is of an older term", snapshot: { index: 8, term: 3 } },
  { why: "the log does not reach it", snapshot: { index: 9, term: 4 } },
  { why: "the entries that follow it are missing", snapshot: { index: 4, term: 3 } },
])("a damaged log is dropped if it does not continue the snapshot: $why", ({ snapshot }) => {
  const recovery = recover(tail, snapshot);
  expect(indexes(recovery)).toEqual([]);
  expect(recovery).toMatchObject({
    usesSnapshot: true,
    log: "rewrite",
    base: baseAt(snapshot.index, snapshot.term),
  });
});

test("a damaged log is dropped if it is unknown whether it has the snapshot's last entry", () => {
  const cut = advance(shapeAt(baseAt(2, 1), { index: 7, term: 3 }, hardState), {
    kind: "truncation",
    after: 5,
  }) as LogShape;
  const recovery = recover(readable({ shape: cut, entries: [anEntry(6, 5)] }), { index: 5, term: 3 });
  expect(indexes(recovery)).toEqual([]);
});
