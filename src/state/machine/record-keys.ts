/** Reads the keys of records. `common/records.ts` says what each kind of record holds. */

/**
 * Every kind of record, in the order in which storage returns them: by key. The name of a new kind decides its place.
 * Loading relies on this order:
 *
 * - The barriers come before all data, so that an earlier release stops at them.
 * - `meta` comes before `registration` and `window`. Its counters say which of their events are still kept.
 * - Keys come before `window`, whose events share their values.
 * - `event` and `idempotency` need all other records, so they are read in a second pass. It ends after `idempotency`.
 */
export const recordKinds = [
  "advice-10",
  "advice-11",
  "advice-9",
  "advice",
  "barrier",
  "event",
  "follow-up",
  "history",
  "holds",
  "idempotency",
  "instance",
  "key-lease",
  "key",
  "lease-block",
  "lock-delay",
  "meta",
  "override",
  "owned-key",
  "quota",
  "registration",
  "removed",
  "service",
  "token-login",
  "token",
  "tokenless",
  "trail",
  "trailblock",
  "window",
] as const;

export type RecordKind = (typeof recordKinds)[number];

const places = new Map<string, number>(recordKinds.map((kind, place) => [kind, place]));

/** Null for a kind that this release does not know. */
export function kindOf(key: string): RecordKind | null {
  const [kind = ""] = key.split("/", 1);
  return places.has(kind) ? (kind as RecordKind) : null;
}

export function comesAfter(kind: RecordKind, other: RecordKind): boolean {
  return places.get(kind)! > places.get(other)!;
}

/** The revision, the sequence number or the number of a block with which a key ends. */
export function numberIn(key: string): number {
  return Number(key.slice(key.lastIndexOf("/") + 1));
}
