/**
 * The keys of ZooKeeper's nodes. These names are stored, so they never change.
 *
 * A node is the key `zookeeper/N/PATH`, where N is its depth. So the children of a node are one range, without
 * their own children. The key `zookeeper/created/PATH` is written with each new child: its version is the number
 * of the next sequential child. The key `zookeeper/container/PATH` makes the node a container,
 * `zookeeper/acl/PATH` has its access list unless it is open, and `zookeeper/null/PATH` says that it was written
 * without data. The key `zookeeper/resumed/SESSION` is written each time when a client continues its session, and ends
 * with it.
 */

import { keyRoots, type DeleteRange } from "./model.ts";

const root = keyRoots.zookeeper;

export function nodeName(path: string): string {
  let depth = 0;
  if (path !== "/") for (let at = path.indexOf("/"); at >= 0; at = path.indexOf("/", at + 1)) depth += 1;
  return `${root}${depth}${toByteString(path)}`;
}

export function createdName(path: string): string {
  return `${root}created${toByteString(path)}`;
}

export function containerName(path: string): string {
  return `${root}container${toByteString(path)}`;
}

export function accessListName(path: string): string {
  return `${root}acl${toByteString(path)}`;
}

export function nullName(path: string): string {
  return `${root}null${toByteString(path)}`;
}

/** Its version distinguishes the newest connection of a session from earlier ones. */
export function resumedName(session: string): string {
  return `${root}resumed/${session.slice(root.length)}`;
}

/** Deletes all keys of a node without children. */
export function removalOf(path: string): readonly DeleteRange[] {
  const names = [nodeName, createdName, containerName, accessListName, nullName];
  return names.map((nameFor) => ({ kind: "delete", name: nameFor(path) }));
}

/** The path of the node with this key. */
export function pathOf(name: string): string {
  return fromByteString(name.slice(name.indexOf("/", root.length)));
}

export function parentOf(path: string): string {
  return path.slice(0, Math.max(1, path.lastIndexOf("/")));
}

export function toByteString(path: string): string {
  return isAscii(path) ? path : Buffer.from(path).toString("latin1");
}

export function fromByteString(name: string): string {
  return isAscii(name) ? name : Buffer.from(name, "latin1").toString();
}

/** Nearly all paths are, and they need no conversion. */
function isAscii(text: string): boolean {
  return !/[\u0080-\uffff]/.test(text);
}
