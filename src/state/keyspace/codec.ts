/** Keys, leases and transactions as arrays of fields, and back. The order of fields is only ever added to. */

import type { FieldReader } from "../../base/lib/message-pack.ts";
import { declarationFields, keyFields as instanceKeyFields, readDeclaration } from "../registry/codec.ts";
import type { NewNode, NodeWrite, NodeWrites, RevokeLease, Transaction, WriterLimits } from "./commands.ts";
import type {
  Comparison,
  DescribedInstance,
  Key,
  KeyChange,
  KeyFacts,
  KeyRange,
  Lease,
  Operation,
  OperationResult,
  TransactionParts,
} from "./model.ts";

function factsFields(key: KeyFacts): unknown[] {
  const { name, createRevision, modRevision, version, lease, createdAt, modifiedAt } = key;
  return [name, createRevision, modRevision, version, lease, createdAt, modifiedAt];
}

function readFacts(fields: FieldReader): KeyFacts {
  return {
    name: fields.text(),
    createRevision: fields.integer(),
    modRevision: fields.integer(),
    version: fields.integer(),
    lease: fields.text(),
    createdAt: fields.integer(),
    modifiedAt: fields.integer(),
  };
}

export function keyFields(key: Key): unknown[] {
  return [...factsFields(key), key.value];
}

export function readKey(fields: FieldReader): Key {
  return { ...readFacts(fields), value: readValue(fields) };
}

/** A copy, because the buffer is much larger, and values are kept for long. */
function readValue(fields: FieldReader): Uint8Array {
  return new Uint8Array(fields.bytes());
}

function keyOrNull(key: Key | null): unknown {
  return key === null ? null : keyFields(key);
}

export function changeFields({ before, after }: KeyChange): unknown[] {
  return [keyOrNull(before), keyOrNull(after)];
}

export function readChange(fields: FieldReader): KeyChange {
  return { before: fields.nestedOrNull("key", readKey), after: fields.nestedOrNull("key", readKey) };
}

export function leaseFields({ id, ttlMs, atEnd, data }: Lease): unknown[] {
  return [id, ttlMs, atEnd, data];
}

export function readLease(fields: FieldReader): Lease {
  return {
    id: fields.text(),
    ttlMs: fields.integer(),
    atEnd: fields.oneOf(["delete", "release"]),
    data: readValue(fields),
  };
}

export function revocationFields({ id, owners }: RevokeLease): unknown[] {
  return owners === undefined ? [id] : [id, owners];
}

export function readRevocation(fields: FieldReader): RevokeLease {
  const id = fields.text();
  return { kind: "revokeLease", id, ...(fields.hasMore() && { owners: readTexts(fields) }) };
}

function readTexts(fields: FieldReader): string[] {
  return fields.list("names", (item) => item.text());
}

// ------------------------------------------------------------------ transactions

export function transactionFields(transaction: Transaction): unknown[] {
  const { session, limits } = transaction;
  const fields = partsFields(transaction);
  if (limits !== undefined) fields.push(session ?? null, limitsFields(limits));
  else if (session !== undefined) fields.push(session);
  return fields;
}

export function readTransaction(fields: FieldReader): Transaction {
  const { compare, success, failure } = readParts(fields);
  const session = fields.hasMore() ? (fields.textOrNull() ?? undefined) : undefined;
  const limits = fields.hasMore() ? fields.nested("limits", readLimits) : undefined;
  return { kind: "transaction", compare, success, failure, session, limits };
}

function limitsFields({ servicePrefixes, leaseOwners, serviceNames }: WriterLimits): unknown[] {
  return [servicePrefixes, leaseOwners, ...(serviceNames === undefined ? [] : [serviceNames])];
}

function readLimits(fields: FieldReader): WriterLimits {
  const limits = { servicePrefixes: readTexts(fields), leaseOwners: readTexts(fields) };
  return fields.hasMore() ? { ...limits, serviceNames: readTexts(fields) } : limits;
}

function partsFields({ compare, success, failure }: TransactionParts): unknown[] {
  return [compare.map(comparisonFields), success.map(operationFields), failure.map(operationFields)];
}

function readParts(fields: FieldReader): TransactionParts {
  return {
    compare: readComparisons(fields),
    success: readOperations(fields),
    failure: readOperations(fields),
  };
}

function comparisonFields({ name, end, target, is, value }: Comparison): unknown[] {
  return [name, end ?? null, target, is, value];
}

function readComparisons(fields: FieldReader): Comparison[] {
  return fields.list("comparisons", (item) => item.nested("comparison", readComparison));
}

function readComparison(fields: FieldReader): Comparison {
  const range = readRange(fields);
  const target = fields.oneOf(["createRevision", "modRevision", "version", "lease", "value"]);
  const is = fields.oneOf(["=", "!=", "<", ">"]);
  if (target === "value") return { ...range, is, target, value: readValue(fields) };
  if (target === "lease") return { ...range, is, target, value: fields.text() };
  return { ...range, is, target, value: fields.integer() };
}

function readRange(fields: FieldReader): KeyRange {
  return { name: fields.text(), end: fields.textOrNull() ?? undefined };
}

function operationFields(operation: Operation): unknown[] {
  const { kind } = operation;
  switch (kind) {
    case "put": {
      const { name, numberedBy, value, lease, withBefore, instance } = operation;
      const described = instance === undefined ? null : describedFields(instance);
      return [kind, name, numberedBy ?? null, value ?? null, lease ?? null, withBefore === true, described];
    }
    case "delete":
      return [kind, operation.name, operation.end ?? null, operation.withBefore === true];
    case "read":
      return [kind, operation.name, operation.end ?? null, operation.limit ?? null];
    case "check":
      return [kind, operation.comparisons.map(comparisonFields)];
    case "branch":
      return [kind, partsFields(operation)];
  }
}

function readOperations(fields: FieldReader): Operation[] {
  return fields.list("operations", (item) => item.nested("operation", readOperation));
}

function readOperation(fields: FieldReader): Operation {
  const kind = fields.oneOf(["put", "delete", "read", "check", "branch"]);
  switch (kind) {
    case "put":
      return {
        kind,
        name: fields.text(),
        numberedBy: fields.textOrNull() ?? undefined,
        value: fields.isNull() ? undefined : readValue(fields),
        lease: fields.textOrNull() ?? undefined,
        withBefore: fields.boolean(),
        instance: fields.nestedOrNull("instance", readDescribed) ?? undefined,
      };
    case "delete":
      return { kind, ...readRange(fields), withBefore: fields.boolean() };
    case "read":
      return { kind, ...readRange(fields), limit: fields.integerOrNull() ?? undefined };
    case "check":
      return { kind, comparisons: readComparisons(fields) };
    case "branch":
      return { kind, ...fields.nested("branch", readParts) };
  }
}

function describedFields(instance: DescribedInstance): unknown[] {
  return [...instanceKeyFields(instance), declarationFields(instance.declared)];
}

function readDescribed(fields: FieldReader): DescribedInstance {
  return {
    namespace: fields.text(),
    service: fields.text(),
    id: fields.text(),
    declared: fields.nested("declaration", readDeclaration),
  };
}

// ------------------------------------------------------------------ writes of ZooKeeper's nodes

export function nodeWritesFields({ session, resumed, limits, writes }: NodeWrites): unknown[] {
  return [session, resumed, limits === undefined ? null : limitsFields(limits), writes.map(nodeWriteFields)];
}

export function readNodeWrites(fields: FieldReader): NodeWrites {
  return {
    kind: "nodeWrites",
    session: fields.text(),
    resumed: fields.integer(),
    limits: fields.nestedOrNull("limits", readLimits) ?? undefined,
    writes: fields.list("writes", (item) => item.nested("write", readNodeWrite)),
  };
}

function nodeWriteFields(write: NodeWrite): unknown[] {
  if (write.kind === "operations")
    return [write.kind, write.compare.map(comparisonFields), write.success.map(operationFields)];
  const { path, data, isSequential, isEphemeral, isContainer, accessList, replacesLease, instance } =
    write.node;
  const described = instance === undefined ? null : describedFields(instance);
  const node = [path, data, isSequential, isEphemeral, isContainer, accessList, replacesLease, described];
  return [write.kind, write.aclRevision, ...node];
}

function readNodeWrite(fields: FieldReader): NodeWrite {
  const kind = fields.oneOf(["create", "operations"]);
  if (kind === "create") return { kind, aclRevision: fields.integer(), node: readNewNode(fields) };
  return { kind, compare: readComparisons(fields), success: readOperations(fields) };
}

function readNewNode(fields: FieldReader): NewNode {
  return {
    path: fields.text(),
    data: fields.isNull() ? null : readValue(fields),
    isSequential: fields.boolean(),
    isEphemeral: fields.boolean(),
    isContainer: fields.boolean(),
    accessList: fields.isNull() ? null : readValue(fields),
    replacesLease: fields.textOrNull(),
    instance: fields.nestedOrNull("instance", readDescribed) ?? undefined,
  };
}

// ------------------------------------------------------------------ results

export function operationResultFields(result: OperationResult): unknown[] {
  const { kind } = result;
  switch (kind) {
    case "put":
      return [kind, factsFields(result.key), keyOrNull(result.before)];
    case "delete":
      return [kind, result.count, result.before.map(keyFields)];
    case "read":
      return [kind, result.keys.map(keyFields), result.count];
    case "check":
      return [kind];
    case "branch":
      return [kind, result.succeeded, result.results.map(operationResultFields)];
  }
}

export function readOperationResults(fields: FieldReader): OperationResult[] {
  return fields.list("results", (item) => item.nested("result", readOperationResult));
}

function readOperationResult(fields: FieldReader): OperationResult {
  const kind = fields.oneOf(["put", "delete", "read", "check", "branch"]);
  switch (kind) {
    case "put":
      return { kind, key: fields.nested("key", readFacts), before: fields.nestedOrNull("key", readKey) };
    case "delete":
      return { kind, count: fields.integer(), before: readKeys(fields) };
    case "read":
      return { kind, keys: readKeys(fields), count: fields.integer() };
    case "check":
      return { kind };
    case "branch":
      return { kind, succeeded: fields.boolean(), results: readOperationResults(fields) };
  }
}

function readKeys(fields: FieldReader): Key[] {
  return fields.list("keys", (item) => item.nested("key", readKey));
}
