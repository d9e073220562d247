/** A follower tells a leader that has lost committed entries of its own term from one whose messages are only late. */

import { expect, test } from "vitest";
import { RaftNetwork, text } from "../../support/clusters/raft-network.ts";

const fromLeader = { from: "n2", to: "n1", term: 2 } as const;

/** n1 follows n2, and has committed the entries up to 3. */
function follower() {
  const conflicts: number[] = [];
  const network = new RaftNetwork({
    onEffect: (_member, effect) => {
      if (effect.kind === "event" && effect.event.kind === "logConflicts")
        conflicts.push(effect.event.theirs.index);
    },
  });
  network.bootstrap(["n1", "n2", "n3"]);
  const commit = (index: number, clusterTime = 0): void => {
    const previous = { term: index === 2 ? 1 : 2, index: index - 1 };
    const entry = { kind: "command", term: 2, index, clusterTime, payload: text("x") } as const;
    network.deliver({ ...fromLeader, type: "append", previous, entries: [entry], commit: index });
    network.store("n1");
  };
  /** Returns the ids of the read indexes that n1 asks for. */
  const heartbeats = (count: number, leaderCommit: number): string[] => {
    for (let broadcast = 1; broadcast <= count; broadcast++)
      network.deliver({
        ...fromLeader,
        type: "heartbeat",
        commit: 0,
        leaderCommit,
        leaderAgeMs: 0,
        broadcast,
        recoveryIndex: 0,
      });
    return network.takeInFlight().flatMap((message) => (message.type === "readIndex" ? [message.id] : []));
  };
  const reply = (id: string, index: number | null): void =>
    network.deliver({ ...fromLeader, type: "readIndexReply", id, index });
  commit(2);
  commit(3);
  return { conflicts, commit, heartbeats, reply };
}

test("a read index below the commit index proves that the leader has lost entries", () => {
  const { conflicts, heartbeats, reply } = follower();
  const ids = heartbeats(20, 2);
  // The first request may get lost.
  expect([ids.length, conflicts]).toEqual([2, []]);
  reply(ids[1]!, 2);
  expect(conflicts).toEqual([3]);
});

test("an entry with an earlier time than the one before it proves that the leader has another log", () => {
  const { conflicts, commit } = follower();
  commit(4, 100);
  commit(5, 99);
  expect(conflicts).toEqual([4]);
});

test("an equal time, and a late copy of an earlier entry, prove nothing", () => {
  const { conflicts, commit } = follower();
  commit(4, 100);
  commit(5, 100);
  commit(3, 0);
  expect(conflicts).toEqual([]);
});

test("a few late heartbeats cause no request", () => {
  const { heartbeats } = follower();
  expect([...heartbeats(9, 2), ...heartbeats(20, 3), ...heartbeats(9, 2)]).toEqual([]);
});

test("a refusal, the reply to another read and a late reply prove nothing", () => {
  const { conflicts, commit, heartbeats, reply } = follower();
  const [id] = heartbeats(10, 2) as [string];
  reply(id, null);
  reply("an earlier read", 2);
  reply(id, 3);
  commit(4);
  reply(id, 3);
  expect(conflicts).toEqual([]);
});
