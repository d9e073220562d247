/** The keys of etcd, ZooKeeper and Consul clients, as `/v1/keys` has them. */

export const keyStoreNames = ["etcd", "zookeeper", "consul"] as const;
export type KeyStoreName = (typeof keyStoreNames)[number];

export const keyStoreTitles: Readonly<Record<KeyStoreName, string>> = {
  etcd: "etcd",
  zookeeper: "ZooKeeper",
  consul: "Consul",
};

export interface ListedKey {
  /** Bytes that are not printable UTF-8 are written `\xNN`. */
  readonly key: string;
  readonly bytes: number;
  /** The revision of its last change. */
  readonly revision: number;
  /** RFC 3339. */
  readonly modifiedAt: string;
  /** Whether a lease or a session holds it. */
  readonly hasLease: boolean;
}

/** A value that is not UTF-8 comes as `valueBase64`. */
export type KeyWithValue = ListedKey & ({ readonly value: string } | { readonly valueBase64: string });

export interface KeyPage {
  readonly keys: readonly ListedKey[];
  readonly next?: string;
}

export function keyPath(store: KeyStoreName, key: string): string {
  return `/v1/keys/${store}/value?key=${encodeURIComponent(key)}`;
}
