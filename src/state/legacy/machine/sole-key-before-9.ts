/**
 * Before the rule `severalKeys`, an instance belongs only to the key that was written last, and no record says which.
 * A member that loads such a state works out the choice of the members that kept running.
 *
 * The records do not tell in two cases: one transaction wrote the keys and its event is gone, or the last key has
 * expired while protection kept the instance, and `isLeftBehind` does not show it.
 */

import { isInForce } from "../../common/versions.ts";
import type { StoredKey } from "../../keyspace/stored-key.ts";
import { Registration } from "../../registry/data/registration.ts";
import type { MachineState } from "../../machine/state.ts";

/** After everything else is loaded. */
export function* findSoleKeys(state: MachineState): Generator<undefined> {
  const { keys, announcing } = state.keyspace;
  if (isInForce("severalKeys", state.registry.counters)) return;
  for (const [incarnation, names] of announcing.entries()) {
    const last = names
      .map((name) => keys.get(name)!)
      .reduce((left, right) => (isWrittenLater(state, left, right) ? left : right));
    if (isLeftBehind(state, last)) announcing.setSole(incarnation, null);
    else if (names.length > 1) announcing.setSole(incarnation, last.name);
    yield;
  }
}

/** The order within one transaction is known only while its event is kept. */
function isWrittenLater({ events }: MachineState, key: StoredKey, other: StoredKey): boolean {
  if (key.modRevision !== other.modRevision) return key.modRevision > other.modRevision;
  const event = events.find(key.modRevision);
  const names = event?.type === "keys" ? event.changes.map(({ after }) => after?.name) : [];
  return names.indexOf(key.name) > names.indexOf(other.name);
}

/** The key's lease was renewed without the instance. So a later key has expired, and protection keeps the instance. */
function isLeftBehind({ registry, keyspace }: MachineState, key: StoredKey): boolean {
  const [holder, granted] = [registry.leases.find(key.incarnation), keyspace.lease(key.lease)];
  if (!(holder instanceof Registration) || holder.suspicion === null || granted === null) return false;
  return granted.dueAt - granted.lease.ttlMs > holder.suspicion.lastRenewal;
}
