/**
 * Separates the keys that users have written from the gateways' own keys, for usage, quotas and the audit trail.
 * This is part of the state machine: a change needs a rule in state/common/versions.ts.
 */

import { keyRoots } from "./model.ts";
import { fromByteString } from "./node-names.ts";

/** ZooKeeper's nodes begin with their depth. Nacos' configurations begin with their namespace, and never with a dot. */
const userKey = new RegExp(
  `^(?:${keyRoots.etcd}|${keyRoots.consul}|${keyRoots.zookeeper}\\d|${keyRoots.nacos}[^.])`,
);

export function isUserKey(name: string): boolean {
  return userKey.test(name);
}

/** Nacos keeps deleted configurations below this name. */
export const deletedFolder = ".deleted";

const deletedPrefix = `${keyRoots.nacos}${deletedFolder}/`;

export function isDeletedConfiguration(name: string): boolean {
  return name.startsWith(deletedPrefix);
}

/** Only Nacos' configurations have one. */
export function namespaceOfKey(name: string): string | null {
  if (!name.startsWith(keyRoots.nacos) || !isUserKey(name)) return null;
  const end = name.indexOf("/", keyRoots.nacos.length);
  return end < 0 ? null : name.slice(keyRoots.nacos.length, end);
}

export interface ShownKey {
  /** `etcd`, `consul`, `zookeeper` or `nacos`. */
  readonly store: string;
  /** As the clients of that store name it; NAMESPACE/GROUP/DATA-ID for a configuration. */
  readonly path: string;
}

/** For people. Bytes that are not UTF-8 become U+FFFD. */
export function shownKey(name: string): ShownKey {
  const slash = name.indexOf("/");
  const start = name.startsWith(keyRoots.zookeeper) ? name.indexOf("/", slash + 1) : slash + 1;
  return { store: name.slice(0, slash), path: fromByteString(name.slice(start)) };
}
