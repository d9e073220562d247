/** Requests that change nodes, as transactions on keys. */

import { Conflict, isUnchanged } from "../../serving/update.ts";
import type { Comparison, KeyFacts, Operation, OperationResult, Put } from "../../state/keyspace/model.ts";
import type { MachineView } from "../../state/machine/view.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import { linkSessionsPath } from "../../base/lib/link-marks.ts";
import { writerLimitsOf } from "../../serving/lease-owners.ts";
import { announcedBy } from "../../serving/provider-keys.ts";
import { withOrigin } from "../common/keys/copied-keys.ts";
import { describedInstance } from "../common/keys/described-instance.ts";
import { stillDrained } from "../common/keys/drained-providers.ts";
import {
  hasPermission,
  isOpen,
  permissions,
  readAccessList,
  resolved,
  writeAccessList,
  type Entry,
} from "./access-lists.ts";
import { writerOf, type Client } from "./client.ts";
import { ZooKeeperError, type ZooKeeperErrorName } from "./errors.ts";
import { JuteWriter, type JuteReader } from "../../base/lib/jute.ts";
import { leadsToGrant, mayWrite, mustControl, mustSee, mustWrite } from "./node-rights.ts";
import { operations } from "./operations.ts";
import {
  accessListName,
  checkPath,
  childrenOf,
  containerName,
  createdName,
  nodeAt,
  nodeName,
  nullName,
  parentOf,
  pathOf,
  removalOf,
  resumedName,
  writeStat,
} from "./tree.ts";

/** One write. A transaction has one or more of them. */
export interface Write {
  readonly operation: number;
  /** `error`: the error of the request if the step is a check that does not hold. */
  readonly steps: readonly { readonly step: Operation; readonly error?: ZooKeeperErrorName }[];
  /** Holds while the ACL that has permitted the write is unchanged. */
  readonly permit: Comparison;
  /** Writes the response from the results of the steps. */
  writeResponse(writer: JuteWriter, results: readonly OperationResult[], registry: MachineView): void;
}

type Step = Write["steps"][number];

/** Throws for a request that cannot be carried out, after it has read all of it. */
export function readWrite(operation: number, request: JuteReader, by: Client): Write {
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

/**
 * Carries out all writes, or none. Resolves with the results of each; throws WriteFailed or a RollcallError. Nothing
 * is written for a session that has ended or is continued elsewhere, not even a write that was already on its way.
 */
export async function carryOut(
  { caller, registry, session }: Client,
  writes: readonly Write[],
): Promise<readonly (readonly OperationResult[])[]> {
  const resumed = resumedName(session.name);
  const compare: Comparison[] = [{ name: resumed, target: "version", is: "=", value: session.resumed }];
  const success: Operation[] = [];
  for (const { permit, steps } of writes) {
    if (compare.at(-1)?.name !== permit.name) compare.push(permit);
    for (const { step } of steps) success.push(step);
  }
  const done = await writerOf(caller).write({
    kind: "transaction",
    compare,
    success,
    failure: [],
    session: session.name,
    limits: writerLimitsOf(caller),
  });
  if (!done.succeeded && done.failedCheck === null) {
    // This member did not have the newest ACL. Now it has, so the request can be read again.
    if ((registry.key(resumed)?.version ?? 0) === session.resumed)
      throw new Conflict("conflict", "The ACL was changed concurrently.");
    // Like ZooKeeper, which ends the connection without a response.
    throw new RollcallError("conflict", "The client has continued its session on another connection.");
  }
  let end = 0;
  return writes.map(({ steps }, position) => {
    const start = end;
    end += steps.length;
    if (done.failedCheck === null || done.failedCheck >= end) return done.results.slice(start, end);
    throw new WriteFailed(steps[done.failedCheck - start]?.error ?? "runtimeInconsistency", position);
  });
}

/** Throws `noAuth` unless the ACL of the node gives the client this permission. */
function permitOf({ registry, identities }: Client, path: string, wanted: number): Comparison {
  if (!hasPermission(registry, path, wanted, identities)) throw new ZooKeeperError("noAuth");
  return isUnchanged(registry, accessListName(path));
}

function check(comparison: Comparison, error: ZooKeeperErrorName): Step {
  return { step: { kind: "check", comparisons: [comparison] }, error };
}

/** The root always exists. */
function mustExist(path: string): readonly Step[] {
  if (path === "/") return [];
  return [check({ name: nodeName(path), target: "version", is: ">", value: 0 }, "noNode")];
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

const noData = new Uint8Array();

function readCreate(operation: number, request: JuteReader, by: Client): Write {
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
  const parent = parentOf(path);
  const permit = permitOf(by, parent, permissions.create);
  const accessList = resolved(wishedList, path, by.identities);
  const numberedBy = isSequential ? createdName(parent) : undefined;
  const lease = (kind & kinds.ephemeral) !== 0 ? by.session.name : "";
  const name = nodeName(path);
  const described = describedInstance(path.slice(1), data ?? noData, lease !== "");
  const instance = withOrigin(announcedBy(by.caller, { name, lease, instance: described }), () =>
    linkOfSession(by, lease),
  );
  // Other teams may need the same parent, so it must stay, and be open.
  const isPlain = !isSequential && lease === "" && instance === undefined && isOpen(accessList);
  const isSharedParent = isPlain && leadsToGrant(by.caller, path);
  if (!isSharedParent) mustWrite(by.caller, isSequential ? `${path}0` : path, instance);
  if (lease !== "" || !isOpen(accessList)) mustControl(by.caller, path);
  // Curator puts its address into parents. Other teams must not take that for their own data.
  const value = isSharedParent && !mayWrite(by.caller, path) ? noData : (data ?? noData);
  const steps: Step[] = [...mustExist(parent)];
  if (!isSequential)
    steps.push(...replaceCopy(path, by), check({ name, target: "version", is: "=", value: 0 }, "nodeExists"));
  steps.push(
    check({ name: nodeName(parent), target: "lease", is: "=", value: "" }, "noChildrenForEphemerals"),
  );
  steps.push({ step: { kind: "put", name, numberedBy, value, lease, instance } });
  if (!isOpen(accessList)) steps.push({ step: { ...putAccessList(path, accessList), numberedBy, lease } });
  if (data === null) steps.push({ step: { kind: "put", name: nullName(path), numberedBy, value, lease } });
  steps.push({ step: { kind: "put", name: createdName(parent), value: noData } });
  if (kind === kinds.container)
    steps.push({ step: { kind: "put", name: containerName(path), value: noData } });
  return {
    operation,
    permit,
    steps,
    writeResponse: (writer, results, registry) => {
      const node = writtenBy(results);
      writer.text(pathOf(node.name));
      if (operation !== operations.create) writeStat(writer, registry, node, data?.length ?? 0);
    },
  };
}

/**
 * A link may hold a copy of the node that the provider has in its old ZooKeeper. When the provider moves here, its own
 * node replaces the copy. After `NodeExists` it would rely on a node that the link is about to delete.
 */
function replaceCopy(path: string, by: Client): readonly Step[] {
  const name = nodeName(path);
  const lease = by.registry.key(name)?.lease ?? "";
  if (lease === "" || lease === by.session.name || linkOfSession(by, lease) === null) return [];
  const compare = [{ name, target: "lease", is: "=", value: lease }] as const;
  return [{ step: { kind: "branch", compare, success: removalOf(path), failure: [] } }];
}

/** The name of the link whose session this is. Its node is called `NAME@CLUSTER-SESSION`. */
function linkOfSession({ registry }: Client, lease: string): string | null {
  const node = registry.keys(childrenOf(linkSessionsPath))?.keys.find((key) => key.lease === lease);
  return node === undefined
    ? null
    : pathOf(node.name)
        .slice(linkSessionsPath.length + 1)
        .split("@", 1)[0]!
        .slice(0, 32);
}

function putAccessList(path: string, list: readonly Entry[]): Put {
  const value = writeAccessList(new JuteWriter(), list).bytes();
  return { kind: "put", name: accessListName(path), value };
}

function writtenBy(results: readonly OperationResult[]): KeyFacts {
  const put = results.find((result) => result.kind === "put");
  if (put === undefined) throw new Error("a write of a node has no result");
  return put.key;
}

function readDelete(request: JuteReader, by: Client): Write {
  const [path, version] = [request.text(), request.int()];
  if (checkPath(path) === "/") throw new ZooKeeperError("badArguments");
  mustWrite(by.caller, path);
  const permit = permitOf(by, parentOf(path), permissions.delete);
  return {
    operation: operations.delete,
    permit,
    steps: [
      ...mustExist(path),
      ...mustHaveVersion(path, version),
      check({ ...childrenOf(path), target: "version", is: "=", value: 0 }, "notEmpty"),
      ...removalOf(path).map((step) => ({ step })),
    ],
    writeResponse: () => {},
  };
}

function readSetData(request: JuteReader, by: Client): Write {
  const [path, data, version] = [request.text(), request.bufferOrNull(), request.int()];
  const permit = permitOf(by, checkPath(path), permissions.write);
  // A node that this member has not seen yet may be ephemeral.
  const hasLease = by.registry.key(nodeName(path))?.lease !== "";
  const recognised = describedInstance(path.slice(1), data ?? noData, hasLease);
  const described = announcedBy(by.caller, { name: nodeName(path), instance: recognised });
  mustWrite(by.caller, path, described);
  const instance = withOrigin(stillDrained(by.registry, nodeName(path), described), () =>
    linkOfSession(by, by.session.name),
  );
  return {
    operation: operations.setData,
    permit,
    steps: [
      ...mustExist(path),
      ...mustHaveVersion(path, version),
      { step: { kind: "put", name: nodeName(path), value: data ?? noData, instance } },
      ...(data === null ? [{ step: { kind: "put", name: nullName(path), value: noData } } as const] : []),
    ],
    writeResponse: (writer, results, registry) =>
      writeStat(writer, registry, writtenBy(results), data?.length ?? 0),
  };
}

function readSetAcl(request: JuteReader, by: Client): Write {
  const [path, wishedList, version] = [request.text(), readAccessList(request), request.int()];
  const permit = permitOf(by, checkPath(path), permissions.admin);
  mustWrite(by.caller, path);
  mustControl(by.caller, path);
  const put = putAccessList(path, resolved(wishedList, path, by.identities));
  const { name } = put;
  // An open node has none, which counts as the first one.
  const isFirst = { name, target: "version", is: "=", value: 0 } as const;
  const isVersion =
    version === 0
      ? ({ name, target: "version", is: "<", value: 2 } as const)
      : ({ name, target: "version", is: "=", value: version + 1 } as const);
  return {
    operation: operations.setAcl,
    permit,
    steps: [
      ...mustExist(path),
      ...(version === -1 ? [] : [check(isVersion, "badVersion")]),
      { step: { kind: "branch", compare: [isFirst], success: [put], failure: [] } },
      { step: put },
    ],
    writeResponse: (writer, _results, registry) => {
      const node = nodeAt(registry, path);
      if (node !== null) writeStat(writer, registry, node, node.value.length);
    },
  };
}

function readCheck(request: JuteReader, by: Client): Write {
  const [path, version] = [request.text(), request.int()];
  const permit = permitOf(by, checkPath(path), permissions.read);
  mustSee(by.caller, path);
  return {
    operation: operations.check,
    permit,
    steps: [...mustExist(path), ...mustHaveVersion(path, version)],
    writeResponse: () => {},
  };
}
