/**
 * After a session has ended without releasing its lock, its holder may still believe that it has the lock. So nobody
 * gets the lock for the session's `LockDelay`. The end of the session is the key's last change, or its deletion.
 *
 * Two clocks tell how long ago that was at least. The member's own counts from when it applied the change, so it starts
 * again with the member. Cluster time survives restarts and snapshots, but stands still while there is no lease.
 */

import type { Caller, ServingCore } from "../../../serving/contract.ts";
import { keyspaceLimits } from "../../../state/keyspace/limits.ts";
import type { LockDelay } from "../../../state/keyspace/model.ts";

const { lockDelayMsMin, lockDelayMsMax } = keyspaceLimits;

const noteEveryMs = 250;

export class LockDelays {
  /** When this member had which revision, oldest first. At most one note for each `noteEveryMs` of the longest delay. */
  readonly #notes: { readonly revision: number; readonly atMs: number }[] = [];

  note(revision: number): void {
    const notes = this.#notes;
    const [atMs, last] = [performance.now(), notes.at(-1)];
    if (last !== undefined && (last.revision === revision || atMs - last.atMs < noteEveryMs)) return;
    notes.push({ revision, atMs });
    // One note that is older than every delay stands for all before it.
    while (notes.length > 1 && atMs - notes[1]!.atMs >= lockDelayMsMax) notes.shift();
  }

  /** For how long nobody may lock this key, which has no session. Whole milliseconds; 0 if it is free. */
  remainingMs({ view, member }: Caller, { modRevision, lockDelayMs }: LockDelay): number {
    if (lockDelayMs < lockDelayMsMin) return 0;
    const applied = this.#notes.find(({ revision }) => revision >= modRevision);
    const hereMs = applied === undefined ? 0 : performance.now() - applied.atMs;
    const passedMs = Math.max(hereMs, member.clusterNow() - view.timeOf(modRevision));
    return Math.max(Math.ceil(lockDelayMs - passedMs), 0);
  }
}

export function countLockDelays(core: ServingCore): void {
  core.every("count Consul lock delays", noteEveryMs, ({ view }) =>
    core.shared(LockDelays).note(view.revision),
  );
}
