/** The names of the keys that hold configurations. The Nacos gateway reads and writes their values. */

import { joinNames, splitNames } from "../../base/lib/names.ts";
import { keyRoots, type KeyRange } from "./model.ts";
import { fromByteString } from "./node-names.ts";
import type { KeyspaceView } from "./view.ts";

export interface ConfigurationName {
  readonly namespace: string;
  readonly group: string;
  readonly dataId: string;
}

/** The name of a key below Nacos' root: the joined names, as UTF-8 bytes. */
export function nacosKeyName(first: string, ...others: readonly string[]): string {
  return keyRoots.nacos + Buffer.from(joinNames(first, ...others)).toString("latin1");
}

/** The names that `nacosKeyName` has joined. */
export function namesInKey(keyName: string): readonly string[] {
  return splitNames(fromByteString(keyName.slice(keyRoots.nacos.length)));
}

/** All keys whose names begin with these names. */
export function nacosKeysBelow(first: string, ...others: readonly string[]): KeyRange {
  const name = nacosKeyName(first, ...others);
  // "0" is the character after the slash.
  return { name: `${name}/`, end: `${name}0` };
}

export function configurationKeyName({ namespace, group, dataId }: ConfigurationName): string {
  return nacosKeyName(namespace, group, dataId);
}

/** Namespaces begin with a letter or digit. The gateway's other keys begin with a dot. */
const allConfigurations = { name: `${keyRoots.nacos}0`, end: `${keyRoots.nacos}{` };

/**
 * The number of configurations in each namespace that has any, among the keys that a caller sees. It jumps from one
 * namespace to the next in `all`.
 */
export function configurationCounts(all: KeyspaceView, seen: KeyspaceView): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (let from = allConfigurations.name; ;) {
    const [first] = all.keys({ name: from, end: allConfigurations.end }, { limit: 1 })?.keys ?? [];
    if (first === undefined) return counts;
    const namespace = first.name.slice(keyRoots.nacos.length).split("/", 1)[0]!;
    const range = { name: first.name, end: `${keyRoots.nacos}${namespace}0` };
    const count = seen.keys(range, { limit: 0 })?.count ?? 0;
    if (count > 0) counts.set(namespace, count);
    from = range.end;
  }
}
