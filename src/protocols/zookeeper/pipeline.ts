/**
 * Commits the writes of one connection in their order. A client may send many without waiting. Those that have arrived
 * become one command, and the next command waits for its outcome: two commands could overtake each other on their way
 * to a new leader.
 */

import { timeouts } from "../../serving/limits.ts";
import { errorOfFailure } from "../../serving/writes/update.ts";
import type { TransactionResult } from "../../state/keyspace/commands.ts";
import { endsCommand } from "../../state/keyspace/node-writes.ts";
import { toZooKeeperError, ZooKeeperError } from "./errors.ts";
import { conflictOf, failureAt, submit, withResults, type DoneWrite } from "./write-command.ts";
import { nextGroupMax, readGroup, type Group, type GroupOutcome, type WriteRequest } from "./write-group.ts";

/** With this many requests or bytes waiting, the connection reads no further request. */
const waitingMax = { requests: 256, bytes: 1024 * 1024 };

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
      let outcome: GroupOutcome;
      try {
        outcome = await caller.update("ZooKeeper ACLs", this.#commit.bind(this, groupMax));
      } catch (error) {
        outcome = { kind: "refused" };
        if (toZooKeeperError(error) === null) this.#break(error);
        else this.#shift().reject(error);
      }
      groupMax = nextGroupMax(groupMax, outcome);
    }
    this.#isRunning = false;
  }

  /**
   * Settles up to `groupMax` requests. Throws the error of the first one, because `update` tries again after a conflict.
   * A later request with an error waits until it is first.
   */
  async #commit(groupMax: number): Promise<GroupOutcome> {
    const group = await this.#readPermittedGroup(groupMax);
    const { by } = this.#waiting[group.length - 1]!.request;
    let results: readonly TransactionResult[];
    try {
      results = await submit(by, group);
    } catch (error) {
      if (group.length === 1 || toZooKeeperError(error) === null) throw error;
      return { kind: "refused" };
    }
    for (const [i, result] of results.entries()) {
      if (!result.ok || endsCommand(result)) {
        if (i === 0) throw result.ok ? conflictOf(by) : errorOfFailure(result);
        return { kind: "cutShort", settled: i };
      }
      const { resolve, reject } = this.#shift();
      const [writes, session] = [group[i]!, by.session.name];
      if (result.failedCheck === null) resolve(withResults(writes, result.results, session));
      else reject(failureAt(writes, result.failedCheck, session));
    }
    return { kind: "complete", settled: group.length };
  }

  #break(error: unknown): void {
    this.#broken = { error };
    while (this.#waiting.length > 0) this.#shift().reject(error);
  }

  /** This member may lack the ACL that permits the first write. So it catches up before it refuses the write. */
  async #readPermittedGroup(groupMax: number): Promise<Group> {
    try {
      return readGroup(this.#first(groupMax));
    } catch (error) {
      if (!(error instanceof ZooKeeperError && error.name === "noAuth")) throw error;
    }
    const { caller } = this.#waiting[0]!.request.by;
    await caller.read({ consistency: "linearizable", waitMs: timeouts.writeMsDefault });
    return readGroup(this.#first(groupMax));
  }

  #first(count: number): readonly WriteRequest[] {
    return this.#waiting.slice(0, count).map(({ request }) => request);
  }

  #shift(): Waiting {
    const first = this.#waiting.shift()!;
    this.#bytes -= first.request.bytes;
    return first;
  }
}
