/**
 * Commits the writes of one connection in their order. A client may send many without waiting. Those that have arrived
 * become one command, and the next command waits for its outcome: two commands could overtake each other on their way
 * to a new leader.
 */

import { RollcallError } from "../../base/lib/errors.ts";
import { writerLimitsOf } from "../../serving/lease-owners.ts";
import { timeouts } from "../../serving/limits.ts";
import { Conflict, errorOfFailure } from "../../serving/update.ts";
import { isInForce } from "../../state/common/versions.ts";
import type { NodeWrite, TransactionResult } from "../../state/keyspace/commands.ts";
import type { OperationResult } from "../../state/keyspace/model.ts";
import { parentOf, resumedName } from "../../state/keyspace/node-names.ts";
import { endsCommand, stepsToCreate, transactionOf } from "../../state/keyspace/node-writes.ts";
import { writerOf, type Client } from "./client.ts";
import { toZooKeeperError, ZooKeeperError } from "./errors.ts";
import { operations } from "./operations.ts";
import { WriteFailed, type Step, type Write } from "./writes.ts";

/** With this many requests or bytes waiting, the connection reads no further request. */
const waitingMax = { requests: 256, bytes: 1024 * 1024 };

export interface WriteRequest {
  readonly by: Client;
  readonly bytes: number;
  /** Decides by this member's state, so it is called again for each attempt. A `multi` has several writes. */
  read(): readonly Write[];
}

export interface DoneWrite {
  readonly write: Write;
  readonly results: readonly OperationResult[];
}

interface Waiting extends PromiseWithResolvers<readonly DoneWrite[]> {
  readonly request: WriteRequest;
}

export class Pipeline {
  readonly #waiting: Waiting[] = [];
  #bytes = 0;
  #isRunning = false;
  /** A write may be lost, so no later one may be committed. */
  #broken: { readonly error: unknown } | null = null;

  get isFull(): boolean {
    return this.#waiting.length >= waitingMax.requests || this.#bytes >= waitingMax.bytes;
  }

  /** Carries out all writes of the request, or none. Rejects with a ZooKeeperError or a RollcallError. */
  add(request: WriteRequest): Promise<readonly DoneWrite[]> {
    if (this.#broken !== null) throw this.#broken.error;
    const { promise, resolve, reject } = Promise.withResolvers<readonly DoneWrite[]>();
    this.#waiting.push({ request, promise, resolve, reject });
    this.#bytes += request.bytes;
    // After the other requests that have arrived with this one.
    if (!this.#isRunning) process.nextTick(() => void this.#run());
    this.#isRunning = true;
    return promise;
  }

  async #run(): Promise<void> {
    let groupMax = Infinity;
    while (this.#waiting.length > 0) {
      const { caller } = this.#waiting[0]!.request.by;
      try {
        groupMax = await caller.update("ZooKeeper ACLs", this.#commit.bind(this, groupMax));
      } catch (error) {
        groupMax = 1;
        if (toZooKeeperError(error) === null) this.#break(error);
        else this.#shift().reject(error);
      }
    }
    this.#isRunning = false;
  }

  /**
   * Settles up to `groupMax` requests, and throws the error of the first one. A later one with an error waits until it
   * is first.
   *
   * Resolves with the next `groupMax`. The writes after a refused one go to the log again, so it falls after a refusal,
   * and doubles with each full command that is carried out. Without space, a delete then still works beside creates.
   */
  async #commit(groupMax: number): Promise<number> {
    const group = await this.#readPermittedGroup(groupMax);
    const { by } = this.#waiting[group.length - 1]!.request;
    let results: readonly TransactionResult[];
    try {
      results = await submit(by, group);
    } catch (error) {
      if (group.length === 1 || toZooKeeperError(error) === null) throw error;
      return 1;
    }
    for (const [i, result] of results.entries()) {
      if (!result.ok || endsCommand(result)) {
        if (i === 0) throw result.ok ? conflictOf(by) : errorOfFailure(result);
        return i + 1;
      }
      const { resolve, reject } = this.#shift();
      const [writes, session] = [group[i]!, by.session.name];
      if (result.failedCheck === null) resolve(withResults(writes, result.results, session));
      else reject(failureAt(writes, result.failedCheck, session));
    }
    return group.length === groupMax ? 2 * groupMax : groupMax;
  }

  #break(error: unknown): void {
    this.#broken = { error };
    while (this.#waiting.length > 0) this.#shift().reject(error);
  }

  /** This member may lack the ACL that permits the first write. So it catches up before it refuses the write. */
  async #readPermittedGroup(groupMax: number): Promise<readonly (readonly Write[])[]> {
    try {
      return this.#readGroup(groupMax);
    } catch (error) {
      if (!(error instanceof ZooKeeperError && error.name === "noAuth")) throw error;
    }
    const { caller } = this.#waiting[0]!.request.by;
    await caller.read({ consistency: "linearizable", waitMs: timeouts.writeMsDefault });
    return this.#readGroup(groupMax);
  }

  /** The writes of the first requests that can be committed together. */
  #readGroup(groupMax: number): readonly (readonly Write[])[] {
    const { request: first } = this.#waiting[0]!;
    const group = [first.read()];
    if (!isInForce("nodeWrites", first.by.registry)) return group;
    const shown = new Map<string, number>();
    const deleted = new Set<string>();
    for (const { request } of this.#waiting.slice(1, groupMax)) {
      for (const write of group.at(-1)!) {
        if (write.operation === operations.delete) deleted.add(write.path);
        if (showsStat.has(write.operation) && !isSequential(write)) shown.set(write.path, write.operation);
      }
      const writes = readOrNull(request);
      if (writes === null || writes.some((one) => changesStat(one, shown) || readsOldNode(one, deleted)))
        break;
      group.push(writes);
    }
    return group;
  }

  #shift(): Waiting {
    const first = this.#waiting.shift()!;
    this.#bytes -= first.request.bytes;
    return first;
  }
}

/** The writes before a request may allow what this member's state refuses now. */
function readOrNull(request: WriteRequest): readonly Write[] | null {
  try {
    return request.read();
  } catch {
    return null;
  }
}

/** Their response has a `Stat`, which is read from the state after the whole command. */
const showsStat = new Set<number>([
  operations.create2,
  operations.createContainer,
  operations.setData,
  operations.setAcl,
]);

/** Its path is only the start of the new node's name. */
function isSequential({ change }: Write): boolean {
  return "isSequential" in change && change.isSequential;
}

/** `setData` reads the lease and the drain of its node. So it cannot share a batch with an earlier delete of that path. */
function readsOldNode({ operation, path }: Write, deleted: ReadonlySet<string>): boolean {
  return operation === operations.setData && deleted.has(path);
}

/** `shown`: by path, the last operation that shows its `Stat`. The versions of the data come from a write's own result. */
function changesStat({ operation, path }: Write, shown: ReadonlyMap<string, number>): boolean {
  if (operation === operations.setData) return shown.get(path) === operations.setAcl;
  return shown.has(path) || shown.has(parentOf(path));
}

/** Nothing is written for a session that has ended or is continued elsewhere, not even a write that was on its way. */
async function submit(
  { caller, registry, session }: Client,
  group: readonly (readonly Write[])[],
): Promise<readonly TransactionResult[]> {
  const command = {
    kind: "nodeWrites",
    session: session.name,
    resumed: session.resumed,
    limits: writerLimitsOf(caller),
    writes: group.map((writes) => nodeWriteOf(writes, session.name)),
  } as const;
  const writer = writerOf(caller);
  if (isInForce("nodeWrites", registry)) return (await writer.write(command)).results;
  return [await writer.write(transactionOf(command, command.writes[0]!))];
}

function nodeWriteOf(writes: readonly Write[], session: string): NodeWrite {
  const [first] = writes;
  if (writes.length === 1 && "isSequential" in first!.change)
    return { kind: "create", node: first!.change, aclRevision: first!.permit.value };
  return {
    kind: "operations",
    compare: writes.map(({ permit }) => permit).filter(({ name }, i, all) => name !== all[i - 1]?.name),
    success: writes.flatMap((write) => stepsOf(write, session).map(({ operation }) => operation)),
  };
}

function stepsOf({ change }: Write, session: string): readonly Step[] {
  return "isSequential" in change ? stepsToCreate(change, session) : change;
}

function withResults(
  writes: readonly Write[],
  results: readonly OperationResult[],
  session: string,
): readonly DoneWrite[] {
  if (writes.length === 1) return [{ write: writes[0]!, results }];
  let end = 0;
  return writes.map((write) => ({
    write,
    results: results.slice(end, (end += stepsOf(write, session).length)),
  }));
}

function failureAt(writes: readonly Write[], failedCheck: number, session: string): WriteFailed {
  const steps = writes.flatMap((write, position) =>
    stepsOf(write, session).map(({ error }) => ({ error, position })),
  );
  const { error = "runtimeInconsistency", position } = steps[failedCheck]!;
  return new WriteFailed(error, position);
}

/** For a write whose comparisons did not hold. */
function conflictOf({ registry, session }: Client): RollcallError {
  // This member did not have the newest ACL. Now it has, so the request can be read again.
  if ((registry.key(resumedName(session.name))?.version ?? 0) === session.resumed)
    return new Conflict("conflict", "The ACL was changed concurrently.");
  // Like ZooKeeper, which ends the connection without a response.
  return new RollcallError("conflict", "The client has continued its session on another connection.");
}
