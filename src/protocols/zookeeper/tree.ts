/** ZooKeeper's tree of nodes, read from their keys. `state/keyspace/node-names.ts` has the names of these keys. */

import { linkSessionsPath } from "../../base/lib/link-marks.ts";
import { isWithin } from "../../state/keyspace/keys-before.ts";
import { keyRoots, type Key, type KeyFacts, type KeyRange } from "../../state/keyspace/model.ts";
import {
  accessListName,
  createdName,
  nodeName,
  nullName,
  pathOf,
  toByteString,
} from "../../state/keyspace/node-names.ts";
import type { LeaseState } from "../../state/keyspace/view.ts";
import type { MachineView } from "../../state/machine/view.ts";
import { readKeys, unstored } from "../common/keys/consumer-keys.ts";
import type { ChildNames } from "./child-names.ts";
import { ZooKeeperError } from "./errors.ts";
import type { JuteWriter } from "../../base/lib/jute.ts";

const root = keyRoots.zookeeper;

/** All nodes: their keys begin with a digit. */
export const allNodes: KeyRange = { name: `${root}0`, end: `${root}:` };

/**
 * Milliseconds. Clients ask for a timeout of their session, and get the nearest one in this range. The lower end is
 * ZooKeeper's: some clients ask for less than they can keep on a busy machine.
 */
export const sessionLimits = { timeoutMsMin: 4_000, timeoutMsMax: 300_000 } as const;

/** Sessions are leases with these names. */
export function sessionName(id: bigint): string {
  return `${root}${BigInt.asUintN(64, id).toString(16).padStart(16, "0")}`;
}

function sessionOf(lease: string): bigint {
  return lease === "" ? 0n : BigInt.asIntN(64, BigInt(`0x${lease.slice(root.length)}`));
}

/** The paths of the nodes that end with a session. */
export function ephemeralsOf({ keys }: Pick<LeaseState, "keys">): readonly string[] {
  return keys()
    .filter((name) => isWithin(allNodes, name))
    .map(pathOf);
}

/** The name of the link whose session this is. Its node is called `NAME@CLUSTER-SESSION`. */
export function linkOfSession(registry: MachineView, lease: string): string | null {
  const node = registry.keys(childrenOf(linkSessionsPath))?.keys.find((key) => key.lease === lease);
  return node === undefined
    ? null
    : pathOf(node.name)
        .slice(linkSessionsPath.length + 1)
        .split("@", 1)[0]!
        .slice(0, 32);
}

export function childrenOf(path: string): KeyRange {
  const before = path === "/" ? `${root}1` : nodeName(`${path}/`).slice(0, -1);
  // "0" is the character after "/".
  return { name: `${before}/`, end: `${before}0` };
}

/** Throws `badArguments` for an invalid path. */
export function checkPath(path: string): string {
  // No name is empty, "." or "..".
  const isValid =
    path.startsWith("/") && !path.includes("\0") && (path === "/" || !/\/\.{0,2}(\/|$)/.test(path));
  if (!isValid) throw new ZooKeeperError("badArguments");
  return path;
}

/** ZooKeeper's own nodes. They are empty, as those of a server that runs alone. */
const ownNodes = ["/zookeeper", "/zookeeper/config", "/zookeeper/quota"];
const ownChildren = new Map([
  ["/", ["zookeeper"]],
  ["/zookeeper", ["config", "quota"]],
]);

/** The node, or null. The root always exists, and so does a service of rpcx that has instances. */
export function nodeAt(registry: MachineView, path: string): Key | null {
  const key = registry.key(nodeName(path));
  if (key !== null) return key;
  const [instance] = rpcxKeys(registry, { name: rpcxName(path) });
  if (instance !== undefined) return instance;
  const exists = path === "/" || ownNodes.includes(path) || rpcxChildren(registry, path).length > 0;
  return exists ? { ...unstored, name: nodeName(path) } : null;
}

/** Null if the node was last written without data. */
export function dataOf(registry: MachineView, { name, value, modRevision }: Key): Uint8Array | null {
  const isNull = value.length === 0 && registry.key(nullName(pathOf(name)))?.modRevision === modRevision;
  return isNull ? null : value;
}

/**
 * Writes the names of the children, without their paths. Drained providers are left out. `isVisible` is null if all
 * are. Returns the number of children that it had to read.
 */
export function writeChildren(
  writer: JuteWriter,
  childNames: ChildNames,
  registry: MachineView,
  path: string,
  isVisible: ((node: Key) => boolean) | null,
): number {
  const range = childrenOf(path);
  const start = range.name.length;
  const [stored, made] = [readKeys(registry, range)?.keys ?? [], rpcxChildren(registry, path)];
  const visible = (nodes: readonly Key[]): readonly Key[] =>
    isVisible === null ? nodes : nodes.filter(isVisible);
  const others = [
    ...visible(made).map(({ name }) => name.slice(name.lastIndexOf("/") + 1)),
    ...(ownChildren.get(path) ?? []),
  ];
  if (others.length === 0) childNames.write(writer, range.name, visible(stored));
  else {
    const names = new Set([...visible(stored).map(({ name }) => name.slice(start)), ...others]);
    writer.list([...names], (name) => writer.byteString(name));
  }
  return stored.length + made.length;
}

/** The number of all nodes below this one. */
export function descendantCount(registry: MachineView, path: string): number {
  let count = path === "/" ? ownNodes.length : 0;
  const [, depth, rest] = /^(\d+)(.*)$/s.exec(childrenOf(path).name.slice(root.length)) ?? [];
  for (let level = Number(depth); ; level += 1) {
    const name = `${root}${level}${rest}`;
    // "0" is the character after "/".
    const found = registry.keys({ name, end: `${name.slice(0, -1)}0` }, { limit: 0 })?.count ?? 0;
    if (found === 0) return count;
    count += found;
  }
}

/**
 * Instances that were registered in any way, as consumers of rpcx look for them: see `common/keys/consumer-keys.ts`.
 */
function rpcxChildren(registry: MachineView, path: string): readonly Key[] {
  const range = rpcxRange(path);
  return range === null ? [] : rpcxKeys(registry, range);
}

/** The keys of the instances that rpcx consumers see as children of this path; null for other paths. */
export function rpcxRange(path: string): KeyRange | null {
  if (!path.startsWith("/rpcx") || path.split("/").length !== 3) return null;
  return { name: rpcxName(`${path}/`), end: rpcxName(`${path}0`) };
}

function rpcxKeys(registry: MachineView, range: KeyRange): readonly Key[] {
  return range.name.startsWith(rpcxName("/rpcx")) ? (readKeys(registry, range)?.keys ?? []) : [];
}

export function isMadeFromInstance({ name }: Key): boolean {
  return name.startsWith(rpcxName("/"));
}

/** No node has such a key, so only instances are found. */
function rpcxName(path: string): string {
  return root + toByteString(path);
}

/** Writes ZooKeeper's `Stat` of a node. Returns the number of children that it had to count. */
export function writeStat(
  writer: JuteWriter,
  registry: MachineView,
  node: KeyFacts,
  dataBytes: number,
  aclVersion = accessListVersion(registry, node),
): number {
  const path = pathOf(node.name);
  const children = readKeys(registry, childrenOf(path), { limit: 0 })?.count ?? 0;
  const created = registry.key(createdName(path));
  writer
    .long(node.createRevision)
    .long(node.modRevision)
    .long(node.createdAt)
    .long(node.modifiedAt)
    .int(node.version - 1)
    // Counts the children that were created and those that were deleted. It wraps around, as in ZooKeeper.
    .int((2 * (created?.version ?? 0) - children) | 0)
    .int(aclVersion)
    .long(sessionOf(node.lease))
    .int(dataBytes)
    .int(children + (ownChildren.get(path)?.length ?? 0))
    .long(created?.modRevision ?? node.createRevision);
  return children;
}

/** Counts the changes since the node was created. */
function accessListVersion(registry: MachineView, { name, createRevision }: KeyFacts): number {
  const list = registry.key(accessListName(pathOf(name)));
  return list === null || list.modRevision < createRevision ? 0 : list.version - 1;
}
