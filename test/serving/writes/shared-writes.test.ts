import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { SharedWrites } from "../../../src/serving/writes/shared-writes.ts";
import { Conflict } from "../../../src/serving/writes/update.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const commitMs = 20;
const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Each client changes one record again and again for a second. Resolves with the successes at each member. */
async function stream(delaysToLeaderMs: readonly number[], clientsEach: number): Promise<readonly number[]> {
  let revision = 0;
  const successes = delaysToLeaderMs.map(() => 0);
  for (const [member, delayMs] of delaysToLeaderMs.entries()) {
    const writes = new SharedWrites<null, void>();
    const change = (base: number) =>
      writes.join("record", base, null, async () => {
        await pause(delayMs + commitMs);
        if (revision !== base) throw new Conflict("conflict", "changed");
        revision += 1;
      });
    const client = (): void =>
      void change(revision)
        .then(
          () => (successes[member]! += 1),
          () => {},
        )
        .then(client);
    for (let i = 0; i < clientsEach; i += 1) client();
  }
  await vi.advanceTimersByTimeAsync(1_000);
  return successes;
}

test("a stream of changes at the leader does not starve those at the followers", async () => {
  expect(Math.min(...(await stream([0, 2, 4], 5)))).toBeGreaterThanOrEqual(15);
});

test("a single client does not pause between its changes", async () => {
  expect((await stream([0], 1))[0]).toBeGreaterThan(45);
});
