/**
 * What the grants of a token mean for a tree. The grant `keys:team-a/` covers `/team-a` and everything below it.
 *
 * A client that knows a path can learn whether the node exists, and its `Stat`: libraries walk down from the root, and
 * wait for nodes that do not exist yet. The names of children, data and ACLs need a right.
 */

import type { DescribedInstance, Key } from "../../state/keyspace/model.ts";
import { needsOfProviderKey } from "../../serving/access/command-rights.ts";
import { servicesBelow } from "../../serving/access/provider-keys.ts";
import type { Caller } from "../../serving/contract.ts";
import { serviceResource, withoutFirstSlash, type Resource } from "../../serving/access/rights.ts";
import { announcesVisibleService, seesService } from "../common/keys/visible-keys.ts";
import { nodeName, pathOf } from "../../state/keyspace/node-names.ts";
import { isMadeFromInstance } from "./tree.ts";

/** The node with everything below it. */
function subtree(path: string): Resource {
  return { kind: "keys", namespace: null, name: path === "/" ? "" : withoutFirstSlash(`${path}/`) };
}

/** Whether a list of children shows the node. */
export function seesNode({ rights }: Caller, node: Key): boolean {
  if (!rights.isLimited) return true;
  const path = pathOf(node.name);
  if (isMadeFromInstance(node)) return seesService(rights, path.split("/")[2] ?? "");
  // Also the nodes above a granted path.
  return rights.prefixesWithin(subtree(path)).length > 0 || announcesVisibleService(rights, node);
}

/** Throws `forbidden` unless the token may read the data of the node. Consumers read the empty parents of providers. */
export function mustReadData(caller: Caller, node: Key): void {
  if (!caller.rights.isLimited || node.value.length === 0) return;
  const path = pathOf(node.name);
  if (isMadeFromInstance(node))
    return caller.must("see", serviceResource({ namespace: "default", service: path.split("/")[2] ?? "" }));
  if (!announcesVisibleService(caller.rights, node)) mustSee(caller, path);
}

export function mustSee(caller: Caller, path: string): void {
  if (caller.rights.isLimited) caller.must("see", subtree(path));
}

/** `instance`: what the node will announce. */
export function mustWrite(caller: Caller, path: string, instance?: DescribedInstance): void {
  if (caller.name === null) return;
  caller.must("write", subtree(path));
  for (const need of needsOfProviderKey(caller, { name: nodeName(path), instance })) caller.must(...need);
}

/** For a node that gets an ACL, or is ephemeral. Either can keep the providers below it from their consumers. */
export function mustControl(caller: Caller, path: string): void {
  for (const service of servicesBelow(path)) caller.must("write", service);
}

export function mayWrite({ rights }: Caller, path: string): boolean {
  return rights.may("write", subtree(path));
}

/** Whether the token may write somewhere below the node, which clients therefore have to create. */
export function leadsToGrant({ rights }: Caller, path: string): boolean {
  const { name } = subtree(path);
  return rights.grants.some(
    ({ right, on, prefix }) => right === "write" && on === "keys" && prefix.startsWith(name),
  );
}
