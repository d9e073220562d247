/** Which resource a stored key belongs to. Each protocol has its own root and layout in the keyspace. */

import { keyRoots, type KeyRange } from "../../state/keyspace/model.ts";
import { fromByteString } from "../../state/keyspace/node-names.ts";
import { splitNames } from "../../base/lib/names.ts";
import { clusterResource, withoutFirstSlash, type Resource } from "./rights.ts";

export const allKeysResource: Resource = keys("");

/** `name` may also be the beginning of several names. Null for a key that needs no right. */
export function keyResource(name: string): Resource | null {
  const root = name.slice(0, name.indexOf("/") + 1);
  const rest = fromByteString(name.slice(root.length));
  switch (root) {
    case keyRoots.etcd:
    case keyRoots.consul:
      return keys(rest);
    case keyRoots.zookeeper:
      // The path comes after a depth or a tag. `resumed` belongs to a session, and to no node.
      return rest.startsWith("resumed/") ? null : keys(rest.replace(/^[^/]*/, ""));
    case keyRoots.nacos:
      return nacosResource(rest);
    default:
      return clusterResource;
  }
}

/** The narrowest resource that has all keys of the range. */
export function rangeResource({ name, end }: KeyRange): Resource | null {
  if (end === undefined) return keyResource(name);
  let shared = 0;
  while (shared < name.length && name[shared] === end[shared]) shared += 1;
  // The range of a prefix ends with its last byte plus one.
  const isPrefix = end.length === shared + 1 && end.charCodeAt(shared) === name.charCodeAt(shared) + 1;
  const resource = keyResource(name.slice(0, isPrefix ? shared + 1 : shared));
  return resource && { ...resource, isPrefix: true };
}

function keys(name: string): Resource {
  return { kind: "keys", namespace: null, name: withoutFirstSlash(name) };
}

/** `NAMESPACE/GROUP/DATA-ID`, the same below `.deleted`, or `NAMESPACE/SERVICE` below `.services` or `.updates`. */
function nacosResource(path: string): Resource {
  const parts = splitNames(path.replace(/%(?![0-9A-F]{2})[^/]*$/, ""));
  const tag = path.startsWith(".") ? parts.shift() : ".deleted";
  // The last part may be incomplete.
  const namespace = parts.length > 1 ? parts[0]! : null;
  if (tag === ".deleted") return { kind: "configurations", namespace, name: parts[2] ?? "" };
  if (tag === ".services" || tag === ".updates") return { kind: "services", namespace, name: parts[1] ?? "" };
  return clusterResource;
}
