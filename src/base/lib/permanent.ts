/**
 * How an instance that cannot renew its lease is marked, such as a database: metadata with this key and the
 * value `true`. The members renew it. The state machine knows nothing of it, so members of different releases
 * agree on the registry.
 */
export const permanentMark = ["rollcall.permanent", "true"] as const;
