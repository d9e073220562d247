/** The table of signs by which a leader lets another member lead, row by row. */

import { expect, test } from "vitest";
import {
  betterLeader,
  signs,
  timesBetter,
  type LeaderCandidate,
} from "../../../src/cluster/replica/leadership/fitness.ts";
import { defaultReplicaSettings as settings } from "../../../src/cluster/replica/settings.ts";

const fit = { writeMs: 0, lagMs: 0, spaceShortage: 0 };
const noPause = { sinceMs: Infinity, pauseMs: 60_000 };
const rows = signs.map((sign) => [sign.reason, { ...sign, limit: sign.threshold(settings) }] as const);

test.each(rows)(
  "%s: from the threshold on, the best other member is to lead",
  (reason, { figure, limit }) => {
    const member = (id: string, value: number): LeaderCandidate => ({
      id,
      fitness: { ...fit, [figure]: value },
    });
    const own = { ...fit, [figure]: limit };
    const good = member("n2", limit / timesBetter);
    const best = member("n3", 0);
    const successorOf = (leader: typeof fit, others: readonly LeaderCandidate[]): string | null =>
      betterLeader(leader, others, noPause, settings)?.to ?? null;
    expect(betterLeader(own, [good, best], noPause, settings)).toEqual({ to: "n3", reason });
    expect(successorOf(own, [good])).toBe("n2");
    // A transfer must be worth it.
    expect(successorOf(own, [member("n2", limit / timesBetter + 0.01)])).toBe(null);
    expect(successorOf(own, [])).toBe(null);
  },
);

test.each(rows)(
  "%s: no second transfer before the pause is over",
  (reason, { figure, limit, pauseMaxMs }) => {
    const own = { ...fit, [figure]: limit };
    const others = [{ id: "n2", fitness: fit }];
    const pauseMs = Math.min(noPause.pauseMs, pauseMaxMs);
    const reasonAfter = (sinceMs: number): string | undefined =>
      betterLeader(own, others, { ...noPause, sinceMs }, settings)?.reason;
    expect(reasonAfter(pauseMs)).toBe(reason);
    expect(reasonAfter(pauseMs - 1)).not.toBe(reason);
  },
);

test("a leader below all thresholds continues, however good the others are", () => {
  const { diskSlowMs, leaderLagMs } = settings;
  const own = { writeMs: diskSlowMs - 1, lagMs: leaderLagMs - 1, spaceShortage: 0 };
  expect(betterLeader(own, [{ id: "n2", fitness: fit }], noPause, settings)).toBe(null);
});
