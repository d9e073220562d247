/** ZooKeeper's nodes, with the rules of its tree and its ACLs. A list has the shallower nodes first. */

import { keyRoots, prefixRange, type KeyRange } from "../../../state/keyspace/model.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import type { Caller } from "../../../serving/contract.ts";
import { allKeysResource, keyResource } from "../../../serving/access/key-resources.ts";
import { needsOfProviderKey } from "../../../serving/access/command-rights.ts";
import { announcedBy } from "../../../serving/access/provider-keys.ts";
import { instanceToPut } from "../../common/keys/described-instance.ts";
import {
  hasPermission,
  permissions,
  tokenIdentities,
  type Identities,
} from "../../zookeeper/access-lists.ts";
import { writerOf, unscopedView } from "../../zookeeper/client.ts";
import { ZooKeeperError } from "../../zookeeper/errors.ts";
import { createdName, nodeName, parentOf, removalOf } from "../../../state/keyspace/node-names.ts";
import { checkPath, childrenOf } from "../../zookeeper/tree.ts";
import { putKeepingLease } from "./flat-stores.ts";
import { keyAsText } from "../../../api/key-text.ts";
import { rangeAfter, type Change, type Entry, type Store } from "./store.ts";

const root = keyRoots.zookeeper;

const pathOf = (key: string): string => Buffer.from(key, "latin1").toString();
const depthOf = (key: string): number => key.split("/").length - 1;

export const zookeeperStore: Store = {
  nameOf: (key) => {
    const path = pathOf(key);
    if (isPath(path)) return nodeName(path);
    throw new RollcallError(
      "invalid_argument",
      `${keyAsText(key)} is not the path of a ZooKeeper node, such as /app/config.`,
    );
  },
  keyOf: (name) => name.slice(name.indexOf("/", root.length)),
  valueOf: ({ value }) => value,
  ranges,
  level,
  isListed: (caller, key) => isPermitted(caller, parentOf(pathOf(key)), "read"),
  mustBeReadable: (caller, key) => mustBePermitted(caller, pathOf(key), "read"),
  put: (caller, key, value, present) => {
    if (present === null) return creation(caller, pathOf(key), value);
    mustBePermitted(caller, pathOf(key), "write");
    return {
      operations: [putKeepingLease(caller, { name: present.name, key: key.slice(1), value }, present)],
    };
  },
  remove: (caller, key) => {
    const path = pathOf(key);
    mustBePermitted(caller, parentOf(path), "delete");
    if (hasKeys(caller, childrenOf(path)))
      throw new RollcallError("conflict", `The node ${path} has children. Delete them first.`);
    return {
      compare: [{ ...childrenOf(path), target: "version", is: "=", value: 0 }],
      operations: removalOf(path),
    };
  },
};

/** Nodes are stored by depth. Every node has a parent, so the first depth without a node is the end. */
function* ranges(caller: Caller, given: string, after: string | null): Generator<KeyRange> {
  const prefix = given.startsWith("/") ? given : `/${given}`;
  for (let depth = Math.max(depthOf(prefix), depthOf(after ?? "")); ; depth += 1) {
    const range = prefixRange(`${root}${depth}${prefix}`);
    if (!hasKeys(caller, range)) return;
    yield after !== null && depth === depthOf(after) ? rangeAfter(range, `${root}${depth}${after}`) : range;
  }
}

/** A token for `/shop/` does not cover the node `/shop`, but gets it as a folder. */
function* level(caller: Caller, given: string, after: string | null): Generator<Entry> {
  const prefix = given.startsWith("/") ? given : `/${given}`;
  const start = `${root}${depthOf(prefix)}`;
  const whole = prefixRange(start + prefix);
  const range = after === null ? whole : rangeAfter(whole, start + after);
  const nodes = unscopedView(caller).keys(range)!.keys;
  if (
    nodes.length === 0 ||
    !isPermitted(caller, parentOf(pathOf(nodes[0]!.name.slice(start.length))), "read")
  )
    return;
  const isSeen = (below: KeyRange): boolean =>
    caller.view.keys(below, { limit: 0, stopsAtLimit: true })!.count > 0;
  for (const { name } of nodes) {
    const key = name.slice(start.length);
    const [stored] = caller.view.keys({ name })!.keys;
    const isFolder = ranges(caller, `${key}/`, null).some(isSeen) && isPermitted(caller, pathOf(key), "read");
    if (stored !== undefined || isFolder)
      yield { cursor: key, stored, folder: isFolder ? `${key}/` : undefined };
  }
}

function hasKeys(caller: Caller, range: KeyRange): boolean {
  return (unscopedView(caller).keys(range, { limit: 0 })?.count ?? 0) > 0;
}

function creation(caller: Caller, path: string, value: Uint8Array): Change {
  const name = nodeName(path);
  caller.must("write", keyResource(name)!);
  const instance = announcedBy(caller, {
    name,
    instance: instanceToPut("zookeeper", path.slice(1), value),
  });
  for (const need of needsOfProviderKey(caller, { name, instance })) caller.must(...need);
  const parentPath = parentOf(path);
  const parent = unscopedView(caller).key(nodeName(parentPath));
  if (parent === null && parentPath !== "/")
    throw new RollcallError("conflict", `The node ${parentPath} does not exist. Create it first.`);
  if (parent?.lease)
    throw new RollcallError("conflict", `The node ${parentPath} is ephemeral, so it cannot have children.`);
  mustBePermitted(caller, parentPath, "create");
  return {
    compare: [
      { name: nodeName(parentPath), target: "createRevision", is: "=", value: parent?.createRevision ?? 0 },
    ],
    operations: [
      { kind: "put", name, value, lease: "" },
      { kind: "put", name: createdName(parentPath), value: new Uint8Array() },
    ],
    // The parent counts its children.
    by: writerOf(caller),
  };
}

/** The caller has the identities of its token and its address. Without tokens, everyone is an operator. */
export function identitiesOf(caller: Caller): Identities {
  const all = [{ scheme: "ip", id: caller.request.address }, ...tokenIdentities(caller)];
  return { all, creator: [], isSuper: caller.rights.may("operate", allKeysResource) };
}

function isPermitted(caller: Caller, path: string, wanted: keyof typeof permissions): boolean {
  return hasPermission(unscopedView(caller), path, permissions[wanted], identitiesOf(caller));
}

export function mustBePermitted(caller: Caller, path: string, wanted: keyof typeof permissions): void {
  if (isPermitted(caller, path, wanted)) return;
  throw new RollcallError(
    "forbidden",
    `The ZooKeeper ACL of ${path} does not give this token the permission ${wanted}. A token that may operate all keys passes every ACL.`,
  );
}

function isPath(path: string): boolean {
  try {
    return checkPath(path) !== "/" && !/[\p{Cc}\ufffd]/u.test(path);
  } catch (error) {
    if (error instanceof ZooKeeperError) return false;
    throw error;
  }
}
