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

/** The requests that delete these keys, which are in the order of a list. ZooKeeper's nodes go before their parents. */
export function* deletionBatches<Key extends { readonly key: string }>(
  store: KeyStoreName,
  keys: readonly Key[],
): Generator<readonly Key[]> {
  const levels = Map.groupBy(keys.toReversed(), ({ key }) =>
    store === "zookeeper" ? key.split("/").length : 0,
  );
  for (const level of levels.values())
    for (let start = 0; start < level.length; start += deletedKeysMax)
      yield level.slice(start, start + deletedKeysMax);
}

export function keyPath(store: KeyStoreName, key: string): string {
  return `/v1/keys/${store}/value?key=${encodeURIComponent(key)}`;
}
