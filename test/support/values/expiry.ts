/** The `expire` commands that a leader would propose, for tests without Raft. */

import { awaitedMs } from "../../../src/cluster/replica/expiry/recent-breaks.ts";
import { evaluate } from "../../../src/cluster/replica/expiry/evaluation.ts";
import { mix } from "../../../src/state/common/record-format.ts";
import { isInForce } from "../../../src/state/common/versions.ts";
import type { Expire } from "../../../src/state/machine/commands.ts";
import type { Machine } from "../../../src/state/machine/machine.ts";

export function expireAt(registry: Machine, now: number, commandVersion = registry.commandVersion): Expire {
  if (!isInForce("leaderDecides", { commandVersion })) return { kind: "expire" };
  const { ends, marks } = evaluate(registry.expiry, now, { number: partAt(registry, now) });
  return { kind: "expire", decisions: { ends, marks } };
}

export function hasEffect({ decisions }: Expire, { expiry }: Machine, now: number): boolean {
  if (expiry.hasUnfinishedWork) return true;
  return decisions === undefined
    ? expiry.isAnythingExpiring(now)
    : decisions.ends.length + decisions.marks.length > 0;
}

/** Whether a leader must now remove something that was due by the earlier time. It may wait for more broken connections. */
export function isAnythingExpiring(registry: Machine, now: number, dueBy = now): boolean {
  if (!isInForce("leaderDecides", registry)) return registry.expiry.isAnythingExpiring(dueBy);
  const extras = { number: partAt(registry, now), breaks: { awaitedMs: () => awaitedMs } };
  return evaluate(registry.expiry, now, extras).ends.some(({ dueAt }) => dueAt <= dueBy);
}

/** As on a leader, successive evaluations take different parts of a large silent fleet. */
function partAt(registry: Machine, now: number): number {
  return mix(now + registry.revision) >>> 0;
}
