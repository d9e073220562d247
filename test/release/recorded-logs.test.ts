/**
 * Members of different releases apply the same log, and compare their state hashes. If this test fails, a change has
 * altered what an old entry does: put it behind a rule in src/state/common/versions.ts. That includes the words of a
 * `Failure`, because results are kept for repeated writes. Never record a log again.
 */

import { expect, test } from "vitest";
import { decodeCommands } from "../../src/state/machine/command-codec.ts";
import { Harness } from "../machine/harness.ts";
import { outcomesOf, readLog, recordedVersions } from "./recorded-log.ts";

test("the command versions of all releases have a recorded log", () => {
  expect(recordedVersions()).toEqual(expect.arrayContaining([3, 6, 7]));
});

test.each(recordedVersions())(
  "a log of command version %i has the outcomes and state hashes that it had in its release, also across restarts",
  (version) => {
    const harness = new Harness();
    readLog(version).forEach(({ clusterTime, commands, outcomes, hash }, index) => {
      if (index % 100 === 99) harness.restart();
      const batch = decodeCommands(Buffer.from(commands, "base64"));
      const { results } = harness.registry.apply(batch, clusterTime);
      const now = { outcomes: outcomesOf(results), hash: harness.registry.stateHash() };
      if (now.outcomes === outcomes && now.hash === hash) return;
      expect(now, `entry ${index}: ${JSON.stringify({ batch, results })}`).toEqual({ outcomes, hash });
    });
  },
);
