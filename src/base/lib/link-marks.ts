/**
 * How the copies that a link writes are marked. Links write these marks, and gateways, the command line and the console
 * read them. The state machine knows nothing of them.
 */

/** Keys in the metadata of a copied instance. */
export const linkMarks = {
  /** The name of the link. It has no dot, so Consul accepts it, and every protocol shows it. */
  origin: "rollcall-origin",
  /** A digest of the copied fields. Only on copies that a link of this cluster keeps. */
  copy: "rollcall.copy",
  /** The URL of the registry that has the original, so that no link copies it back there. */
  source: "rollcall.source",
  /** On instances of another region that this one may fail over to: the rank of that region, from 1. */
  failover: "rollcall.failover",
  /**
   * All of Consul's facts about the original. With the marks of a registration instead, members would take the copy's
   * lease for an untyped check, and convert it.
   */
  consul: "rollcall.consul.copy",
} as const;

/** The namespace in which each link is a service, with its settings and reports. */
export const linksNamespace = "rollcall.links";

/** Has the secret of each ledger, under the ledger's name. The right on a secret is `write` on its ledger. */
export const linkSecretsNamespace = "rollcall.link-secrets";

export function ledgerService(link: string): string {
  return `${link}:ledger`;
}

/** The services in that namespace that hold a link's record, its ledger and its election. */
export function servicesOfLink(link: string): readonly string[] {
  return [link, ledgerService(link), `${link}:leader`];
}

/** In ZooKeeper, each session that holds copies has an ephemeral child of this node. */
export const linkSessionsPath = "/rollcall-links";

/**
 * Whether a link of this cluster keeps this instance. A heartbeat for such a copy comes from a provider that has moved
 * here, and must be answered with "not found", so that the provider registers.
 */
export function isCopy(metadata: readonly (readonly [string, string])[]): boolean {
  return metadata.some(([key]) => key === linkMarks.copy);
}

/** The namespace that holds the instances of another region: `default@west`. */
export function regionNamespace(namespace: string, region: string): string {
  return `${namespace}@${region}`;
}

/**
 * In etcd, the lease marks a copy. Its id has 32 bits that all links share ("rclk"), 28 for one link, and 4 that spread
 * the keys, because the keys of one lease are limited in size.
 */
const linkLeases = 0x72_63_6c_6bn;
export const leasesOfLink = 16;

/** `mark`: `NAME@CLUSTER`. */
export function firstLeaseOf(mark: string): bigint {
  // FNV-1a.
  let hash = 0x81_1c_9d_c5;
  for (let i = 0; i < mark.length; i += 1) hash = Math.imul(hash ^ mark.charCodeAt(i), 0x01_00_01_93);
  return (linkLeases << 32n) | (BigInt(hash >>> 4) << 4n);
}

export function isLinkLease(lease: bigint): boolean {
  return lease >> 32n === linkLeases;
}

export function isLeaseOfLink(lease: bigint, mark: string): boolean {
  return lease >> 4n === firstLeaseOf(mark) >> 4n;
}
