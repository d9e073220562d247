/**
 * A `set` outside a transaction. Many clients may set one key at the same time, and with a commit for each they would time
 * out on a slow disk. So after a conflict, a set depends only on the key's flags and lock, and can share a commit.
 */

import { originOf } from "../../../serving/access/identity.ts";
import type { Caller } from "../../../serving/contract.ts";
import { SharedWrites } from "../../../serving/writes/shared-writes.ts";
import { isUnchanged, writeIf } from "../../../serving/writes/update.ts";
import { keyRoots, type Comparison, type Key } from "../../../state/keyspace/model.ts";
import { decidePut, findEntry, type KeyPut } from "./decide.ts";
import { entryOf, sameHeadAs } from "./entry.ts";
import { checkRight, type Change } from "./verbs.ts";

export async function setKey(caller: Caller, change: Change): Promise<void> {
  checkRight(caller, change);
  const name = keyRoots.consul + change.name;
  let attempts = 0;
  await caller.update(name, async () => {
    attempts += 1;
    let put = planPut(caller, change);
    if (put === undefined) {
      // Without a write, nothing would show that this member's state is stale.
      await caller.read({ consistency: "linearizable" });
      put = planPut(caller, change);
    }
    if (put === undefined) return;

    const key = caller.view.key(name);
    // The first attempt compares the revision, because the comparisons for a shared commit hold a second copy of the value.
    // So does a key that announces an instance: whether the instance stays drained depends on the value before.
    const mayShareCommit = attempts > 1 && put.instance === undefined;
    const hasSameHead = mayShareCommit ? sameHeadAs(key) : null;
    if (key === null || hasSameHead === null) await writeIf(caller, [isUnchanged(caller.view, name)], [put]);
    else if (entryOf(key).flags === change.flags) await writeValue(caller, put, hasSameHead);
    else await writeValueAndFlags(caller, put, hasSameHead, key);
  });
}

/** Undefined if the key has this value and these flags already. */
function planPut(caller: Caller, change: Change): KeyPut | undefined {
  return decidePut(caller, change, findEntry(caller, change.name)).operations[0];
}

/** As in Consul, a key keeps its index if another set has written the same value meanwhile. */
function writeValue(caller: Caller, put: KeyPut, hasSameHead: readonly Comparison[]): Promise<number> {
  const differs = { name: put.name, target: "value", is: "!=", value: put.value } as const;
  return writeIf(caller, hasSameHead, [{ kind: "branch", compare: [differs], success: [put], failure: [] }]);
}

class FlagWrites extends SharedWrites<KeyPut, number> {}

/** New flags break the condition of all other sets. So such sets are merged into one write, in which the last one wins. */
function writeValueAndFlags(
  caller: Caller,
  put: KeyPut,
  hasSameHead: readonly Comparison[],
  key: Key,
): Promise<number> {
  // Only the sets of one author are merged, because the audit trail gets one entry.
  const origin = originOf({ request: caller.request, token: caller.identity.token });
  const subject = JSON.stringify([caller.name, origin, put.name]);
  const writeLast = (puts: readonly KeyPut[]) => writeIf(caller, hasSameHead, puts.slice(-1));
  return caller.core.shared(FlagWrites).join(subject, key.modRevision, put, writeLast);
}
