/** Requests that change nodes, as transactions on keys. */

import type { Comparison, KeyFacts, Operation, OperationResult, Put } from "../../keyspace/model.ts";
import type { MachineView } from "../../machine/view.ts";
import { submit } from "../../serving/submit.ts";
import { RollcallError } from "../../lib/errors.ts";
import { linkSessionsPath } from "../../lib/link-marks.ts";
import type { RegistryMember, WriteOptions } from "../../replica/registry-member.ts";
import { describedInstance } from "../keys/described-instance.ts";
import { stillDrained } from "../keys/drained-providers.ts";
import {
  checkPermission,
  isOpen,
  permissions,
  readAccessList,
  resolved,
  writeAccessList,
  type Entry,
  type Identities,
} from "./access-lists.ts";
import { ZooKeeperError, type ZooKeeperErrorName } from "./errors.ts";
import { JuteWriter, type JuteReader } from "../../lib/jute.ts";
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
import { isInForce } from "../../state/versions.ts";

/** One write. A transaction has one or more of them. */
export interface Write {
  readonly operation: number;
  /** `error`: the error of the request if the step is a check that does not hold. */
  readonly steps: readonly { readonly step: Operation; readonly error?: ZooKeeperErrorName }[];
  /** Writes the answer from the results of the steps. */
  answer(writer: JuteWriter, results: readonly OperationResult[], registry: MachineView): void;
}

type Step = Write["steps"][number];

/** The client that requests a write. */
export interface Writer {
  readonly registry: MachineView;
  /** The name of the lease of its session. */
  readonly session: string;
  /** How often the session had been continued when this connection began. */
  readonly resumed: number;
  readonly identities: Identities;
}

/** Throws a ZooKeeperError for a request that cannot be carried out, when it has read all of it. */
export function readWrite(operation: number, request: JuteReader, by: Writer): Write {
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
  call: { readonly member: RegistryMember; readonly options: WriteOptions },
  writes: readonly Write[],
  { session, resumed }: Pick<Writer, "session" | "resumed">,
): Promise<readonly (readonly OperationResult[])[]> {
  const success: Operation[] = [];
  for (const { steps } of writes) for (const { step } of steps) success.push(step);
  const done = await submit(call, {
    kind: "transaction",
    compare: [{ name: resumedName(session), target: "version", is: "=", value: resumed }],
    success,
    failure: [],
    // Older members do not know it, and writes must not wait for their upgrade.
    ...(isInForce("transactionSessions", call.member.registry) ? { session } : {}),
  });
  // Like ZooKeeper, which ends the connection without an answer.
  if (!done.succeeded && done.failedCheck === null)
    throw new RollcallError("conflict", "The client has continued its session on another connection.");
  let end = 0;
  return writes.map(({ steps }, position) => {
    const start = end;
    end += steps.length;
    if (done.failedCheck === null || done.failedCheck >= end) return done.results.slice(start, end);
    throw new WriteFailed(steps[done.failedCheck - start]?.error ?? "runtimeInconsistency", position);
  });
}

function check(comparison: Comparison, error: ZooKeeperErrorName): Step {
  return { step: { kind: "check", comparisons: [comparison] }, error };
}

/** The root always exists. */
function mustExist(path: string): readonly Step[] {
  if (path === "/") return [];
  return [check({ name: nodeName(path), target: "version", is: ">", value: 0 }, "noNode")];
}

/** `version`: of the data. -1 for any. */
function mustHaveVersion(path: string, version: number): readonly Step[] {
  if (version === -1) return [];
  return [check({ name: nodeName(path), target: "version", is: "=", value: version + 1 }, "badVersion")];
}

/** The bits of a node's kind. */
const kinds = { ephemeral: 1, sequential: 2, container: 4 } as const;

/** Refused, as by default in ZooKeeper. */
const withTtl: readonly number[] = [5, 6];

const noData = new Uint8Array();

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
  const parent = parentOf(path);
  checkPermission(by.registry, parent, permissions.create, by.identities);
  const accessList = resolved(wishedList, by.identities);
  const numberedBy = isSequential ? createdName(parent) : undefined;
  const lease = (kind & kinds.ephemeral) !== 0 ? by.session : "";
  const name = nodeName(path);
  const value = data ?? noData;
  // Only a node that ends with its session announces an instance.
  const instance = lease === "" ? undefined : describedInstance(path.slice(1), value);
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
    steps,
    answer: (writer, results, registry) => {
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
function replaceCopy(path: string, { registry, session }: Writer): readonly Step[] {
  const name = nodeName(path);
  const lease = registry.key(name)?.lease ?? "";
  if (lease === "" || lease === session) return [];
  if (registry.keys(childrenOf(linkSessionsPath))?.keys.some((key) => key.lease === lease) !== true)
    return [];
  const compare = [{ name, target: "lease", is: "=", value: lease }] as const;
  return [{ step: { kind: "branch", compare, success: removalOf(path), failure: [] } }];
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

function readDelete(request: JuteReader, by: Writer): Write {
  const [path, version] = [request.text(), request.int()];
  if (checkPath(path) === "/") throw new ZooKeeperError("badArguments");
  checkPermission(by.registry, parentOf(path), permissions.delete, by.identities);
  return {
    operation: operations.delete,
    steps: [
      ...mustExist(path),
      ...mustHaveVersion(path, version),
      check({ ...childrenOf(path), target: "version", is: "=", value: 0 }, "notEmpty"),
      ...removalOf(path).map((step) => ({ step })),
    ],
    answer: () => {},
  };
}

function readSetData(request: JuteReader, by: Writer): Write {
  const [path, data, version] = [request.text(), request.bufferOrNull(), request.int()];
  checkPermission(by.registry, checkPath(path), permissions.write, by.identities);
  const described = describedInstance(path.slice(1), data ?? noData);
  const instance = stillDrained(by.registry, nodeName(path), described);
  return {
    operation: operations.setData,
    steps: [
      ...mustExist(path),
      ...mustHaveVersion(path, version),
      { step: { kind: "put", name: nodeName(path), value: data ?? noData, instance } },
      ...(data === null ? [{ step: { kind: "put", name: nullName(path), value: noData } } as const] : []),
    ],
    answer: (writer, results, registry) => writeStat(writer, registry, writtenBy(results), data?.length ?? 0),
  };
}

function readSetAcl(request: JuteReader, by: Writer): Write {
  const [path, wishedList, version] = [request.text(), readAccessList(request), request.int()];
  checkPermission(by.registry, checkPath(path), permissions.admin, by.identities);
  const put = putAccessList(path, resolved(wishedList, by.identities));
  const { name } = put;
  // An open node has none, which counts as the first one.
  const isFirst = { name, target: "version", is: "=", value: 0 } as const;
  const isVersion =
    version === 0
      ? ({ name, target: "version", is: "<", value: 2 } as const)
      : ({ name, target: "version", is: "=", value: version + 1 } as const);
  return {
    operation: operations.setAcl,
    steps: [
      ...mustExist(path),
      ...(version === -1 ? [] : [check(isVersion, "badVersion")]),
      { step: { kind: "branch", compare: [isFirst], success: [put], failure: [] } },
      { step: put },
    ],
    answer: (writer, _results, registry) => {
      const node = nodeAt(registry, path);
      if (node !== null) writeStat(writer, registry, node, node.value.length);
    },
  };
}

function readCheck(request: JuteReader, by: Writer): Write {
  const [path, version] = [request.text(), request.int()];
  checkPermission(by.registry, checkPath(path), permissions.read, by.identities);
  return {
    operation: operations.check,
    steps: [...mustExist(path), ...mustHaveVersion(path, version)],
    answer: () => {},
  };
}
