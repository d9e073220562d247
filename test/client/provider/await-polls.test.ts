import { expect, test } from "vitest";
import { awaitPolls } from "../../../src/client/provider/await-polls.ts";

test.for([
  { untilMs: 2_000, announced: [1_900, 900] },
  { untilMs: 60_000, announced: [2_900, 1_900, 900] },
])("a wait until $untilMs ms announces the time that it can still take", async ({ untilMs, announced }) => {
  let nowMs = 0;
  const state = () => ({ remainingMs: Math.max(0, 3_000 - nowMs) });
  const shown: number[] = [];
  await awaitPolls(state(), {
    untilMs,
    now: () => nowMs,
    sleep: async (ms) => (nowMs += ms),
    ask: async () => state(),
    progress: ({ remainingMs }) => shown.push(remainingMs),
  });
  expect(shown).toEqual(announced);
});
