/**
 * Commits changes of keys as one transaction. It plans them by this member's state (`plan.ts`), and writes on the condition
 * that the keys which the plan depends on are unchanged. After a conflict it plans again.
 */

import type { Caller } from "../../../serving/contract.ts";
import { isUnchanged, writeIf } from "../../../serving/writes/update.ts";
import { keyRoots, type Comparison, type Key, type Operation } from "../../../state/keyspace/model.ts";
import { areSpellingsUnchanged, pending } from "./decide.ts";
import { sameHeadAs, type Entry } from "./entry.ts";
import { planChanges, type Plan } from "./plan.ts";
import { checkRight, traits, type Change } from "./verbs.ts";

export interface ChangeResult extends Pick<Plan, "refused" | "shown"> {
  readonly hasWritten: boolean;
}

/** If one change is refused, nothing is written. */
export async function changeKeys(caller: Caller, changes: readonly Change[]): Promise<ChangeResult> {
  for (const change of changes) checkRight(caller, change);
  const readsFirst = changes.some(({ verb }) => traits[verb].firstRead === "linearizable");
  if (readsFirst) await caller.read({ consistency: "linearizable" });
  let attempts = 0;
  return caller.update(keyRoots.consul + changes[0]?.name, async () => {
    attempts += 1;
    const isRetry = attempts > 1;
    // A retry sees a current state too, because this member has applied the transaction that had the conflict.
    const mayBeStale = !readsFirst && !isRetry;
    let plan = planChanges(caller, changes);
    // The comparisons of a write would show that the state was stale. Without a write, only the leader can tell.
    if (mayBeStale && plan.operations.length === 0) {
      await caller.read({ consistency: "linearizable" });
      plan = planChanges(caller, changes);
    }
    const { operations, refused, shown } = plan;
    if (operations.length === 0) return { refused, shown, hasWritten: false };

    const compare = comparisonsFor(caller, changes, operations, isRetry);
    const conditions = changes.flatMap((change) => areSpellingsUnchanged(caller, change));
    const revision = await writeIf(caller, compare, operations, { conditions });
    const committed = shown.map((entries) => entries.map((entry) => withRevision(entry, revision)));
    return { refused, shown: committed, hasWritten: true };
  });
}

/**
 * The first attempt requires that each key is unchanged. A retry ignores the key's value where it can, so that other
 * writes of the value neither starve a lock nor take a commit each.
 */
function comparisonsFor(
  { view }: Caller,
  changes: readonly Change[],
  operations: readonly Operation[],
  isRetry: boolean,
): readonly Comparison[] {
  const dependent = changes.filter(({ verb }) => traits[verb].dependsOn !== "nothing");
  const byKey = Map.groupBy(dependent, ({ name }) => keyRoots.consul + name);
  return [...byKey].flatMap(([name, changesOfKey]) => {
    const relaxed = isRetry ? isUnchangedExceptValue(view.key(name), changesOfKey, operations) : null;
    return relaxed ?? isUnchanged(view, name);
  });
}

/** Holds while the key keeps its flags and its lock. Null if the changes depend on more than that. */
function isUnchangedExceptValue(
  key: Key | null,
  changes: readonly Change[],
  operations: readonly Operation[],
): readonly Comparison[] | null {
  if (key === null || changes.some(({ verb }) => traits[verb].dependsOn !== "head")) return null;
  const { name, createRevision } = key;
  // A change also depends on the value if it writes nothing because the value is the same, or if it announces an instance.
  const plainPuts = operations.filter(
    (one) => one.kind === "put" && one.name === name && one.instance === undefined,
  );
  if (plainPuts.length !== changes.length) return null;
  const hasSameHead = sameHeadAs(key);
  if (hasSameHead === null) return null;
  return [...hasSameHead, { name, target: "createRevision", is: "=", value: createRevision }];
}

/** Fills in the revision of the transaction. */
function withRevision(entry: Entry, revision: number): Entry {
  return {
    ...entry,
    createRevision: entry.createRevision === pending ? revision : entry.createRevision,
    modRevision: entry.modRevision === pending ? revision : entry.modRevision,
  };
}
