/** The records that gateways keep for themselves. They are keys below a root that no client sees, and need no right. */

import type { Caller, WriteLimits } from "../../serving/contract.ts";
import { writeIf } from "../../serving/writes/update.ts";
import { keyRoots, type Key } from "../../state/keyspace/model.ts";

export function readRecord(caller: Caller, name: string): Key | null {
  return caller.core.own.view.key(keyRoots.members + name);
}

/** `change` gets the present record, and is called again if that was changed meanwhile. */
export async function changeRecord(
  caller: Caller,
  name: string,
  change: (present: Key | null) => Uint8Array,
): Promise<void> {
  await caller.update(name, () => {
    const present = readRecord(caller, name);
    return writeRecordOver(caller, name, present, change(present));
  });
}

/** Throws a Conflict if the record is no longer `present`. */
export async function writeRecordOver(
  caller: Caller,
  record: string,
  present: Key | null,
  value: Uint8Array,
): Promise<void> {
  const name = keyRoots.members + record;
  const isUnchanged = { name, target: "modRevision", is: "=", value: present?.modRevision ?? 0 } as const;
  await writeIf(caller.unrestricted, [isUnchanged], [{ kind: "put", name, value }]);
}

/** Replaces the record, whatever it was. */
export async function replaceRecord(
  caller: Caller,
  name: string,
  value: Uint8Array,
  limits?: WriteLimits,
): Promise<void> {
  await writeIf(caller.unrestricted, [], [{ kind: "put", name: keyRoots.members + name, value }], limits);
}
