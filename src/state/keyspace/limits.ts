import { isInForce } from "../common/versions.ts";
import { narrowLimits } from "../legacy/keyspace/limits-before-4.ts";

/** All limits of the keyspace. They are part of the state machine: changing one raises commandVersion. */
export const keyspaceLimits = {
  /** The largest request to ZooKeeper. */
  keyNameBytes: 1024 * 1024,
  /** The largest request to etcd, which is more than ZooKeeper allows. */
  keyValueBytes: 1.5 * 1024 * 1024,
  /** The size of all keys together. They are in memory, including old versions that recent events hold. */
  keyspaceBytes: 256 * 1024 * 1024,
  /**
   * The most that one event may change, and the most that a transaction may return. Every event is one record, which
   * members send each other in one piece of at most 8 MiB.
   */
  transactionBytes: 4 * 1024 * 1024,
  /** By one transaction. Every member is busy with them meanwhile, which must take less than an election timeout. */
  keysDeleted: 150_000,
  /** Comparisons and operations of one transaction, with all branches. */
  operationsPerTransaction: 50_000,
  /** How many keys they may look at. */
  keysVisited: 1_000_000,
  branchesNested: 8,
  /** Beyond this, the oldest key no longer announces the instance. */
  keysPerInstance: 64,
  leases: 500_000,
  /**
   * A token may hold this many leases for each one that is free. So one token gets 95 % of them, and the next one 95 %
   * of the rest.
   */
  leasesPerFreeLease: 19,
  /** The size of all keys of one lease: they end in one event. */
  leaseBytes: 3 * 1024 * 1024,
  leaseIdBytes: 256,
  leaseDataBytes: 4_096,
  leaseTtlMsMin: 1_000,
  /** As in etcd. */
  leaseTtlMsMax: 9_000_000_000_000,
  /** Clients that want no lock delay ask for 1 ms, which has passed by the time of their request. */
  lockDelayMsMin: 10,
  /** As in Consul. */
  lockDelayMsMax: 60_000,
  /** The lock delays of deleted keys, which are kept for the longest delay: about 100,000. Beyond this, the oldest ends. */
  deletedLocksBytes: 16 * 1024 * 1024,
} as const;

export type KeyspaceLimits = Readonly<Record<keyof typeof keyspaceLimits, number>>;

const limitsBefore4: KeyspaceLimits = { ...keyspaceLimits, ...narrowLimits };

/** The limits while this version of the commands is in force. */
export function keyspaceLimitsOf(commandVersion: number): KeyspaceLimits {
  return isInForce("wideLimits", { commandVersion }) ? keyspaceLimits : limitsBefore4;
}
