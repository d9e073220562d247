import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { must } from "../../../src/base/lib/assert.ts";
import { removeDamagedTables } from "../../../src/cluster/storage/snapshot/damaged-tables.ts";
import { LevelStores } from "../../../src/cluster/storage/snapshot/level-stores.ts";
import type { StateRecord } from "../../../src/state/common/record-format.ts";
import type { RecordStore } from "../../../src/cluster/storage/snapshot/record-store.ts";
import { promiseOf, wait } from "../../../src/cluster/storage/steps.ts";

let root = "";

beforeEach(() => {
  root = fs.mkdtempSync(join(tmpdir(), "rollcall-tables-"));
});

afterEach(() => {
  fs.rmSync(root, { recursive: true, force: true });
});

const records = Array.from({ length: 500 }, (_, i) => [`key-${i + 100}`, Buffer.from(`value ${i}`)] as const);

function open(): Promise<RecordStore> {
  return promiseOf(wait<RecordStore>((done) => new LevelStores(root).open(1, done)));
}

function close(store: RecordStore): Promise<void> {
  return promiseOf(wait((done) => store.close(done)));
}

/** Returns the path of a table with the records. */
async function writeTable(): Promise<string> {
  const store = await open();
  await promiseOf(wait((done) => store.write({ puts: records, deletes: [] }, true, done)));
  await close(store);
  // LevelDB moves its journal into a table when it opens.
  await close(await open());
  const name = fs.readdirSync(join(root, "state.1")).find((each) => each.endsWith(".ldb"));
  return join(root, "state.1", must(name, "a table"));
}

test("a table is removed when any of its bits has changed", async () => {
  const path = await writeTable();
  const whole = fs.readFileSync(path);
  expect(await removeDamagedTables(join(root, "state.1"))).toEqual([]);
  const footerBytes = 48;
  for (let at = 0; at < whole.length - footerBytes; at += 61) {
    const damaged = Buffer.from(whole);
    damaged.writeUInt8(whole.readUInt8(at) ^ (1 << (at % 8)), at);
    fs.writeFileSync(path, damaged);
    await removeDamagedTables(join(root, "state.1"));
    expect(fs.existsSync(path), `with a changed byte at ${at}`).toBe(false);
  }
});

test("a store without one of its tables does not open, and names the damaged file", async () => {
  const path = await writeTable();
  fs.truncateSync(path, 100);
  await expect(open()).rejects.toThrow(/^opening the state snapshot failed: damaged files: \d+\.ldb/);
});

test("a table that a crash has left half written does no harm", async () => {
  const whole = fs.readFileSync(await writeTable());
  fs.writeFileSync(join(root, "state.1/000099.ldb"), whole.subarray(0, 1000));
  const store = await open();
  const view = store.view();
  const read = await promiseOf(wait<readonly StateRecord[]>((done) => view.read("", 1_000_000, done)));
  view.close();
  expect(read.map(([key]) => key)).toEqual(records.map(([key]) => key));
  await close(store);
});
