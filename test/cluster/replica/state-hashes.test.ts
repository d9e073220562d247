import { expect, test } from "vitest";
import type { RaftDriver } from "../../../src/cluster/replica/driver/raft-driver.ts";
import {
  disagreementOf,
  encodedPerTurn,
  isHashCheap,
  StateHashes,
  unencodedKept,
  unencodedKeptInReplay,
} from "../../../src/cluster/replica/leadership/state-hashes.ts";
import type { Checkpoint } from "../../../src/cluster/replica/ports.ts";
import { replicaOptions } from "../../support/clusters/replica-options.ts";
import { VirtualProcess, VirtualTime } from "../../support/time/virtual-time.ts";

const at = (...pairs: readonly (readonly [number, string])[]): Checkpoint[] =>
  pairs.map(([index, hash]) => ({ index, hash }));
const voters = ["n1", "n2", "n3"];

test.each([
  ["all agree", at([8, "a"]), { n2: at([8, "a"]), n3: at([8, "a"]) }, null],
  ["no index in common", at([8, "a"]), { n2: at([16, "b"]), n3: at([16, "b"]) }, null],
  ["the others agree without us", at([8, "a"]), { n2: at([8, "b"]), n3: at([8, "b"]) }, true],
  ["another one is odd", at([8, "a"]), { n2: at([8, "b"]), n3: at([8, "a"]) }, false],
  ["only one other is heard", at([8, "a"]), { n2: at([8, "b"]) }, false],
  ["learners are no majority", at([8, "a"]), { n4: at([8, "b"]), n5: at([8, "b"]) }, false],
  ["an older index counts too", at([8, "a"], [16, "c"]), { n2: at([8, "b"]), n3: at([8, "b"]) }, true],
] as const)("%s", (_what, own, others, isOddOneOut) => {
  const found = disagreementOf(own, new Map(Object.entries(others)), voters);
  expect(found?.isOddOneOut ?? null).toBe(isOddOneOut);
  expect(found === null || (found.own === "a" && found.index === 8 && found.others === "b")).toBe(true);
});

/** A turn of a member where so many records have changed. */
function turnWith(changed: number, isReplaying: boolean) {
  let left = changed;
  let turns = 0;
  const registry = { settle: (recordsMax: number) => (left -= Math.min(left, recordsMax)) };
  const driver = { isReplaying, wake: () => void (turns += 1) } as unknown as RaftDriver;
  new StateHashes(replicaOptions(new VirtualProcess(new VirtualTime())), driver).tick(registry);
  return { registry, left, turns };
}

test.each([
  { isReplaying: false, kept: unencodedKept },
  { isReplaying: true, kept: unencodedKeptInReplay },
])("up to $kept changed records gather before they are encoded (replay: $isReplaying)", (given) => {
  const { isReplaying, kept } = given;
  expect(turnWith(kept, isReplaying).left).toBe(kept);
  expect(turnWith(kept + 1, isReplaying).left).toBe(Math.max(0, kept + 1 - encodedPerTurn));
});

test("after a start, turns follow each other until the hash can be asked for", () => {
  const far = turnWith(100_000, false);
  expect([far.turns, isHashCheap(far.registry)]).toEqual([1, false]);
  const near = turnWith(encodedPerTurn + 1, false);
  expect([near.turns, isHashCheap(near.registry)]).toEqual([0, true]);
});
