/** Makes one command of a group of writes, and reads each request's outcome from its results. */

import { RollcallError } from "../../base/lib/errors.ts";
import { writerLimitsOf } from "../../serving/access/lease-owners.ts";
import { Conflict } from "../../serving/writes/update.ts";
import type { NodeWrite, TransactionResult } from "../../state/keyspace/commands.ts";
import type { OperationResult } from "../../state/keyspace/model.ts";
import { resumedName } from "../../state/keyspace/node-names.ts";
import { stepsToCreate } from "../../state/keyspace/node-writes.ts";
import { writerOf, type Client } from "./client.ts";
import type { Group } from "./write-group.ts";
import { WriteFailed, type Step, type Write } from "./writes.ts";

export interface DoneWrite {
  readonly write: Write;
  readonly results: readonly OperationResult[];
}

/** Nothing is written for a session that has ended or is continued elsewhere, not even a write that was on its way. */
export async function submit(
  { caller, session }: Client,
  group: Group,
): Promise<readonly TransactionResult[]> {
  const command = {
    kind: "nodeWrites",
    session: session.name,
    resumed: session.resumed,
    limits: writerLimitsOf(caller),
    writes: group.map((writes) => nodeWriteOf(writes, session.name)),
  } as const;
  return (await writerOf(caller).write(command)).results;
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

export function withResults(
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

export function failureAt(writes: readonly Write[], failedCheck: number, session: string): WriteFailed {
  const steps = writes.flatMap((write, position) =>
    stepsOf(write, session).map(({ error }) => ({ error, position })),
  );
  const { error = "runtimeInconsistency", position } = steps[failedCheck]!;
  return new WriteFailed(error, position);
}

/** For a write whose comparisons did not hold. */
export function conflictOf({ registry, session }: Client): RollcallError {
  // This member did not have the newest ACL. Now it has, so the request can be read again.
  if ((registry.key(resumedName(session.name))?.version ?? 0) === session.resumed)
    return new Conflict("conflict", "The ACL was changed concurrently.");
  // Like ZooKeeper, which ends the connection without a response.
  return new RollcallError("conflict", "The client has continued its session on another connection.");
}
