/**
 * Changes that depend on the present override or traffic split. The state machine applies them. Before the rule
 * `conditionalDecisions`, the member that takes the request does, by its own state.
 */

import { writeSplit, type TrafficSplit } from "../../base/lib/traffic-split.ts";
import type { Failure } from "../common/failure.ts";
import { codedFailure } from "../common/wording.ts";
import type { SetOverride, SetSettings } from "./commands.ts";
import type { Override } from "./model.ts";

export type GivenOverride = NonNullable<SetOverride["override"]>;

/**
 * The fields that are not given stay. So does the end, unless a new end or a status is given: a new weight must not change
 * how long an instance is out, and a status must not end with a trial of a weight. `now` is the cluster time.
 */
export function mergedOverride(present: Override | null, given: GivenOverride, now: number): GivenOverride {
  const keepsField = (["weight", "tags", "status"] as const).some(
    (field) => given[field] === null && present?.[field] != null,
  );
  if (present === null || !keepsField) return given;
  const endsAt = given.status === null ? present.endsAt : null;
  return {
    weight: given.weight ?? present.weight,
    tags: given.tags ?? present.tags,
    status: given.status ?? present.status,
    reason: given.reason,
    endsInMs: given.endsInMs ?? (endsAt === null ? null : Math.max(1, Math.ceil(endsAt - now))),
  };
}

/** Null if the command has no condition, or if it holds. */
export function checkSplit({ service, ifSplit }: SetSettings, present: TrafficSplit): Failure | null {
  if (ifSplit === undefined) return null;
  const expected = new Map(ifSplit);
  const holds =
    expected.size === present.length && present.every(([version, share]) => expected.get(version) === share);
  return holds ? null : codedFailure("otherSplit", [service, writeSplit(ifSplit), writeSplit(present)]);
}
