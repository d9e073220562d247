/**
 * The writes of a ZooKeeper session, as transactions. A create travels in the log as the few fields of a `NewNode`,
 * and each member makes its transaction from them. So a change here needs a rule in common/versions.ts.
 */

import type { NewNode, NodeWrite, NodeWrites, Transaction, TransactionResult } from "./commands.ts";
import type { Comparison, Operation, Put } from "./model.ts";
import {
  accessListName,
  containerName,
  createdName,
  nodeName,
  nullName,
  parentOf,
  removalOf,
  resumedName,
} from "./node-names.ts";

/** The names of ZooKeeper's errors for a check that does not hold. */
type FailedCheck = "noNode" | "nodeExists" | "noChildrenForEphemerals" | "badVersion" | "notEmpty";

export interface Step {
  readonly operation: Operation;
  readonly error?: FailedCheck;
}

export const noData = new Uint8Array();

export function transactionOf({ session, resumed, limits }: NodeWrites, write: NodeWrite): Transaction {
  const isNewest = { name: resumedName(session), target: "version", is: "=", value: resumed } as const;
  const { compare, success } = write.kind === "create" ? partsOfCreate(write, session) : write;
  return { kind: "transaction", compare: [isNewest, ...compare], success, failure: [], session, limits };
}

function partsOfCreate(
  { node, aclRevision }: Extract<NodeWrite, { kind: "create" }>,
  session: string,
): Pick<Transaction, "compare" | "success"> {
  const name = accessListName(parentOf(node.path));
  return {
    compare: [{ name, target: "modRevision", is: "=", value: aclRevision }],
    success: stepsToCreate(node, session).map(({ operation }) => operation),
  };
}

/** Whether the later writes of its command are left out: see `NodeWrites`. */
export function endsCommand(result: TransactionResult): boolean {
  return !result.ok || (!result.succeeded && result.failedCheck === null);
}

/** Results travel back to the client's member, which needs only the new node. */
export function withFirstPutOnly(result: TransactionResult): TransactionResult {
  if (!result.ok || !result.succeeded) return result;
  return { ...result, results: [result.results.find(({ kind }) => kind === "put")!] };
}

/** The first put is that of the node. */
export function stepsToCreate(node: NewNode, session: string): readonly Step[] {
  const { path, data, isSequential, accessList, instance, replacesLease } = node;
  const [name, parent] = [nodeName(path), parentOf(path)];
  const counter = createdName(parent);
  const numberedBy = isSequential ? counter : undefined;
  const lease = node.isEphemeral ? session : "";
  const steps = [...mustExist(parent)];
  const put = (fields: Omit<Put, "kind">): number => steps.push({ operation: { kind: "put", ...fields } });
  if (replacesLease !== null) {
    const compare = [{ name, target: "lease", is: "=", value: replacesLease }] as const;
    steps.push({ operation: { kind: "branch", compare, success: removalOf(path), failure: [] } });
  }
  if (!isSequential) steps.push(check({ name, target: "version", is: "=", value: 0 }, "nodeExists"));
  steps.push(
    check({ name: nodeName(parent), target: "lease", is: "=", value: "" }, "noChildrenForEphemerals"),
  );
  put({ name, numberedBy, value: data ?? noData, lease, instance });
  if (accessList !== null) put({ name: accessListName(path), numberedBy, value: accessList, lease });
  if (data === null) put({ name: nullName(path), numberedBy, value: noData, lease });
  put({ name: counter, value: noData });
  if (node.isContainer) put({ name: containerName(path), value: noData });
  return steps;
}

export function check(comparison: Comparison, error: FailedCheck): Step {
  return { operation: { kind: "check", comparisons: [comparison] }, error };
}

/** The root always exists. */
export function mustExist(path: string): readonly Step[] {
  if (path === "/") return [];
  return [check({ name: nodeName(path), target: "version", is: ">", value: 0 }, "noNode")];
}
