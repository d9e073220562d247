/** Before the rule `severalKeys`, an instance came and went with one key. */

import { instanceOf, registerDescribed, removeDescribed } from "../../keyspace/described-instance.ts";
import type { KeyspaceContext } from "../../keyspace/keyspace.ts";
import type { DescribedInstance } from "../../keyspace/model.ts";
import type { StoredKey } from "../../keyspace/stored-key.ts";

/** `describedByKey`: the instances that new keys describe, by the name of the key. */
export function changeInstancesBefore9(
  context: KeyspaceContext,
  changes: readonly { readonly before: StoredKey | null; readonly after: StoredKey | null }[],
  describedByKey: ReadonlyMap<string, DescribedInstance>,
): void {
  for (const { before, after } of changes) {
    const described = after && describedByKey.get(after.name);
    const granted = described && context.keyspace.lease(after.lease);
    if (granted) after.announce(registerDescribed(context, described, granted.lease));
    if (before !== null && before.incarnation !== after?.incarnation) {
      const former = instanceOf(context, before);
      if (former !== null) removeDescribed(context, former);
    }
    context.keyspace.noteChange({ before, after });
  }
}
