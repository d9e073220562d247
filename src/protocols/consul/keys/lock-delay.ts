/**
 * After a session has ended without releasing its lock, its holder may still believe that it has the lock. So nobody
 * gets the lock for the session's `LockDelay`. The end of the session is the key's last change, and the log has its
 * cluster time. So all members count from the same moment, also after a restart or a snapshot.
 */

import type { Caller } from "../../../serving/contract.ts";
import type { Entry } from "./entry.ts";

/** Clients that want no delay ask for 1 ms, which has passed by the time of their request. */
const shortestMs = 10;

const keysMax = 10_000;

export class LockDelays {
  /**
   * When this member first found a key delayed, by revision and name. This ends the delay when the event of the
   * change is no longer kept: after a restore, and under so many writes that the events cover only seconds.
   */
  readonly #foundAtMs = new Map<string, number>();

  /** For how long nobody may lock this key, which has no session. Whole milliseconds; 0 if it is free. */
  remainingMs({ view, member }: Caller, { name, modRevision, lockDelayMs }: Entry): number {
    const byLogMs = lockDelayMs - Math.max(member.clusterNow() - view.timeOf(modRevision), 0);
    if (lockDelayMs < shortestMs || byLogMs <= 0) return 0;
    // Keys of one revision were released together, so those with long names may share their time.
    const hereMs = lockDelayMs - this.#msSinceFound(`${modRevision} ${name.slice(0, 256)}`);
    return Math.max(Math.ceil(Math.min(byLogMs, hereMs)), 0);
  }

  #msSinceFound(key: string): number {
    const nowMs = performance.now();
    const foundAtMs = this.#foundAtMs.get(key);
    if (foundAtMs !== undefined) return nowMs - foundAtMs;
    // For the forgotten key, this count only starts again.
    if (this.#foundAtMs.size >= keysMax) this.#foundAtMs.delete(this.#foundAtMs.keys().next().value!);
    this.#foundAtMs.set(key, nowMs);
    return 0;
  }
}
