import { expect, test } from "vitest";
import { selectKeys } from "../../../../src/protocols/common/keys/key-selection.ts";
import type { KeyRange } from "../../../../src/state/keyspace/model.ts";
import { Machine } from "../../../../src/state/machine/machine.ts";
import { put, transaction } from "../../../state/keyspace/keys.ts";
import { register } from "../../../support/values/commands.ts";
import { servedMember, type ServedMember } from "./served-member.ts";

const range = { name: "a", end: "b" };

/** Starts a watch that writes down what it receives. */
function watch(
  member: ServedMember,
  from: number,
  watched: KeyRange = range,
): { received: string[]; close: () => void } {
  const received: string[] = [];
  const keyWatch = member.core.own.follow(
    selectKeys(watched),
    {
      changed: (revision, changes) => {
        received.push(
          `${revision}: ${changes.map(({ before, after }) => (after ?? before)?.name).join(" ")}`,
        );
      },
      lost: (known) => {
        received.push(`lost before ${known}`);
      },
    },
    from,
  );
  return { received, close: () => keyWatch.close() };
}

test("a watch delivers past and new changes of its range, each once and in order", async () => {
  const member = servedMember();
  member.commit(transaction([put("a1", "")]));
  member.commit(transaction([put("a2", ""), put("a3", ""), put("b", "")]));
  const fromPast = watch(member, 2);
  const ofOneKey = watch(member, 1, { name: "a2" });
  const fromFuture = watch(member, 5);
  member.commit(register("x"));
  await member.core.own.keysDelivered();
  member.commit(transaction([put("a4", "")]));
  member.commit(transaction([{ kind: "delete", ...range }]));
  await member.core.own.keysDelivered();
  expect(fromPast.received).toEqual(["2: a2 a3", "4: a4", "5: a1 a2 a3 a4"]);
  expect(ofOneKey.received).toEqual(["2: a2", "5: a2"]);
  expect(fromFuture.received).toEqual(["5: a1 a2 a3 a4"]);
  fromPast.close();
  member.commit(transaction([put("a5", "")]));
  await member.core.own.keysDelivered();
  expect(fromPast.received).toHaveLength(3);
  expect(fromFuture.received).toHaveLength(2);
});

test("a watch ends when changes are no longer known, such as after a restore, and the others go on", async () => {
  const member = servedMember();
  member.commit(transaction([put("a1", "")]));
  const past = watch(member, 2);
  await member.core.own.keysDelivered();
  const restored = Machine.load(member.registry.takeChanges().puts);
  restored.leapAhead();
  member.replaceRegistry(restored);
  const known = 2 ** 40 + 1;
  const next = watch(member, known);
  member.commit(transaction([put("a2", "")]));
  await member.core.own.keysDelivered();
  expect(past.received).toEqual([`lost before ${known}`]);
  expect(next.received).toEqual([`${known}: a2`]);
});

test("a watch that fails ends alone, and says from where its client can continue", async () => {
  const member = servedMember();
  const lost: unknown[] = [];
  const failing = (range: KeyRange): void => {
    const changed = (): never => {
      throw new Error("planted");
    };
    member.core.own.follow(selectKeys(range), { changed, lost: (from, bug) => lost.push(from, bug) }, 1);
  };
  const before = watch(member, 1);
  failing(range);
  failing({ name: "a1" });
  const after = watch(member, 1);
  for (const name of ["a1", "a2"]) {
    member.commit(transaction([put(name, "")]));
    await member.core.own.keysDelivered();
  }
  expect([before.received, after.received]).toEqual([
    ["1: a1", "2: a2"],
    ["1: a1", "2: a2"],
  ]);
  expect(lost).toEqual([2, new Error("planted"), 2, new Error("planted")]);
});

test("thousands of watches are notified after the change is applied, and other work goes on meanwhile (long)", async () => {
  const member = servedMember();
  let received = 0;
  const changed = (): void => {
    // As long as it takes to send a change to a client.
    for (const endMs = performance.now() + 0.02; performance.now() < endMs;);
    received += 1;
  };
  const lost = (): void => {};
  for (let i = 0; i < 5_000; i += 1) member.core.own.follow(selectKeys({ name: "a" }), { changed, lost }, 1);
  for (let i = 0; i < 5_000; i += 1)
    member.core.own.follow(selectKeys({ name: "a", end: `b${i}` }), { changed, lost }, 1);
  await member.core.own.keysDelivered();
  member.commit(transaction([put("a", "")]));
  expect(received).toBe(0);
  let turns = 0;
  const countTurns = (): void => {
    turns += 1;
    if (received < 10_000) setImmediate(countTurns);
  };
  countTurns();
  await member.core.own.keysDelivered();
  expect(received).toBe(10_000);
  // They take at least 200 ms.
  expect(turns).toBeGreaterThan(20);
});
