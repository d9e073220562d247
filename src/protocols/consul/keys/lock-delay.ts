/**
 * After a session has ended without releasing its lock, its holder may still believe that it has the lock. So nobody
 * gets the lock for the session's `LockDelay`. Members do not compare their clocks: the time counts from the first
 * attempt at this member.
 */

import type { Entry } from "./entry.ts";

/** When the lock was first refused, by revision and name of the key. */
const refusedAtMs = new Map<string, number>();
const refusalsMax = 10_000;

/** Clients that want no delay ask for 1 ms, which has passed by the time of their request. */
const shortestMs = 10;

/** Whether the key may not be locked yet. */
export function isDelayed(
  { name, modRevision, session, lockDelayMs }: Entry,
  nowMs = performance.now(),
): boolean {
  if (session !== "" || lockDelayMs < shortestMs) return false;
  // Keys of one revision were released together, so those with long names may share their time.
  const key = `${modRevision} ${name.slice(0, 256)}`;
  const sinceMs = refusedAtMs.get(key) ?? nowMs;
  refusedAtMs.delete(key);
  if (nowMs - sinceMs >= lockDelayMs) return false;
  const [oldest = ""] = refusedAtMs.keys();
  // For the forgotten key, the delay only starts again.
  if (refusedAtMs.size >= refusalsMax) refusedAtMs.delete(oldest);
  refusedAtMs.set(key, sinceMs);
  return true;
}
