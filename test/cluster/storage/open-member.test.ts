// Data folders on a real disk, with LevelDB.

import { spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { must } from "../../../src/base/lib/assert.ts";
import type { LogWrite, StateBatch, StateSnapshot } from "../../../src/cluster/replica/ports.ts";
import { makeDurablePath } from "../../../src/cluster/storage/disk/durable-path.ts";
import { inspectFolder } from "../../../src/cluster/storage/disaster/inspect.ts";
import { openMemberStorage, type OpenedStorage } from "../../../src/cluster/storage/open-member.ts";
import { storageFormat } from "../../../src/cluster/storage/identity.ts";
import { StorageRefusal } from "../../../src/cluster/storage/refusal.ts";
import { collectGarbage } from "../../../src/cluster/runtime/memory.ts";
import { seededRandom } from "../../support/random.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { anEntry, baseAt, entriesFrom, membership, plainEntry } from "./machine.ts";
import { changesOf, contentsOf as recordsOf, recordOf, recordsIn } from "../../support/values/records.ts";
import { ended } from "../../support/clusters/storage-done.ts";

let dir = "";

beforeEach(() => {
  dir = join(fs.mkdtempSync(join(tmpdir(), "rollcall-storage-")), "data");
});

afterEach(() => {
  fs.rmSync(join(dir, ".."), { recursive: true, force: true });
});

function open(memberId = "n1"): Promise<OpenedStorage> {
  return openMemberStorage({ dir, memberId });
}

async function newMember(): Promise<OpenedStorage> {
  const storage = await open();
  await storage.join("c1", membership);
  return storage;
}

function persist(storage: OpenedStorage, change: Partial<LogWrite>): Promise<void> {
  const write = { hardState: null, truncateAfter: null, entries: [], ...change };
  return ended((done) => must(storage.log, "a member").persist(write, done));
}

async function writeSnapshot(storage: OpenedStorage, batch: Partial<StateBatch>): Promise<void> {
  const { puts = [], deletes = [], base = baseAt(1, 1), sync = true } = batch;
  const state = must(storage.state, "a member");
  const changes = changesOf(await recordsIn(state), puts, deletes);
  await ended((done) => state.write({ ...changes, base, sync }, done));
}

test("an empty folder becomes a member of a cluster once, and keeps its incarnation", async () => {
  const first = await open();
  expect(first.recovered).toBe(null);
  expect(first.read()).toMatchObject({ clusterId: null, promisedClusterId: null });
  await first.savePromise("c1");
  await first.close();

  const second = await open();
  expect(second.read()).toEqual({ ...first.read(), promisedClusterId: "c1" });
  await second.join("c1", membership);
  expect(second.recovered?.boot.entries).toHaveLength(1);
  await second.close();

  const third = await open();
  expect(third.read()).toMatchObject({ clusterId: "c1", incarnation: first.read().incarnation });
  expect(third.recovered?.boot).toMatchObject({ hardState: { term: 1, vote: null }, recovering: false });
  await third.close();
});

test("a member that joins a running cluster begins with an empty log", async () => {
  const storage = await open();
  await storage.join("c1", null);
  await storage.close();
  const again = await open();
  expect(again.recovered?.boot).toMatchObject({
    hardState: { term: 0, vote: null },
    entries: [],
    recovering: false,
  });
  await again.close();
});

test("a restart finds log and snapshot, and reports their size", async () => {
  const storage = await newMember();
  await persist(storage, { hardState: { term: 2, vote: "n1" }, entries: entriesFrom(2, 2_000, 2) });
  const puts = Array.from({ length: 3_000 }, (_, i) => recordOf(`instance/default/web/${i}`, i));
  await writeSnapshot(storage, { puts, base: baseAt(1_500, 2) });
  await writeSnapshot(storage, {
    puts: [recordOf("z", 1)],
    deletes: ["instance/default/web/7"],
    base: baseAt(1_501, 2),
    sync: false,
  });
  await storage.close();

  const again = await open();
  expect(again.report).toMatchObject({
    records: 3_000,
    appliedIndex: 1_501,
    lastIndex: 2_001,
    entries: 2_001,
    segments: 1,
    damage: [],
    recovering: null,
  });
  const { boot, snapshot } = must(again.recovered, "a member");
  expect(boot.entries.slice(1).map(plainEntry)).toEqual(entriesFrom(2, 2_000, 2).map(plainEntry));
  const gone = "instance/default/web/7";
  const expected = [...puts.filter(([key]) => key !== gone), recordOf("z", 1)];
  expect(recordsOf(snapshot.records)).toEqual(recordsOf(expected));
  await again.close();
});

test("the contents of a folder can be freed while it stays open", async () => {
  const storage = await newMember();
  await persist(storage, { entries: entriesFrom(2, 100, 1) });
  await writeSnapshot(storage, { puts: [recordOf("instance/default/web/1", 1)], base: baseAt(50, 1) });
  await storage.close();

  const again = await open();
  const read = readBy(again);
  again.forgetRecovered();
  const left = await waitFor(
    () => {
      collectGarbage();
      const present = read.filter((one) => one.deref() !== undefined);
      return present.length === 0 && present;
    },
    { what: "snapshot and entries are garbage" },
  );
  expect(left).toEqual([]);
  await again.close();
});

/** A function of its own, so that the test keeps no reference. */
function readBy(storage: OpenedStorage): readonly WeakRef<object>[] {
  const { boot, snapshot } = must(storage.recovered, "a member");
  return [snapshot.records, must(boot.entries.at(-1), "the newest entry")].map((one) => new WeakRef(one));
}

test("an incomplete last write is removed, and the log continues there", async () => {
  const storage = await newMember();
  await persist(storage, { entries: entriesFrom(2, 3, 1) });
  await storage.close();
  const segment = join(dir, "wal/0000000001.wal");
  const whole = fs.statSync(segment).size;
  fs.appendFileSync(segment, "half a group");

  const again = await open();
  expect(again.report).toMatchObject({ tornBytes: 12, damage: [], recovering: null });
  expect(fs.statSync(segment).size).toBe(whole);
  await persist(again, { entries: [anEntry(5, 1)] });
  await again.close();
  const last = await open();
  expect(last.report).toMatchObject({ tornBytes: 0, entries: 5 });
  await last.close();
});

test("only the owner can read the files", async () => {
  const storage = await newMember();
  await persist(storage, { entries: entriesFrom(2, 3, 1) });
  await storage.close();
  for (const file of ["watermark", "identity.json", "wal/0000000001.wal"])
    expect(fs.statSync(join(dir, file)).mode & 0o777, `mode of ${file}`).toBe(0o600);
  for (const folder of [".", "wal", "lock", "state.1"])
    expect(fs.statSync(join(dir, folder)).mode & 0o777, `mode of ${folder}`).toBe(0o700);
});

test("a folder of another member is refused in one sentence", async () => {
  await (await newMember()).close();
  await expect(open("n2")).rejects.toThrow(StorageRefusal);
  await expect(open("n2")).rejects.toThrow(
    "belongs to member n1, as identity.json says, and n2 cannot use it",
  );
  // The log alone is enough.
  fs.rmSync(join(dir, "identity.json"));
  await expect(open("n2")).rejects.toThrow("belongs to member n1, as the log says");
});

test("files of two clusters in one folder are refused", async () => {
  await (await newMember()).close();
  const other = { dir: `${dir}-2`, memberId: "n1" };
  const second = await openMemberStorage(other);
  await second.join("c2", membership);
  await second.close();
  fs.copyFileSync(join(other.dir, "identity.json"), join(dir, "identity.json"));
  await expect(open()).rejects.toThrow(/mixes files of two different members/);
});

test.each([
  ["an earlier", storageFormat - 1],
  ["a newer", storageFormat + 1],
])("a folder of %s format is refused, and not touched", async (whose, format) => {
  await (await newMember()).close();
  const path = join(dir, "identity.json");
  const text = fs
    .readFileSync(path, "utf8")
    .replace(`"formatVersion": ${storageFormat}`, `"formatVersion": ${format}`);
  fs.writeFileSync(path, text);
  // The lock is a LevelDB, which changes its files when it is taken.
  const withoutLock = (): unknown => [...contentsOf(dir)].filter(([file]) => !file.startsWith("lock"));
  const before = withoutLock();
  const opening = open();
  await expect(opening).rejects.toThrow(StorageRefusal);
  await expect(opening).rejects.toThrow(`the data folder has format ${format} (identity.json)`);
  await expect(opening).rejects.toThrow(`start the member with ${whose} version`);
  expect(withoutLock()).toEqual(before);
});

test("a damaged identity.json is restored from the log, and refused without one", async () => {
  const storage = await open();
  await storage.close();
  fs.writeFileSync(join(dir, "identity.json"), "{}");
  await expect(open()).rejects.toThrow(/identity.json is damaged/);

  fs.rmSync(join(dir, "identity.json"));
  const member = await newMember();
  const before = member.read();
  await member.close();
  fs.writeFileSync(join(dir, "identity.json"), "{}");
  const again = await open();
  expect(again.report).toMatchObject({ identityRestored: true, recovering: null });
  expect(again.read()).toMatchObject({ clusterId: "c1", incarnation: before.incarnation });
  await again.close();
});

test("only one process can use a folder, and another one can after kill -9", async () => {
  const program = `
    import { openMemberStorage } from ${JSON.stringify(new URL("../../../src/cluster/storage/open-member.ts", import.meta.url).href)};
    await openMemberStorage({ dir: ${JSON.stringify(dir)}, memberId: "n1" });
    console.log("open");
    setInterval(() => {}, 1000);`;
  const child = spawn(process.execPath, ["--input-type=module-typescript", "--eval", program], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  try {
    await once(child.stdout, "data");
    await expect(open()).rejects.toThrow(/is in use by another process/);
  } finally {
    const exit = once(child, "exit");
    child.kill("SIGKILL");
    await exit;
  }
  const storage = await open();
  await expect(open()).rejects.toThrow(/is in use by another process/);
  await storage.close();
});

test("a damaged or lost LevelDB is rebuilt from the log", async () => {
  const harms: readonly (readonly [string, (folder: string) => void])[] = [
    ["a flipped byte in a table", (folder) => flipByte(folder, ".ldb")],
    ["a flipped byte in the journal", (folder) => flipByte(folder, ".log")],
    ["a list of tables that is empty", (folder) => emptyFiles(folder, /^MANIFEST/)],
    ["everything gone", (folder) => fs.rmSync(folder, { recursive: true })],
  ];
  for (const [name, harm] of harms) {
    const storage = await newMember();
    await persist(storage, { entries: entriesFrom(2, 50, 1) });
    const puts = Array.from({ length: 500 }, (_, i) => recordOf(`key-${i}`, `value ${i}`));
    await writeSnapshot(storage, { puts, base: baseAt(40, 1) });
    await storage.close();
    // LevelDB moves its journal into a table when it opens.
    if (name.includes("table")) await (await open()).close();

    harm(join(dir, "state.1"));
    const again = await open();
    const { boot, snapshot } = must(again.recovered, "a member");
    expect([...snapshot.records], `with ${name}`).toEqual([]);
    expect(boot, `with ${name}`).toMatchObject({ appliedIndex: 0, recovering: false });
    expect(boot.entries, `with ${name}`).toHaveLength(51);
    await again.close();
    fs.rmSync(dir, { recursive: true });
  }
});

test("when any byte of LevelDB changes, the snapshot is complete, an earlier one, or not used (long)", async () => {
  const seed = Number(process.env["SEED"] ?? 1);
  const random = seededRandom(seed);
  const storage = await newMember();
  await persist(storage, { entries: entriesFrom(2, 50, 1) });
  const first = Array.from({ length: 400 }, (_, i) => recordOf(`key-${i}`, `first ${i}`));
  const second = first.slice(0, 200).map(([key]) => recordOf(key, "second"));
  await writeSnapshot(storage, { puts: first, base: baseAt(20, 1) });
  await writeSnapshot(storage, { puts: second, deletes: ["key-300"], base: baseAt(40, 1) });
  await storage.close();
  const early = recordsOf(first);
  const late = recordsOf([...first, ...second].filter(([key]) => key !== "key-300"));
  const expected = new Map<number, ReadonlyMap<string, string>>([
    [0, new Map()],
    [20, early],
    [40, late],
  ]);

  const healthy = `${dir}-healthy`;
  fs.cpSync(dir, healthy, { recursive: true });
  for (let i = 0; i < 40; i += 1) {
    fs.rmSync(dir, { recursive: true });
    fs.cpSync(healthy, dir, { recursive: true });
    // In half of the cases the journal is moved into a table first.
    if (i % 2 === 0) await (await open()).close();
    const files = fs.readdirSync(join(dir, "state.1")).filter((name) => !/^LO(?:G|CK)/.test(name));
    const file = join(dir, "state.1", must(files[Math.floor(random() * files.length)], "a file"));
    const where = `replay: SEED=${seed} npm run unit -- open-member (${file}, ${i})`;
    changeByte(file, random);
    const again = await open();
    const { boot, snapshot } = must(again.recovered, "a member");
    expect(boot.recovering, `at ${where}`).toBe(false);
    expect(recordsOf(snapshot.records), `at ${where}`).toEqual(expected.get(boot.appliedIndex));
    await again.close();
  }
});

test("a snapshot is sent to another member in chunks, and replaces the one there", async () => {
  const storage = await newMember();
  const puts = Array.from({ length: 6_000 }, (_, i) => recordOf(`key-${i}`, `value ${i} ${"x".repeat(200)}`));
  await persist(storage, { entries: entriesFrom(2, 50, 1) });
  await writeSnapshot(storage, { puts, base: baseAt(40, 1) });
  const chunks = await chunksOf(storage, async () => {
    // Later writes do not belong to the snapshot.
    await writeSnapshot(storage, { puts: [recordOf("later", 1)], base: baseAt(41, 1) });
  });
  expect(chunks.length).toBeGreaterThan(4);
  for (const chunk of chunks) expect(chunk.length).toBeLessThan(300 * 1024);
  await storage.close();

  const receiver = await openMemberStorage({ dir: `${dir}-2`, memberId: "n2" });
  await receiver.join("c1", null);
  const sink = must(receiver.state, "a member").receiveSnapshot({ id: "s-1", ...baseAt(40, 1) });
  for (const chunk of chunks) await ended((done) => sink.write(chunk, done));
  const snapshot = await new Promise<StateSnapshot | null>((resolve, reject) => {
    sink.commit((failure, result) =>
      failure === null ? resolve(result) : reject(new Error(failure.message)),
    );
  });
  expect(recordsOf(snapshot?.records ?? [])).toEqual(recordsOf(puts));
  await ended((done) => must(receiver.log, "a member").reset(baseAt(40, 1), false, done));
  await writeSnapshot(receiver, {
    puts: [recordOf("key-1", "new")],
    deletes: ["key-2"],
    base: baseAt(40, 1),
  });
  await receiver.close();

  const again = await openMemberStorage({ dir: `${dir}-2`, memberId: "n2" });
  expect(again.report).toMatchObject({
    records: 5_999,
    appliedIndex: 40,
    lastIndex: 40,
    damage: [],
    recovering: null,
  });
  expect(fs.readdirSync(`${dir}-2`).filter((name) => name.startsWith("state"))).toEqual(["state.2"]);
  await again.close();
});

test("members that start at the same time create their folders and common parents, for this user only", async () => {
  const paths = ["a", "b", "c"].map((name) => join(dir, "shared", "deeper", name));
  await Promise.all(paths.map((path) => makeDurablePath(path)));
  for (const path of [dir, ...paths]) expect(fs.statSync(path).mode & 0o777).toBe(0o700);
  const file = join(dir, "file");
  fs.writeFileSync(file, "");
  await expect(makeDurablePath(file)).rejects.toMatchObject({ code: "EEXIST" });
  await expect(makeDurablePath(join(file, "below"))).rejects.toMatchObject({ code: "ENOTDIR" });
});

test("a start ends with a sentence where no folder can be created, and does not hang", async () => {
  await expect(openMemberStorage({ dir: "/proc/rollcall/data", memberId: "n1" })).rejects.toThrow(/\/proc\b/);
});

test("inspect describes a folder and changes nothing in it", async () => {
  const storage = await newMember();
  await persist(storage, { hardState: { term: 4, vote: "n3" }, entries: entriesFrom(2, 3, 4) });
  await writeSnapshot(storage, { puts: [recordOf("instance/default/web/a1", 1)], base: baseAt(2, 4) });
  await storage.close();
  const before = contentsOf(dir);
  const lines = await inspectFolder({ dir, entriesMax: 2 });
  expect(contentsOf(dir)).toEqual(before);
  expect(lines[0]).toMatch(/^member n1 of cluster c1, incarnation [0-9a-f]{16}, folder format 4$/);
  expect(lines).toContain("hard state: term 4, voted for n3");
  expect(lines.join("\n")).toMatch(/^state snapshot: state.1 at 2@4, 1 record, \d+ bytes$/m);
  expect(lines).toContain("the next start begins with the snapshot at 2@4 and 4 entries after 0@0");
  expect(lines).toContain("damage: none found");
  // The records and entries of this test are not those of a registry.
  expect(lines.join("\n")).toMatch(/^after the whole log: what the folder holds cannot be applied: /m);
  expect(lines.filter((line) => /^ {2}\d+@\d+ /.test(line))).toHaveLength(2);

  flipByte(join(dir, "wal"), ".wal");
  const damaged = (await inspectFolder({ dir })).join("\n");
  expect(damaged).toMatch(/damage: .*wal/);
  expect(damaged).toMatch(/the next start begins with .*; the member does not vote until/);
});

test("inspect refuses a folder that is no member's", async () => {
  fs.mkdirSync(dir, { recursive: true });
  fs.writeFileSync(join(dir, "notes.txt"), "mine");
  await expect(inspectFolder({ dir })).rejects.toThrow(/is not a member's data folder/);
});

async function chunksOf(
  storage: OpenedStorage,
  meanwhile: () => Promise<void>,
): Promise<readonly Uint8Array[]> {
  const state = must(storage.state, "a member");
  const source = await new Promise<Parameters<Parameters<typeof state.openSnapshot>[0]>[1]>(
    (resolve, reject) => {
      state.openSnapshot((failure, opened) =>
        failure === null ? resolve(opened) : reject(new Error(failure.message)),
      );
    },
  );
  const read = (position: number): Promise<Uint8Array | null> =>
    new Promise((resolve, reject) => {
      must(source, "there is a snapshot").read(position, (failure, chunk) =>
        failure === null ? resolve(chunk) : reject(new Error(failure.message)),
      );
    });
  const chunks: Uint8Array[] = [];
  for (let chunk = await read(0); chunk !== null; chunk = await read(chunks.length)) {
    if (chunks.length === 1) await meanwhile();
    chunks.push(chunk);
  }
  // Each chunk can be read again, also after the last one.
  expect(await read(1)).toEqual(chunks[1]);
  expect(await read(chunks.length + 3)).toBe(null);
  source?.close();
  return chunks;
}

/** Changes a byte in the middle of the largest file with that ending. */
function flipByte(folder: string, ending: string): void {
  const [name] = fs
    .readdirSync(folder)
    .filter((each) => each.endsWith(ending))
    .toSorted((a, b) => fs.statSync(join(folder, b)).size - fs.statSync(join(folder, a)).size);
  const path = join(folder, must(name, `a file that ends in ${ending}`));
  const bytes = fs.readFileSync(path);
  const middle = Math.floor(bytes.length / 2);
  bytes[middle] = must(bytes[middle], "the file is not empty") ^ 0x10;
  fs.writeFileSync(path, bytes);
}

function emptyFiles(folder: string, pattern: RegExp): void {
  for (const name of fs.readdirSync(folder)) if (pattern.test(name)) fs.truncateSync(join(folder, name));
}

function changeByte(path: string, random: () => number): void {
  const bytes = fs.readFileSync(path);
  const position = Math.floor(random() * bytes.length);
  if (bytes.length > 0) bytes[position] = (bytes[position] ?? 0) ^ (1 << Math.floor(random() * 8));
  fs.writeFileSync(path, bytes);
}

function contentsOf(folder: string): ReadonlyMap<string, string> {
  const files = fs.readdirSync(folder, { recursive: true, encoding: "utf8" }).toSorted();
  const isFile = (file: string): boolean => fs.statSync(join(folder, file)).isFile();
  return new Map(files.filter(isFile).map((file) => [file, fs.readFileSync(join(folder, file), "base64")]));
}

test("a very large batch is written to LevelDB as one", async () => {
  const storage = await newMember();
  const puts = Array.from({ length: 12_000 }, (_, i) => recordOf(`a/${i}`, i));
  await writeSnapshot(storage, { puts });
  await writeSnapshot(storage, { puts: [recordOf("b", 1)], deletes: puts.slice(1).map(([key]) => key) });
  await storage.close();
  const again = await open();
  expect(recordsOf(again.recovered?.snapshot.records ?? [])).toEqual(
    recordsOf([recordOf("a/0", 0), recordOf("b", 1)]),
  );
  await again.close();
});
