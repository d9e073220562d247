/**
 * Members of different releases apply the same log, and compare their state hashes. If this test fails, a change has
 * altered what an old entry does: put it behind a rule in src/state/common/versions.ts. That includes the words of a
 * `Failure`, because results are kept for repeated writes. Never record a log again.
 */

import { expect, test } from "vitest";
import { decodeEntry } from "../../src/state/machine/command-codec.ts";
import { Harness } from "../state/machine/harness.ts";
import { outcomesOf, readLog, recordedLogs } from "./recorded-log.ts";

test("the command versions of all releases have a recorded log", () => {
  expect(recordedLogs()).toEqual(
    expect.arrayContaining([
      "commands-3",
      "commands-6",
      "commands-7",
      "commands-8",
      "directed-7",
      "directed-8",
    ]),
  );
});

test.each(recordedLogs())(
  "the log %s has the outcomes and state hashes that it had in its release, also across restarts",
  (name) => {
    const harness = new Harness();
    readLog(name).forEach(({ clusterTime, commands, outcomes, hash }, index) => {
      if (index % 100 === 99 || index === 50) harness.restart();
      const batch = decodeEntry(Buffer.from(commands, "base64"));
      const { results } = harness.registry.apply(batch, clusterTime);
      const now = { outcomes: outcomesOf(results), hash: harness.registry.stateHash() };
      if (now.outcomes === outcomes && now.hash === hash) return;
      expect(now, `entry ${index}: ${JSON.stringify({ batch, results }).slice(0, 10_000)}`).toEqual({
        outcomes,
        hash,
      });
    });
  },
);
