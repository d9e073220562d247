// What a store on disk syncs beyond LevelDB's own sync. A test cannot cut the power, so it notes the finished syncs.

import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { LevelStores } from "../../../src/cluster/storage/snapshot/level-stores.ts";
import type { RecordStore } from "../../../src/cluster/storage/snapshot/record-store.ts";
import { promiseOf, wait } from "../../../src/cluster/storage/steps.ts";
import { recordOf } from "../../support/values/records.ts";

const synced = vi.hoisted((): string[] => []);

vi.mock(import("../../../src/cluster/storage/disk/durable-path.ts"), async (importOriginal) => {
  const original = await importOriginal();
  const syncPath = async (path: string): Promise<void> => {
    await original.syncPath(path);
    synced.push(path);
  };
  return { ...original, syncPath };
});

function emptyStores() {
  const root = mkdtempSync(join(tmpdir(), "rollcall-sync-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  synced.length = 0;
  return { root, stores: new LevelStores(root) };
}

const write = (store: RecordStore, sync: boolean) =>
  promiseOf(wait((done) => store.write({ puts: [recordOf("a", 1)], deletes: [] }, sync, done)));
const close = (store: RecordStore) => promiseOf(wait((done) => store.close(done)));

test("a batch is reported durable only after LevelDB's previous log file and the name of its newest are synced", async () => {
  const { root, stores } = emptyStores();
  const store = await promiseOf(wait<RecordStore>((done) => stores.open(1, done)));
  onTestFinished(() => close(store));
  // A stand-in: LevelDB removes the real previous log file in the background, at a moment that a test cannot choose.
  const [folder, previous] = [join(root, "state.1"), join(root, "state.1", "000001.log")];
  writeFileSync(previous, "");
  expect(readdirSync(folder).filter((name) => name.endsWith(".log"))).toHaveLength(2);
  await write(store, true);
  expect(synced).toEqual(expect.arrayContaining([previous, folder]));
});

test("a received snapshot is reported published only after its files, their names and its own name are synced", async () => {
  const { root, stores } = emptyStores();
  const store = await promiseOf(wait<RecordStore>((done) => stores.createTemporary(1, done)));
  await write(store, false);
  await close(store);
  const temporary = join(root, "state.1.tmp");
  const files = readdirSync(temporary).map((name) => join(temporary, name));
  await promiseOf(wait((done) => stores.publish(1, done)));
  expect(synced).toEqual(expect.arrayContaining([...files, temporary, root]));
  expect(stores.list()).toEqual([1]);
});
