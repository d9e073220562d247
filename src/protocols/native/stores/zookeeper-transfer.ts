/** Export and import of ZooKeeper's nodes. A token has the same rights as at ZooKeeper's port. */

import { readBase64 } from "../../../base/lib/base64.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { JuteWriter } from "../../../base/lib/jute.ts";
import { keyResource } from "../../../serving/access/key-resources.ts";
import { announcedBy } from "../../../serving/access/provider-keys.ts";
import type { Caller } from "../../../serving/contract.ts";
import { isUnchanged } from "../../../serving/writes/update.ts";
import type { NewNode } from "../../../state/keyspace/commands.ts";
import type { Key, KeyRange, Operation } from "../../../state/keyspace/model.ts";
import {
  accessListName,
  containerName,
  fromByteString,
  nodeName,
  nullName,
  parentOf,
  pathOf,
} from "../../../state/keyspace/node-names.ts";
import { noData, stepsToCreate } from "../../../state/keyspace/node-writes.ts";
import { instanceToPut } from "../../common/keys/described-instance.ts";
import {
  accessListOf,
  isOpen,
  isPermitted,
  isValid,
  open,
  permissions,
  writeAccessList,
  type Entry,
} from "../../zookeeper/access-lists.ts";
import { unscopedView, writerOf } from "../../zookeeper/client.ts";
import { mustControl, mustSee, mustWrite } from "../../zookeeper/node-rights.ts";
import { dataOf } from "../../zookeeper/tree.ts";
import type { Change } from "./store.ts";
import type { Content, Transfer } from "./transfer.ts";
import { identitiesOf, mustBePermitted, zookeeperStore as store } from "./zookeeper-store.ts";

export const zookeeperTransfer: Transfer = {
  store,
  fields: ["acl", "isContainer", "isNull"],
  ranges,
  contentOf,
  write,
  missingParent: (caller, key) => {
    const parent = parentOf(key);
    return parent === "/" || unscopedView(caller).key(store.nameOf(parent)) !== null ? null : parent;
  },
};

/** As in a grant, `/shop/` includes the node `/shop`. Its children could not be imported without it. */
function* ranges(caller: Caller, given: string, after: string | null): Generator<KeyRange> {
  const prefix = given.startsWith("/") ? given : `/${given}`;
  const path = fromByteString(prefix);
  caller.must("see", { ...keyResource(nodeName(path))!, isPrefix: true });
  mustBePermitted(caller, parentOf(path), "read");
  if (after === null && path.endsWith("/") && path !== "/") yield { name: nodeName(parentOf(path)) };
  yield* store.ranges(caller, prefix, after);
}

function contentOf(caller: Caller, stored: Key): Content {
  const [view, path] = [unscopedView(caller), pathOf(stored.name)];
  mustSee(caller, path);
  mustBePermitted(caller, path, "read");
  const acl = accessListOf(view, path);
  // ZooKeeper shows the hashes of passwords only to those who may change them.
  if (acl.some(({ scheme }) => scheme === "digest")) mustBePermitted(caller, path, "admin");
  return {
    valueBase64: Buffer.from(stored.value).toString("base64"),
    ...(!isOpen(acl) && { acl }),
    ...(view.key(containerName(path)) !== null && { isContainer: true }),
    ...(dataOf(view, stored) === null && { isNull: true }),
  };
}

function write(caller: Caller, key: string, content: Content, present: Key | null): Change {
  const { acl = open, isContainer = false, isNull = false } = content;
  const [path, value] = [fromByteString(key), readBase64(content.valueBase64)!];
  if (isNull && value.length > 0)
    throw new RollcallError("invalid_argument", "With isNull, its value must be empty.");
  const described = instanceToPut("zookeeper", path.slice(1), value);
  const instance = announcedBy(caller, { name: nodeName(path), lease: "", instance: described });
  mustSee(caller, path);
  mustWrite(caller, path, instance);
  mustBeUsable(caller, acl);
  const node: NewNode = {
    path,
    data: isNull ? null : value,
    accessList: storedList(acl),
    isContainer,
    isSequential: false,
    isEphemeral: false,
    replacesLease: null,
    instance,
  };
  return { ...(present === null ? creation(caller, node) : replacement(caller, node)), by: writerOf(caller) };
}

/** An ACL that shuts the token out would stop the import halfway, at the node's children. */
function mustBeUsable(caller: Caller, acl: readonly Entry[]): void {
  if (!acl.every(isValid))
    throw new RollcallError(
      "invalid_argument",
      "Its ACL has an unknown scheme, or an id that does not fit its scheme.",
    );
  const identities = identitiesOf(caller);
  if (Object.values(permissions).every((wanted) => isPermitted(acl, wanted, identities))) return;
  throw new RollcallError(
    "forbidden",
    "Its ACL does not give this token all permissions. Use a token that may operate all keys.",
  );
}

function storedList(acl: readonly Entry[]): Uint8Array | null {
  return isOpen(acl) ? null : writeAccessList(new JuteWriter(), acl).bytes();
}

function creation(caller: Caller, node: NewNode): Change {
  const [view, parent] = [unscopedView(caller), parentOf(node.path)];
  if (view.key(nodeName(parent))?.lease)
    throw new RollcallError("conflict", `The node ${parent} is ephemeral, so it cannot have children.`);
  mustBePermitted(caller, parent, "create");
  if (node.accessList !== null) mustControl(caller, node.path);
  return {
    compare: [isUnchanged(view, accessListName(parent))],
    operations: stepsToCreate(node, "").map(({ operation }) => operation),
  };
}

function replacement(caller: Caller, { path, data, accessList, isContainer, instance }: NewNode): Change {
  const view = unscopedView(caller);
  const set = (name: string, value: Uint8Array | null): Operation =>
    value === null ? { kind: "delete", name } : { kind: "put", name, value };
  mustBePermitted(caller, path, "write");
  const operations: Operation[] = [
    { kind: "put", name: nodeName(path), value: data ?? noData, instance },
    set(nullName(path), data === null ? noData : null),
  ];
  if (isContainer !== (view.key(containerName(path)) !== null)) {
    // A container is deleted after its last child.
    mustBePermitted(caller, parentOf(path), "delete");
    operations.push(set(containerName(path), isContainer ? noData : null));
  }
  if (Buffer.compare(accessList ?? noData, storedList(accessListOf(view, path)) ?? noData) !== 0) {
    mustBePermitted(caller, path, "admin");
    mustControl(caller, path);
    operations.push(set(accessListName(path), accessList));
  }
  return { compare: [isUnchanged(view, accessListName(path))], operations };
}
