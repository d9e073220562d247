/** Reads the requests that change nodes, and checks their rights. pipeline.ts commits them. */

import { isUnchanged } from "../../serving/writes/update.ts";
import type { Comparison, KeyFacts, Operation, OperationResult } from "../../state/keyspace/model.ts";
import type { MachineView } from "../../state/machine/view.ts";
import type { NewNode } from "../../state/keyspace/commands.ts";
import { check, mustExist, noData } from "../../state/keyspace/node-writes.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import { announcedBy } from "../../serving/access/provider-keys.ts";
import { withOrigin } from "../common/keys/copied-keys.ts";
import { instanceToPut } from "../common/keys/described-instance.ts";
import { stillDrained } from "../common/keys/drained-providers.ts";
import {
  creatorsOf,
  hasPermission,
  isOpen,
  isPermitted,
  open,
  permissions,
  readAccessList,
  resolved,
  writeAccessList,
  type Entry,
} from "./access-lists.ts";
import type { Client } from "./client.ts";
import { ZooKeeperError, type ZooKeeperErrorName } from "./errors.ts";
import { JuteWriter, type JuteReader } from "../../base/lib/jute.ts";
import { leadsToGrant, mayWrite, mustControl, mustSee, mustWrite } from "./node-rights.ts";
import { operations } from "./operations.ts";
import {
  accessListName,
  nodeName,
  nullName,
  parentOf,
  pathOf,
  removalOf,
} from "../../state/keyspace/node-names.ts";
import { checkPath, childrenOf, linkOfSession, nodeAt, writeStat } from "./tree.ts";
import { awaitsProvider } from "./restored-nodes.ts";

export interface Step {
  readonly operation: Operation;
  /** For a check that does not hold. */
  readonly error?: ZooKeeperErrorName;
}

interface Writer extends Client {
  /** In a `multi`: the ACLs that its earlier writes leave behind, by path. */
  readonly newLists?: Map<string, readonly Entry[]>;
}

/** One write. A `multi` has several. */
export interface Write {
  readonly operation: number;
  readonly path: string;
  readonly change: NewNode | readonly Step[];
  /** Holds while the ACL that has permitted the write is unchanged. */
  readonly permit: Comparison & { readonly value: number };
  /** Writes the response from the results of the steps. */
  writeResponse(writer: JuteWriter, results: readonly OperationResult[], registry: MachineView): void;
}

/** Throws for a request that cannot be carried out, after it has read all of it. */
export function readWrite(operation: number, request: JuteReader, by: Writer): Write {
  try {
    return readPermitted(operation, request, by);
  } catch (error) {
    if (!(error instanceof DeniedByNewList)) throw error;
    // The earlier write may fail first, such as with `nodeExists`. So the transaction decides which error counts.
    const permit = isUnchanged(by.registry, accessListName(error.path));
    const never = { name: permit.name, target: "version", is: "<", value: 0 } as const;
    const step = { operation: { kind: "check", comparisons: [never] }, error: "noAuth" } as const;
    return { operation, path: error.path, permit, change: [step], writeResponse: () => {} };
  }
}

/** An earlier write of the same `multi` gives this node an ACL that forbids the write. */
class DeniedByNewList extends Error {
  readonly path: string;

  constructor(path: string) {
    super(path);
    this.path = path;
  }
}

function readPermitted(operation: number, request: JuteReader, by: Writer): Write {
  switch (operation) {
    case operations.create:
    case operations.create2:
    case operations.createContainer:
      return readCreate(operation, request, by);
    case operations.delete:
      return readDelete(request, by);
    case operations.setData:
      return readSetData(request, by);
    case operations.setAcl:
      return readSetAcl(request, by);
    case operations.check:
      return readCheck(request, by);
    default:
      throw new ZooKeeperError("unimplemented");
  }
}

/** The write at this position has failed, so none was done. */
export class WriteFailed extends ZooKeeperError {
  readonly position: number;

  constructor(name: ZooKeeperErrorName, position: number) {
    super(name);
    this.position = position;
  }
}

/** Throws unless the ACL of the node gives the client this permission. */
function permitOf({ registry, identities, newLists }: Writer, path: string, wanted: number): Write["permit"] {
  const newList = newLists?.get(path);
  if (newList !== undefined && !isPermitted(newList, wanted, identities)) throw new DeniedByNewList(path);
  if (newList === undefined && !hasPermission(registry, path, wanted, identities))
    throw new ZooKeeperError("noAuth");
  return isUnchanged(registry, accessListName(path));
}

/** `version` is the version of the data, or -1 for any. */
function mustHaveVersion(path: string, version: number): readonly Step[] {
  if (version === -1) return [];
  return [check({ name: nodeName(path), target: "version", is: "=", value: version + 1 }, "badVersion")];
}

/** The bits of a node's kind. */
const kinds = { ephemeral: 1, sequential: 2, container: 4 } as const;

/** Refused, as by default in ZooKeeper. */
const withTtl: readonly number[] = [5, 6];

function readCreate(operation: number, request: JuteReader, by: Writer): Write {
  const path = request.text();
  const data = request.bufferOrNull();
  const wishedList = readAccessList(request);
  const kind = request.int();
  if (withTtl.includes(kind)) throw new ZooKeeperError("unimplemented");
  if (kind < 0 || kind > kinds.container) throw new ZooKeeperError("badArguments");
  const isSequential = (kind & kinds.sequential) !== 0;
  // The name may consist of the number alone.
  checkPath(isSequential ? `${path}0` : path);
  // Only here, so that nodes which have such a name already can be changed and deleted.
  // U+FFFD stands for bytes that are not UTF-8.
  if (/[\p{Cc}\ufffd]/u.test(path)) throw new ZooKeeperError("badArguments");
  if (path === "/") throw new ZooKeeperError("nodeExists");
  const permit = permitOf(by, parentOf(path), permissions.create);
  const accessList = resolved(wishedList, creatorsOf(path, data ?? noData, by.identities));
  const lease = (kind & kinds.ephemeral) !== 0 ? by.session.name : "";
  const name = nodeName(path);
  const described = instanceToPut("zookeeper", path.slice(1), data ?? noData);
  const instance = withOrigin(announcedBy(by.caller, { name, lease, instance: described }), () =>
    linkOfSession(by.registry, lease),
  );
  // Other teams may need the same parent, so it must stay, and be open.
  const isPlain = !isSequential && lease === "" && instance === undefined && isOpen(accessList);
  const isSharedParent = isPlain && leadsToGrant(by.caller, path);
  if (!isSharedParent) mustWrite(by.caller, isSequential ? `${path}0` : path, instance);
  if (lease !== "" || !isOpen(accessList)) mustControl(by.caller, path);
  // Curator puts its address into parents. Other teams must not take that for their own data.
  const isEmptied = data !== null && isSharedParent && !mayWrite(by.caller, path);
  if (!isSequential) by.newLists?.set(path, accessList);
  return {
    operation,
    path,
    permit,
    change: {
      path,
      data: isEmptied ? noData : data,
      isSequential,
      isEphemeral: lease !== "",
      isContainer: kind === kinds.container,
      accessList: isOpen(accessList) ? null : bytesOfList(accessList),
      replacesLease: isSequential ? null : leaseThatGivesWay(name, by),
      instance,
    },
    writeResponse: (writer, results, registry) => {
      const node = writtenBy(results);
      writer.text(pathOf(node.name));
      if (operation !== operations.create) writeStat(writer, registry, node, data?.length ?? 0);
    },
  };
}

/**
 * A link may hold a copy of the node that the provider has in its old ZooKeeper. When the provider moves here, its own
 * node replaces the copy. After `NodeExists` it would rely on a node that the link is about to delete. The same holds
 * for its node from before a restore.
 */
function leaseThatGivesWay(name: string, by: Client): string | null {
  const node = by.registry.key(name);
  const lease = node?.lease ?? "";
  if (awaitsProvider(by.registry, node)) return lease;
  return lease === "" || lease === by.session.name || linkOfSession(by.registry, lease) === null
    ? null
    : lease;
}

function bytesOfList(list: readonly Entry[]): Uint8Array {
  return writeAccessList(new JuteWriter(), list).bytes();
}

function writtenBy(results: readonly OperationResult[]): KeyFacts {
  const put = results.find((result) => result.kind === "put");
  if (put === undefined) throw new Error("a write of a node has no result");
  return put.key;
}

function readDelete(request: JuteReader, by: Writer): Write {
  const [path, version] = [request.text(), request.int()];
  if (checkPath(path) === "/") throw new ZooKeeperError("badArguments");
  mustWrite(by.caller, path);
  const permit = permitOf(by, parentOf(path), permissions.delete);
  by.newLists?.set(path, open);
  return {
    operation: operations.delete,
    path,
    permit,
    change: [
      ...mustExist(path),
      ...mustHaveVersion(path, version),
      check({ ...childrenOf(path), target: "version", is: "=", value: 0 }, "notEmpty"),
      ...removalOf(path).map((operation) => ({ operation })),
    ],
    writeResponse: () => {},
  };
}

function readSetData(request: JuteReader, by: Writer): Write {
  const [path, data, version] = [request.text(), request.bufferOrNull(), request.int()];
  const permit = permitOf(by, checkPath(path), permissions.write);
  const recognised = instanceToPut("zookeeper", path.slice(1), data ?? noData);
  const described = announcedBy(by.caller, { name: nodeName(path), instance: recognised });
  mustWrite(by.caller, path, described);
  const instance = withOrigin(stillDrained(by.registry, nodeName(path), described), () =>
    linkOfSession(by.registry, by.session.name),
  );
  return {
    operation: operations.setData,
    path,
    permit,
    change: [
      ...mustExist(path),
      ...mustHaveVersion(path, version),
      { operation: { kind: "put", name: nodeName(path), value: data ?? noData, instance } },
      ...(data === null
        ? [{ operation: { kind: "put", name: nullName(path), value: noData } } as const]
        : []),
    ],
    writeResponse: (writer, results, registry) =>
      writeStat(writer, registry, writtenBy(results), data?.length ?? 0),
  };
}

function readSetAcl(request: JuteReader, by: Writer): Write {
  const [path, wishedList, version] = [request.text(), readAccessList(request), request.int()];
  const permit = permitOf(by, checkPath(path), permissions.admin);
  mustWrite(by.caller, path);
  mustControl(by.caller, path);
  const name = accessListName(path);
  const accessList = resolved(wishedList, by.identities.creator);
  by.newLists?.set(path, accessList);
  const put = { kind: "put", name, value: bytesOfList(accessList) } as const;
  // An open node has none, which counts as the first one.
  const isFirst = { name, target: "version", is: "=", value: 0 } as const;
  const isVersion =
    version === 0
      ? ({ name, target: "version", is: "<", value: 2 } as const)
      : ({ name, target: "version", is: "=", value: version + 1 } as const);
  return {
    operation: operations.setAcl,
    path,
    permit,
    change: [
      ...mustExist(path),
      ...(version === -1 ? [] : [check(isVersion, "badVersion")]),
      { operation: { kind: "branch", compare: [isFirst], success: [put], failure: [] } },
      { operation: put },
    ],
    writeResponse: (writer, results, registry) => {
      const list = writtenBy(results);
      // Another session may have changed or deleted the node since.
      const then = registry.keys({ name: nodeName(path) }, { at: list.modRevision });
      const node = then?.keys[0] ?? nodeAt(registry, path);
      if (node === null) throw new RollcallError("unavailable", "The node's Stat is no longer known.");
      writeStat(writer, registry, node, node.value.length, list.version - 1);
    },
  };
}

function readCheck(request: JuteReader, by: Writer): Write {
  const [path, version] = [request.text(), request.int()];
  const permit = permitOf(by, checkPath(path), permissions.read);
  mustSee(by.caller, path);
  return {
    operation: operations.check,
    path,
    permit,
    change: [...mustExist(path), ...mustHaveVersion(path, version)],
    writeResponse: () => {},
  };
}
