/** Which of a connection's waiting requests share one command, and how many may. */

import { parentOf } from "../../state/keyspace/node-names.ts";
import type { Client } from "./client.ts";
import { operations } from "./operations.ts";
import type { Write } from "./writes.ts";

export interface WriteRequest {
  readonly by: Client;
  readonly bytes: number;
  /** Decides by this member's state, so it is called again for each attempt. A `multi` has several writes. */
  read(): readonly Write[];
}

/** The writes of each request in a command. */
export type Group = readonly (readonly Write[])[];

/** What became of a group. A request is settled when it has its result or its error. */
export type GroupOutcome =
  /** All its requests are settled. */
  | { readonly kind: "complete"; readonly settled: number }
  /** The command ended at the request after the settled ones. */
  | { readonly kind: "cutShort"; readonly settled: number }
  /** Its first request failed, or the command as a whole. */
  | { readonly kind: "refused" };

/**
 * The most requests in the next group. The writes after a refused one go to the log again, so groups shrink after a
 * refusal, and double with each full group that is complete. Without space, a delete then still works beside creates.
 */
export function nextGroupMax(groupMax: number, outcome: GroupOutcome): number {
  switch (outcome.kind) {
    case "complete":
      return outcome.settled === groupMax ? 2 * groupMax : groupMax;
    case "cutShort":
      return outcome.settled + 1;
    case "refused":
      return 1;
  }
}

/** The writes of the first requests that can be committed together. Throws the error of the first request. */
export function readGroup([first, ...later]: readonly WriteRequest[]): Group {
  const group = [first!.read()];
  const shown = new Map<string, number>();
  const deleted = new Set<string>();
  for (const request of later) {
    for (const write of group.at(-1)!) {
      if (write.operation === operations.delete) deleted.add(write.path);
      if (showsStat.has(write.operation) && !isSequential(write)) shown.set(write.path, write.operation);
    }
    const writes = readOrNull(request);
    if (writes === null || writes.some((one) => changesStat(one, shown) || readsOldNode(one, deleted))) break;
    group.push(writes);
  }
  return group;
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
