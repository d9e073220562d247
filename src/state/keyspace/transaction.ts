/**
 * Applies a transaction. As in etcd, all comparisons come first, even those of nested branches. Then the operations
 * follow in order, and each sees the changes of those before it.
 */

import { codedFailure } from "../common/wording.ts";
import type { Transaction, TransactionResult, WriterLimits } from "./commands.ts";
import { failure, type Failure } from "../common/failure.ts";
import { isTrueForAll } from "./comparison.ts";
import { instanceOf } from "./described-instance.ts";
import { KeyChanges } from "./key-changes.ts";
import { bytesOf, type Keyspace, type KeyspaceContext } from "./keyspace.ts";
import { foreignLease, noSuchLease } from "./leases.ts";
import { keyspaceLimits } from "./limits.ts";
import type {
  Comparison,
  DeleteRange,
  Key,
  KeyFacts,
  KeyRange,
  Operation,
  OperationResult,
  Put,
  ReadRange,
  TransactionParts,
} from "./model.ts";
import { SequenceNumbers, withNumber } from "./sequence-numbers.ts";
import type { StoredKey } from "./stored-key.ts";
import { transactionFault } from "./transaction-fault.ts";
import { isInForce } from "../common/versions.ts";

export function applyTransaction(context: KeyspaceContext, command: Transaction): TransactionResult {
  const { state, keyspace } = context;
  const { commandVersion } = state.counters;
  const fault = transactionFault(command, commandVersion);
  if (fault !== null) return fault;
  const { session } = command;
  if (session !== undefined && keyspace.lease(session) === null) return noSuchLease(session);
  const changes = new KeyChanges(context);
  try {
    const { succeeded, results } = new Run(context, changes, command.limits).start(command);
    const tooLarge = changes.fault();
    if (tooLarge !== null) throw new Refused(tooLarge);
    changes.commit();
    const { revision } = state.counters;
    return { ok: true, kind: "transaction", revision, succeeded, results, failedCheck: null };
  } catch (error) {
    changes.undo();
    if (error instanceof Refused) return error.failure;
    if (!(error instanceof CheckFailed)) throw error;
    const { position: failedCheck } = error;
    const { revision } = state.counters;
    return { ok: true, kind: "transaction", revision, succeeded: false, results: [], failedCheck };
  }
}

/** Ends a transaction that is not allowed. */
class Refused extends Error {
  readonly failure: Failure;

  constructor(refusal: Failure) {
    super(refusal.detail);
    this.failure = refusal;
  }
}

/** Ends a transaction in which a check does not hold. */
class CheckFailed extends Error {
  /** The position of the check in its list of operations. */
  readonly position: number;

  constructor(position: number) {
    super(`the check at position ${position} does not hold`);
    this.position = position;
  }
}

/** One transaction while it is applied. */
class Run {
  readonly #context: KeyspaceContext;
  readonly #keyspace: Keyspace;
  readonly #changes: KeyChanges;
  readonly #limits: WriterLimits | undefined;
  /** Which branches are taken. */
  readonly #succeeded = new Map<TransactionParts, boolean>();
  readonly #numbers: SequenceNumbers | null;
  #visits = 0;
  #resultBytes = 0;
  #deleted = 0;

  constructor(context: KeyspaceContext, changes: KeyChanges, limits: WriterLimits | undefined) {
    this.#context = context;
    this.#keyspace = context.keyspace;
    this.#changes = changes;
    this.#limits = limits;
    const skips = isInForce("sequencesSkip", context.state.counters);
    this.#numbers = skips ? new SequenceNumbers((range) => this.#range(range)) : null;
  }

  start(branch: TransactionParts): Extract<OperationResult, { kind: "branch" }> {
    this.#compare(branch);
    return this.#branch(branch);
  }

  #compare(branch: TransactionParts): void {
    const succeeded = branch.compare.every((comparison) => this.#isTrue(comparison));
    this.#succeeded.set(branch, succeeded);
    for (const operation of succeeded ? branch.success : branch.failure)
      if (operation.kind === "branch") this.#compare(operation);
  }

  #branch(branch: TransactionParts): Extract<OperationResult, { kind: "branch" }> {
    const succeeded = this.#succeeded.get(branch) === true;
    const operations = succeeded ? branch.success : branch.failure;
    return {
      kind: "branch",
      succeeded,
      results: operations.map((one, position) => this.#operation(one, position)),
    };
  }

  #operation(operation: Operation, position: number): OperationResult {
    switch (operation.kind) {
      case "put":
        return this.#put(operation);
      case "delete":
        return this.#delete(operation);
      case "read":
        return this.#read(operation);
      case "check":
        if (operation.comparisons.every((comparison) => this.#isTrue(comparison))) return { kind: "check" };
        throw new CheckFailed(position);
      case "branch":
        return this.#branch(operation);
    }
  }

  #put(put: Put): OperationResult {
    const name = this.#nameOf(put);
    const before = this.#keyspace.keys.get(name);
    if (before === null && put.value === undefined)
      throw new Refused(failure("precondition_failed", "a key without a value must exist already"));
    const lease = put.lease ?? before?.lease ?? "";
    if (put.lease !== undefined && lease !== "" && this.#keyspace.lease(lease) === null)
      throw new Refused(failure("not_found", `there is no lease ${JSON.stringify(lease)}; grant one`));
    this.#mustBeAllowed(before, put.lease);
    const shown = put.withBefore === true && before !== null ? this.#addToResult(before) : null;
    const counts = isInForce("everyPutCounts", this.#context.state.counters);
    if (!counts && before !== null && isRenewal(put, before, lease)) {
      this.#changes.renew(lease);
      return { kind: "put", key: factsOf(before), before: shown };
    }
    // A copy, because on the leader it is part of a larger request.
    const value = put.value === undefined ? before!.value : new Uint8Array(put.value);
    const keepsInstance = put.value === undefined && put.lease === undefined;
    const described = put.instance ?? (keepsInstance ? "same" : "none");
    if (before === null && put.numberedBy === undefined) this.#numbers?.noteCreated(name);
    const key = this.#changes.put(name, { value, lease }, described, this.#numbers?.versionFor(name));
    return { kind: "put", key: factsOf(key), before: shown };
  }

  /** Throws unless the writer may change the key, and attach it to the lease. */
  #mustBeAllowed(key: StoredKey | null, lease = ""): void {
    if (this.#limits === undefined) return;
    const { servicePrefixes, serviceNames = [], leaseOwners } = this.#limits;
    const owner = this.#keyspace.lease(lease)?.owner ?? null;
    if (owner !== null && !leaseOwners.includes(owner)) throw new Refused(foreignLease(lease));
    const service = key === null ? undefined : instanceOf(this.#context, key)?.instance.service;
    if (service === undefined || serviceNames.includes(service)) return;
    if (servicePrefixes.some((prefix) => service.startsWith(prefix))) return;
    const reason = `the key announces an instance of ${JSON.stringify(service)}, which the token may not write`;
    throw new Refused(failure("forbidden", reason));
  }

  #nameOf({ name, numberedBy: counter }: Put): string {
    if (counter === undefined) return name;
    const version = this.#keyspace.keys.get(counter)?.version ?? 0;
    return this.#numbers?.take(name, counter, version) ?? withNumber(name, version);
  }

  #delete(operation: DeleteRange): OperationResult {
    if (isInForce("largeDeletes", this.#context.state.counters)) this.#mustHaveRoomToDelete(operation);
    const { name, end } = operation;
    const deleted = end === undefined ? [...this.#range(operation)] : this.#keyspace.keys.list(name, end);
    if (end !== undefined) this.#countVisits(deleted.length);
    for (const key of deleted) this.#mustBeAllowed(key);
    const before = operation.withBefore === true ? deleted.map((key) => this.#addToResult(key)) : [];
    this.#changes.delete(deleted);
    return { kind: "delete", count: deleted.length, before };
  }

  #mustHaveRoomToDelete({ name, end }: KeyRange): void {
    this.#deleted += end === undefined ? 1 : this.#keyspace.keys.count(name, end);
    if (this.#deleted <= keyspaceLimits.keysDeleted) return;
    throw new Refused(codedFailure("tooManyDeletes", [keyspaceLimits.keysDeleted]));
  }

  #read(operation: ReadRange): OperationResult {
    const { limit = Infinity } = operation;
    const keys: Key[] = [];
    let count = 0;
    for (const key of this.#range(operation)) {
      count += 1;
      if (count <= limit) keys.push(this.#addToResult(key));
    }
    return { kind: "read", keys, count };
  }

  #isTrue(comparison: Comparison): boolean {
    return isTrueForAll(comparison, this.#range(comparison));
  }

  #range({ name, end }: KeyRange): Iterable<StoredKey> {
    if (end !== undefined) return this.#visit(this.#keyspace.keys.range(name, end));
    const key = this.#keyspace.keys.get(name);
    if (key === null) return [];
    this.#countVisits(1);
    return [key];
  }

  *#visit(keys: Iterable<StoredKey>): Generator<StoredKey> {
    for (const key of keys) {
      this.#countVisits(1);
      yield key;
    }
  }

  #countVisits(count: number): void {
    this.#visits += count;
    if (this.#visits <= keyspaceLimits.keysVisited) return;
    throw new Refused(
      failure("too_large", `the transaction looks at more than ${keyspaceLimits.keysVisited} keys; split it`),
    );
  }

  #addToResult(key: Key): Key {
    this.#resultBytes += bytesOf(key);
    if (this.#resultBytes > keyspaceLimits.transactionBytes)
      throw new Refused(
        failure(
          "too_large",
          `the keys to be returned take more than ${keyspaceLimits.transactionBytes} bytes; ask for fewer`,
        ),
      );
    return key;
  }
}

function factsOf({
  name,
  createRevision,
  modRevision,
  version,
  lease,
  createdAt,
  modifiedAt,
}: Key): KeyFacts {
  return { name, createRevision, modRevision, version, lease, createdAt, modifiedAt };
}

/** Before version 4 of the commands an identical put on the key of an instance only renewed its lease. */
function isRenewal({ value, instance }: Put, before: StoredKey, lease: string): boolean {
  if (instance === undefined || before.incarnation === 0 || before.lease !== lease) return false;
  return value === undefined || Buffer.compare(before.value, value) === 0;
}
