/** The limits of the keyspace that were narrower before the rule `wideLimits`. */

export const narrowLimits = {
  keyNameBytes: 4_096,
  operationsPerTransaction: 1_000,
  leases: 100_000,
  leaseTtlMsMax: 86_400_000,
} as const;
