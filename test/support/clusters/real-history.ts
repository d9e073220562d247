/**
 * A process for tests of power failures on real files. It changes a folder step by step, and prints a line
 * when a step is acknowledged.
 *
 * Arguments: `member DIR CHUNKS` for the life of a member, `found DIR RECORDS` for restoring a cluster,
 * `backup FILE BYTES` for saving a backup.
 */

import * as fs from "node:fs";
import { pathToFileURL } from "node:url";
import type { SnapshotMeta } from "../../../src/cluster/raft/types.ts";
import { must } from "../../../src/base/lib/assert.ts";
import type { LogWrite } from "../../../src/cluster/replica/ports.ts";
import type { StateRecord } from "../../../src/state/common/record-format.ts";
import { createCluster, restoreAlone } from "../../../src/cluster/storage/disaster/new-cluster.ts";
import { saveBackup } from "../../../src/cluster/storage/disaster/backup-file.ts";
import { openMemberStorage, type OpenedStorage } from "../../../src/cluster/storage/open-member.ts";
import { baseAt, entriesFrom, membership } from "../../cluster/storage/machine.ts";
import { changesOf, recordOf, recordsIn, restoring } from "../values/records.ts";
import { ended } from "./storage-done.ts";

export const memberLimits = { segmentBytesMax: 2_000, watermarkLagEntries: 4 };
export const received: SnapshotMeta = { id: "s", ...baseAt(60, 3) };

export interface Step {
  readonly name: string;
  readonly run: (storage: OpenedStorage) => Promise<void>;
  /** The last log entry after this step, and the lowest index that the snapshot may have then. */
  readonly last: number;
  readonly snapshot: number;
}

/** What a member does to its folder. Each step is acknowledged before the next one begins. */
export function memberSteps(chunks: readonly Uint8Array[]): readonly Step[] {
  const persist = (write: Partial<LogWrite>) => (storage: OpenedStorage) =>
    ended((done) =>
      must(storage.log, "a member").persist(
        { hardState: null, truncateAfter: null, entries: [], ...write },
        done,
      ),
    );
  const snapshot = (index: number, term: number) => async (storage: OpenedStorage) => {
    const state = must(storage.state, "a member");
    const changes = changesOf(await recordsIn(state), [recordOf("applied", index)]);
    await ended((done) => state.write({ ...changes, base: baseAt(index, term), sync: true }, done));
    await ended((done) => must(storage.log, "a member").compact(baseAt(index, term), done));
  };
  return [
    { name: "promise", run: (storage) => storage.savePromise("c1"), last: 0, snapshot: 0 },
    { name: "join", run: (storage) => storage.join("c1", membership), last: 1, snapshot: 0 },
    {
      name: "entries",
      run: persist({ hardState: { term: 2, vote: "n2" }, entries: entriesFrom(2, 25, 2) }),
      last: 26,
      snapshot: 0,
    },
    { name: "more entries", run: persist({ entries: entriesFrom(27, 14, 2) }), last: 40, snapshot: 0 },
    { name: "a snapshot", run: snapshot(20, 2), last: 40, snapshot: 20 },
    { name: "a snapshot", run: (storage) => install(storage, chunks), last: 60, snapshot: 60 },
    {
      name: "entries after it",
      run: persist({ hardState: { term: 4, vote: "n1" }, entries: entriesFrom(61, 40, 4) }),
      last: 100,
      snapshot: 60,
    },
    { name: "a cut", run: persist({ truncateAfter: 90 }), last: 90, snapshot: 60 },
    { name: "another snapshot", run: snapshot(85, 4), last: 90, snapshot: 85 },
    { name: "a close", run: (storage) => storage.close(), last: 90, snapshot: 85 },
  ];
}

async function install(storage: OpenedStorage, chunks: readonly Uint8Array[]): Promise<void> {
  const sink = must(storage.state, "a member").receiveSnapshot(received);
  for (const chunk of chunks) await ended((done) => sink.write(chunk, done));
  await ended((done) => sink.commit((failure) => done(failure)));
  await ended((done) => must(storage.log, "a member").reset(baseAt(60, 3), false, done));
}

async function live(dir: string, chunksFile: string): Promise<void> {
  const chunks = (JSON.parse(fs.readFileSync(chunksFile, "utf8")) as string[]).map((text) =>
    Buffer.from(text, "base64"),
  );
  const storage = await openMemberStorage({ dir, memberId: "n1", limits: memberLimits });
  for (const step of memberSteps(chunks)) {
    await step.run(storage);
    // Written directly and not through a stream, so that the line is out before anything else happens.
    fs.writeSync(1, `${step.name}\n`);
  }
}

async function found(dir: string, recordsFile: string): Promise<void> {
  const texts = JSON.parse(fs.readFileSync(recordsFile, "utf8")) as [key: string, value: string][];
  const records = texts.map(([key, value]): StateRecord => [key, Buffer.from(value, "base64")]);
  const member = { id: "m1", peerUrl: "http://peer", clientUrl: "http://client" };
  await createCluster({ ...restoring, dir, member, records });
  fs.writeSync(1, "founded\n");
}

/** Replaces a member's data by an empty state, in its folder. */
async function replace(dir: string, recordsFile: string): Promise<void> {
  await found(dir, recordsFile);
  const member = { id: "m1", peerUrl: "http://peer", clientUrl: "http://client" };
  await restoreAlone({ ...restoring, dir, member, records: [] });
  fs.writeSync(1, "replaced\n");
}

async function save(file: string, bytesFile: string): Promise<void> {
  await saveBackup(partsOf(fs.readFileSync(bytesFile)), file);
  fs.writeSync(1, "saved\n");
}

/** In small parts, as a member sends them. */
export async function* partsOf(bytes: Buffer): AsyncGenerator<Uint8Array> {
  for (let from = 0; from < bytes.length; from += 16_384) yield bytes.subarray(from, from + 16_384);
}

const lives = { member: live, found, replace, backup: save };

const [, started = "", kind, dir = "", given = ""] = process.argv;
if (import.meta.url === pathToFileURL(started).href) await lives[kind as keyof typeof lives](dir, given);
