/** The keys of etcd, ZooKeeper and Consul clients, as `/v1/keys` has them. */

export const keyStoreNames = ["etcd", "zookeeper", "consul"] as const;
export type KeyStoreName = (typeof keyStoreNames)[number];

export const keyStoreTitles: Readonly<Record<KeyStoreName, string>> = {
  etcd: "etcd",
  zookeeper: "ZooKeeper",
  consul: "Consul",
};

/** The most keys in one request of an import. */
export const importedKeysMax = 250;

/** The most keys in one request that deletes them. */
export const deletedKeysMax = 250;

export function keyPath(store: KeyStoreName, key: string): string {
  return `/v1/keys/${store}/value?key=${encodeURIComponent(key)}`;
}
