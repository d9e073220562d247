import { expect, test } from "vitest";
import type { Standing } from "../../../src/cluster/replica/bootstrap/bootstrap-port.ts";
import {
  foreignCluster,
  judge,
  type KnownPeer,
  type Peer,
} from "../../../src/cluster/replica/bootstrap/succession-rules.ts";

const three = { voters: ["n1", "n2", "n3"], outgoing: [] };
const five = { voters: ["n1", "n2", "n3", "n4", "n5"], outgoing: [] };

/** It lost its leader before the restore. */
function old(memberId: string, fields: Partial<Standing> = {}): KnownPeer {
  const standing = { phase: "idle", lineage: "old", restoredAgoMs: null, idleMs: 90_000, ...fields } as const;
  return { memberId, clusterId: "old", standing };
}

function restored(memberId: string, fields: Partial<Standing> = {}): KnownPeer {
  return { ...old(memberId, { ...working, restoredAgoMs: 60_000, ...fields }), clusterId: `of ${memberId}` };
}

const working = { phase: "working", idleMs: 0 } as const;
const unused = { phase: "unused" } as const;

test.each<[string, KnownPeer, readonly Peer[]]>([
  ["its cluster has had no leader since the restore", old("n2"), [restored("n1"), old("n3")]],
  ["the silent voters are no majority", old("n2"), [restored("n1")]],
  ["the successor is restarting", old("n2"), [restored("n1", { phase: "idle", idleMs: 9_000 })]],
  [
    "the same backup was restored again",
    restored("n2", { phase: "idle", restoredAgoMs: 99_000, idleMs: 70_000 }),
    [restored("n1")],
  ],
  ["it is unused, and the original works", restored("n2", unused), [old("n1", working)]],
  ["it is unused, and another restore works", restored("n2", unused), [restored("n1")]],
  ["it is unused, and so is a member with a lower id", restored("n2", unused), [restored("n1", unused)]],
])("a member stops if %s", (_, own, peers) => {
  expect(judge(own, three, peers)).toMatchObject({ kind: "stop", for: { memberId: "n1" } });
});

test.each<[string, KnownPeer, readonly Peer[]]>([
  ["it works", old("n2", working), [restored("n1", { restoredAgoMs: 0 })]],
  [
    "it has worked since the restore, and restarts",
    old("n2", { idleMs: 59_000 }),
    [restored("n1"), old("n3")],
  ],
  ["another member has worked since the restore", old("n2"), [restored("n1"), old("n3", { idleMs: 59_000 })]],
  ["the restored member has never served", old("n2"), [restored("n1", unused)]],
  ["the restored member has stopped", old("n2"), [restored("n1", { phase: "replaced" })]],
  ["the other cluster has other data", old("n2"), [restored("n1", { lineage: "another" })]],
  ["the time of the restore is unknown", old("n2"), [restored("n1", { restoredAgoMs: null })]],
  [
    "it is the successor, and the old cluster works",
    restored("n2", { phase: "idle", idleMs: 9_000 }),
    [old("n1", working)],
  ],
  ["it is unused, and the old members have no leader", restored("n2", unused), [old("n1")]],
])("a member goes on if %s", (_, own, peers) => {
  expect(judge(own, three, peers)).toEqual({ kind: "serve" });
});

test("a member stops only when the voters that say nothing cannot be a majority", () => {
  const ofEarlierRelease = { ...old("n3"), standing: null };
  expect(judge(old("n2"), five, [restored("n1"), ofEarlierRelease]).kind).toBe("serve");
  expect(judge(old("n2"), five, [restored("n1"), old("n3")]).kind).toBe("stop");
});

test("an unused member waits for an unused one with a higher id, which may not have seen it", () => {
  expect(judge(restored("n1", unused), three, [restored("n2", unused)]).kind).toBe("askAgain");
});

test.each([
  ["most belong to one other cluster", { n2: "other", n3: "other" }, "other"],
  ["one of them belongs to this one", { n2: "other", n3: "ours" }, null],
  ["too few answer to tell", { n2: "other" }, null],
  ["too few are listed", { n2: "other", n4: "other" }, null],
  ["none belongs to a cluster yet", {}, null],
  ["they disagree", { n2: "other", n3: "third" }, null],
  ["they belong to this one", { n2: "ours", n3: "ours" }, null],
])("the data folder of a member whose peers are such that %s", (_, clusters, foreign) => {
  const peers = Object.entries<string>(clusters).map(([memberId, clusterId]) => ({
    memberId,
    clusterId,
    standing: null,
  }));
  expect(foreignCluster("ours", three.voters, peers)).toBe(foreign);
});

test("replaced members keep nobody from starting", () => {
  const peers = ["n2", "n3"].map((id) => old(id, { phase: "replaced" }));
  expect(foreignCluster("ours", three.voters, peers)).toBeNull();
});
