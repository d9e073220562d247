/**
 * Creates the data folder of a new cluster with one member, which begins with existing records: from a
 * backup, or from what is left after the loss of a majority. The cluster id is new, so that members of the
 * old cluster are refused. The revision leaps ahead, so that no client takes an older state for a newer one.
 */

import { randomUUID } from "node:crypto";
import * as fs from "node:fs/promises";
import { existsSync, readdirSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { must } from "../../raft/assert.ts";
import type { LogBase, Member, Membership } from "../../raft/types.ts";
import { checksumOf, RecordTotals, type StateRecord } from "../../../state/common/record-format.ts";
import { Machine } from "../../../state/machine/machine.ts";
import { continueAfterRestore, validTokens, type Restoration } from "../../../state/machine/restore.ts";
import { syncPath } from "../disk/durable-path.ts";
import { openMemberStorage, unfinishedRestore, type OpenedStorage } from "../open-member.ts";
import { StorageRefusal } from "../refusal.ts";
import { promiseOf, type DiskSteps, wait } from "../steps.ts";

/** How many records are written at once. */
const batchRecords = 10_000;

export interface NewCluster {
  /** Must be empty or missing. */
  readonly dir: string;
  readonly member: Omit<Member, "incarnation">;
  readonly records: readonly StateRecord[];
  readonly restoration: Restoration;
  /** Called after each batch with the number of records written so far. */
  readonly onWritten?: ((count: number) => void) | undefined;
}

export interface CreatedCluster {
  readonly clusterId: string;
  readonly revisionBefore: number;
  readonly revision: number;
  readonly instances: number;
  /** The names of the stored tokens that have not expired. */
  readonly tokens: readonly string[];
}

/**
 * After a crash, the folder is complete, or missing, or refused by a member. Throws StorageRefusal when it is not empty.
 */
export async function createCluster({
  dir,
  member,
  records,
  restoration,
  onWritten,
}: NewCluster): Promise<CreatedCluster> {
  mustBeEmpty(dir);
  const registry = Machine.load(records);
  const revisionBefore = registry.revision;
  continueAfterRestore(registry, restoration);
  const clusterId = randomUUID();
  const isInPlace = isVolume(dir);
  const unfinished = isInPlace ? join(dir, unfinishedRestore) : `${resolve(dir)}.unfinished`;
  await fs.rm(unfinished, { recursive: true, force: true });
  const storage = await openMemberStorage({ dir: unfinished, memberId: member.id });
  try {
    const membership = membershipOf({ ...member, incarnation: storage.identity.incarnation });
    await storage.join(clusterId, membership);
    const base = {
      // After the first entry, which `join` has written. Cluster time continues from the state's.
      last: { term: 1, index: 1 },
      clusterTime: registry.clusterTime,
      membership,
      membershipIndex: 1,
      lastGraceAt: -1,
    };
    await promiseOf(writeSnapshot(storage, registry, { records, onWritten }, base));
  } finally {
    await storage.close();
  }
  await (isInPlace ? moveFiles(unfinished, dir) : replaceFolder(unfinished, dir));
  const { revision, instanceCount: instances } = registry;
  return { clusterId, revisionBefore, revision, instances, tokens: validTokens(registry, restoration.nowMs) };
}

function mustBeEmpty(dir: string): void {
  if (
    !existsSync(dir) ||
    readdirSync(dir).every((name) => name === "lost+found" || name === unfinishedRestore)
  )
    return;
  throw new StorageRefusal(
    `${dir} is not empty, and a restore never overwrites data: name a folder that does not exist yet`,
  );
}

/** The root of a volume cannot be replaced by another folder. */
function isVolume(dir: string): boolean {
  if (!existsSync(dir)) return false;
  return existsSync(join(dir, "lost+found")) || statSync(dir).dev !== statSync(dirname(resolve(dir))).dev;
}

async function replaceFolder(from: string, dir: string): Promise<void> {
  await fs.rm(dir, { recursive: true, force: true });
  await fs.rename(from, dir);
  await syncPath(dirname(dir));
}

async function moveFiles(from: string, dir: string): Promise<void> {
  for (const name of readdirSync(from)) await fs.rename(join(from, name), join(dir, name));
  await syncPath(dir);
  await fs.rmdir(from);
  await syncPath(dir);
}

function membershipOf(member: Member): Membership {
  return { voters: [member.id], outgoing: [], learners: [], members: [member] };
}

/** First the records, then what the restore has changed. Then the log begins after them. */
function* writeSnapshot(
  storage: OpenedStorage,
  registry: Machine,
  { records, onWritten }: Pick<NewCluster, "records" | "onWritten">,
  base: LogBase,
): DiskSteps {
  const state = must(storage.state, "a member has a state snapshot");
  const log = must(storage.log, "a member has a log");
  const totals = new RecordTotals();
  for (let from = 0; from < records.length; from += batchRecords) {
    const puts = records.slice(from, from + batchRecords);
    for (const [, bytes] of puts) totals.add(checksumOf(bytes));
    yield* wait((done) => state.write({ puts, deletes: [], totals, base, sync: false }, done));
    onWritten?.(from + puts.length);
  }
  const changes = registry.takeChanges();
  yield* wait((done) => state.write({ ...changes, base, sync: true }, done));
  yield* wait((done) => log.compact(base, done));
}
