import { expect, test } from "vitest";
import { Elections } from "../../src/member/elections.ts";
import { Activity } from "../../src/serving/metrics/activity.ts";
import type { RaftEvent } from "../../src/cluster/raft/io.ts";

const leads = (leader: string | null, term: number): RaftEvent => ({ kind: "leaderChanged", leader, term });
const votes = (candidate: string, term: number, isTransfer: boolean): RaftEvent => ({
  kind: "votedFor",
  candidate,
  term,
  last: { index: 9, term: 1 },
  isTransfer,
});

test("an election has the reason that this member has seen", () => {
  const activity = new Activity();
  const elections = new Elections(activity);
  const events = [
    votes("n1", 1, false),
    leads("n1", 1),
    // A short silence of the same leader is no election.
    leads(null, 1),
    { kind: "roleChanged", role: "preCandidate", term: 1, reason: "heard no leader" },
    leads("n1", 1),
    votes("n2", 2, true),
    leads("n2", 2),
    { kind: "roleChanged", role: "preCandidate", term: 2, reason: "heard no leader" },
    { kind: "roleChanged", role: "candidate", term: 3, reason: "an election can be won" },
    leads("n3", 3),
    leads("n1", 4),
  ] satisfies RaftEvent[];
  for (const event of events) elections.raft(event);
  expect(activity.recent().elections.map(({ leader, reason }) => [leader, reason])).toEqual([
    ["n1", null],
    ["n3", "n2 was no longer heard"],
    ["n2", "n1 transferred its leadership"],
    ["n1", "there was no leader before"],
  ]);
});
