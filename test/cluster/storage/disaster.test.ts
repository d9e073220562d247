// Backups, restores, and the recovery of a cluster that has lost its majority.

import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { decodeCommands, encodeCommands } from "../../../src/state/machine/command-codec.ts";
import { must } from "../../../src/base/lib/assert.ts";
import type { Entry } from "../../../src/cluster/raft/types.ts";
import { Machine } from "../../../src/state/machine/machine.ts";
import { backupBytes, backupFormat } from "../../../src/cluster/replica/snapshots/backup.ts";
import type { SnapshotSource } from "../../../src/cluster/replica/ports.ts";
import { readBackup } from "../../../src/cluster/storage/disaster/backup-file.ts";
import { inspectBackup } from "../../../src/cluster/storage/disaster/inspect.ts";
import { createCluster, restoreSeed } from "../../../src/cluster/storage/disaster/new-cluster.ts";
import { openMemberStorage, type OpenedStorage } from "../../../src/cluster/storage/open-member.ts";
import { StorageRefusal } from "../../../src/cluster/storage/refusal.ts";
import { mostKnowing, readSurvivor } from "../../../src/cluster/storage/disaster/survivors.ts";
import { register } from "../../support/values/commands.ts";
import { seededRandom } from "../../support/random.ts";
import { membership } from "./machine.ts";
import { restoring } from "../../support/values/records.ts";
import { ended } from "../../support/clusters/storage-done.ts";

let root = "";
const member = { id: "m1", peerUrl: "http://peer", clientUrl: "http://client" };

beforeEach(() => {
  root = fs.mkdtempSync(join(tmpdir(), "rollcall-disaster-"));
});

afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

/** The registration of an instance, as entry `index`. */
function entryOf(index: number, id: string, term = 1): Entry {
  const envelope = { command: register(id), member: "n1", at: 0, idempotencyKey: null, by: null };
  const payload = encodeCommands({ version: 1, envelopes: [envelope] });
  return { kind: "command", term, index, clusterTime: 1_000 * index, payload };
}

/** A member with `count` registrations in its log and a snapshot at index `snapshotAt`. */
async function aMember(
  name: string,
  {
    count,
    snapshotAt,
    clusterId = "c1",
    term = 1,
  }: { count: number; snapshotAt: number; clusterId?: string; term?: number },
): Promise<OpenedStorage> {
  const storage = await openMemberStorage({ dir: join(root, name), memberId: name });
  await storage.join(clusterId, membership);
  const entries = Array.from({ length: count }, (_, i) => entryOf(i + 2, `a${i}`, term));
  await ended((done) =>
    must(storage.log, "a member").persist(
      { hardState: { term, vote: null }, truncateAfter: null, entries },
      done,
    ),
  );
  const registry = new Machine();
  for (const entry of entries) {
    if (entry.index > snapshotAt || entry.kind !== "command") continue;
    registry.apply(decodeCommands(entry.payload), entry.clusterTime);
  }
  const last = { term: snapshotAt === 1 ? 1 : term, index: snapshotAt };
  const base = { last, clusterTime: 1_000 * snapshotAt, membership, membershipIndex: 1, lastGraceAt: -1 };
  await ended((done) =>
    must(storage.state, "a member").write({ ...registry.takeChanges(), base, sync: true }, done),
  );
  return storage;
}

async function backUp(storage: OpenedStorage, path: string): Promise<void> {
  const source = await new Promise<SnapshotSource>((resolve) => {
    must(storage.state, "a member").openSnapshot((_failure, opened) => resolve(must(opened, "a snapshot")));
  });
  const header = { format: backupFormat, clusterId: "c1", member: "n1", index: 1, term: 1, version: "0" };
  const parts: Uint8Array[] = [];
  for await (const part of backupBytes(source, header)) parts.push(part);
  fs.writeFileSync(path, Buffer.concat(parts));
}

async function registryIn(dir: string): Promise<Machine> {
  const storage = await openMemberStorage({ dir, memberId: "m1" });
  const { snapshot, boot } = must(storage.recovered, "a member");
  expect(boot).toMatchObject({ recovering: false, entries: [], appliedIndex: 2 });
  expect(boot.base).toMatchObject({ last: { term: 1, index: 2 }, membership: { voters: ["m1"] } });
  expect(boot.base.clusterTime).toBe(snapshot.base.clusterTime);
  await storage.close();
  return Machine.load(snapshot.records);
}

test("a restored backup is a new cluster with the same instances and a much higher revision", async () => {
  const storage = await aMember("n1", { count: 30, snapshotAt: 31 });
  const file = join(root, "backup");
  await backUp(storage, file);
  await storage.close();

  const { records, header } = await readBackup(file);
  expect(header).toMatchObject({ clusterId: "c1", member: "n1" });
  const before = Machine.load(records);
  const dir = join(root, "restored");
  const founded = await createCluster({ ...restoring, dir, member, records });
  expect(founded).toMatchObject({ instances: 30, revisionBefore: before.revision, revision: 2 ** 40 });
  expect(founded.clusterId).not.toBe("c1");

  const restored = await registryIn(dir);
  const filter = { statuses: null, tags: [], version: null, zone: null, metadata: [] };
  expect(restored.instances("default", "web", filter)).toEqual(before.instances("default", "web", filter));
  expect(restored.revision).toBe(2 ** 40);
  expect(restored.clusterTime).toBe(before.clusterTime);
  // Every older cursor gets a snapshot.
  expect(restored.eventsSince(before.revision)).toBe(null);
  expect(restored.eventsSince(restored.revision)).toEqual([]);

  // A second restore leaps again.
  const again = await readSurvivor(dir);
  const second = await createCluster({
    ...restoring,
    dir: join(root, "again"),
    member,
    records: must(again.records(), "a state"),
  });
  expect(second.revision).toBe(2 ** 41);
});

test("a restore into a folder with data is refused", async () => {
  const storage = await aMember("n1", { count: 3, snapshotAt: 4 });
  await storage.close();
  const dir = join(root, "n1");
  const before = fs.readdirSync(dir);
  await expect(createCluster({ ...restoring, dir, member, records: [] })).rejects.toThrow(/is not empty/);
  expect(fs.readdirSync(dir)).toEqual(before);
});

test("a restore takes a new volume with lost+found, and no member starts on an interrupted one", async () => {
  await (await aMember("n1", { count: 3, snapshotAt: 4 })).close();
  const records = must((await readSurvivor(join(root, "n1"))).records(), "a state");
  const dir = join(root, "volume");
  fs.mkdirSync(join(dir, "lost+found"), { recursive: true });
  const onWritten = (): never => {
    throw new Error("interrupted");
  };
  await expect(createCluster({ ...restoring, dir, member, records, onWritten })).rejects.toThrow(
    "interrupted",
  );
  await expect(openMemberStorage({ dir, memberId: "m1" })).rejects.toThrow("restore again");

  await createCluster({ ...restoring, dir, member, records });
  expect((await registryIn(dir)).instanceCount).toBe(3);
  expect(fs.readdirSync(dir)).toContain("lost+found");
});

test("after a restore that failed, a member starts with its old data, and not at all without any", async () => {
  await (await aMember("n1", { count: 3, snapshotAt: 4 })).close();
  const records = must((await readSurvivor(join(root, "n1"))).records(), "a state");
  const onWritten = (): never => {
    throw new Error("no space");
  };
  for (const name of ["n1", "new"])
    await expect(restoreSeed({ ...restoring, dir: join(root, name), records, onWritten })).rejects.toThrow(
      "no space",
    );
  const storage = await openMemberStorage({ dir: join(root, "n1"), memberId: "n1" });
  await storage.close();
  expect(storage.identity.clusterId).toBe("c1");
  await expect(openMemberStorage({ dir: join(root, "new"), memberId: "n1" })).rejects.toThrow(
    "restore again",
  );
});

test("a seed that has lost its records creates no cluster", async () => {
  const dir = join(root, "seeded");
  await restoreSeed({ ...restoring, dir, records: [] });
  for (const file of fs.globSync(`${dir}/restore.unfinished/*/*.log`)) fs.rmSync(file);
  const storage = await openMemberStorage({ dir, memberId: "n1" });
  await expect(storage.create("c2", membership)).rejects.toThrow("restore again");
  await storage.close();
  expect(storage.identity.clusterId).toBeNull();
});

test("a member that never received the restored state offers no empty one", async () => {
  const dir = join(root, "waiting");
  const storage = await openMemberStorage({ dir, memberId: "n1" });
  const members = [...membership.members, { ...member, incarnation: "a" }].toSorted((a, b) =>
    a.id.localeCompare(b.id),
  );
  await storage.join("c2", { members, voters: ["m1"], outgoing: [], learners: membership.voters });
  await storage.close();
  expect(await readSurvivor(dir)).toMatchObject({
    state: null,
    damage: [expect.stringContaining("never received")],
  });
});

test("a restore into the folder above a data folder is refused", async () => {
  await (await aMember("n1", { count: 3, snapshotAt: 4 })).close();
  await expect(restoreSeed({ ...restoring, dir: root, records: [] })).rejects.toThrow("not a data folder");
});

test("a damaged, shortened or edited backup is refused, wherever the damage is", async () => {
  const storage = await aMember("n1", { count: 50, snapshotAt: 51 });
  const file = join(root, "backup");
  await backUp(storage, file);
  await storage.close();
  const whole = fs.readFileSync(file);
  const random = seededRandom(5);
  const harmed = join(root, "harmed");
  for (let i = 0; i < 200; i += 1) {
    const bytes = Buffer.from(whole);
    const at = Math.floor(random() * bytes.length);
    if (i % 2 === 0) bytes[at] = (bytes[at] ?? 0) ^ (1 << Math.floor(random() * 8));
    fs.writeFileSync(harmed, i % 2 === 0 ? bytes : bytes.subarray(0, at));
    await expect(readBackup(harmed), `harm ${i} at ${at}`).rejects.toThrow(StorageRefusal);
  }
  fs.writeFileSync(harmed, Buffer.concat([whole, whole]));
  await expect(readBackup(harmed)).rejects.toThrow(StorageRefusal);
  await expect(readBackup(join(root, "nothing"))).rejects.toThrow(/cannot be read/);
});

test("a new cluster begins with the state and the log of the survivor that has most", async () => {
  // The longer log has an older term: a later leader may have replaced its last entries.
  for (const [name, shape] of [
    ["n1", { count: 20, snapshotAt: 5, term: 2 }],
    ["n2", { count: 12, snapshotAt: 3, term: 3 }],
    ["n3", { count: 10, snapshotAt: 11, term: 3 }],
  ] as const)
    await (await aMember(name, shape)).close();
  const survivors = await Promise.all(["n1", "n2", "n3"].map((name) => readSurvivor(join(root, name))));
  const before = fs.readFileSync(join(root, "n2/watermark"));
  const best = must(mostKnowing(survivors), "one of them");
  expect(best.memberId).toBe("n2");
  expect(best.last).toEqual({ term: 3, index: 13 });
  expect(survivors).toMatchObject([
    { last: { term: 2, index: 21 }, appliedIndex: 5, state: { instances: 20, revision: 20 }, damage: [] },
    { last: { term: 3, index: 13 }, appliedIndex: 3, state: { instances: 12, revision: 12 }, damage: [] },
    { last: { term: 3, index: 11 }, appliedIndex: 11, state: { instances: 10, revision: 10 }, damage: [] },
  ]);
  const dir = join(root, "new");
  const founded = await createCluster({
    ...restoring,
    dir,
    member,
    records: must(best.records(), "a state"),
  });
  expect(founded).toMatchObject({ instances: 12, revisionBefore: 12, revision: 2 ** 40 });
  expect((await registryIn(dir)).instanceCount).toBe(12);
  // The existing data is unchanged.
  expect(fs.readFileSync(join(root, "n2/watermark"))).toEqual(before);
});

test("folders of two clusters, of none, and without a state are refused", async () => {
  await (await aMember("n1", { count: 2, snapshotAt: 1 })).close();
  await (await aMember("n2", { count: 2, snapshotAt: 1, clusterId: "c2" })).close();
  const survivors = await Promise.all(["n1", "n2"].map((name) => readSurvivor(join(root, name))));
  expect(() => mostKnowing(survivors)).toThrow(/not of one cluster/);
  await expect(readSurvivor(root)).rejects.toThrow(/no member of a cluster/);
  await expect(readSurvivor(join(root, "nothing"))).rejects.toThrow(/there is no folder/);
});

test("a survivor that is still running is refused", async () => {
  const storage = await aMember("n1", { count: 2, snapshotAt: 1 });
  const dir = join(root, "n1");
  await expect(readSurvivor(dir)).rejects.toThrow(/in use by another process/);
  await storage.close();
  expect(await readSurvivor(dir)).toMatchObject({ memberId: "n1", state: { instances: 2 } });
});

test("the damage of a survivor is reported, and the rest of it can still be used", async () => {
  await (await aMember("n1", { count: 6, snapshotAt: 4 })).close();
  const dir = join(root, "n1");
  fs.writeFileSync(join(dir, "identity.json"), "{");
  const named = await readSurvivor(dir);
  expect(named).toMatchObject({ memberId: "n1", clusterId: "c1", state: { instances: 6, revision: 6 } });
  expect(named.damage).toEqual(["identity.json is damaged"]);

  fs.rmSync(join(dir, "wal"), { recursive: true });
  const withoutLog = await readSurvivor(dir);
  expect(withoutLog).toMatchObject({ last: { term: 1, index: 4 }, appliedIndex: 4, state: { instances: 3 } });
  expect(withoutLog.damage.join()).toMatch(/the log is missing/);

  fs.rmSync(join(dir, "state.1"), { recursive: true });
  const withoutState = await readSurvivor(dir);
  expect(withoutState).toMatchObject({ memberId: "n1", appliedIndex: 0, state: null });
  expect(withoutState.records()).toBe(null);
  expect(withoutState.damage.join()).toMatch(/there is no state snapshot/);
  expect(mostKnowing([withoutState])).toBe(null);
});

test("a survivor whose entries cannot be applied has no state, and the reason is reported", async () => {
  const storage = await aMember("n1", { count: 3, snapshotAt: 1 });
  const strange: Entry = {
    kind: "command",
    term: 1,
    index: 5,
    clusterTime: 5_000,
    payload: new Uint8Array(9),
  };
  const write = { hardState: null, truncateAfter: null, entries: [strange] };
  await ended((done) => must(storage.log, "a member").persist(write, done));
  await storage.close();
  const survivor = await readSurvivor(join(root, "n1"));
  expect(survivor).toMatchObject({ last: { index: 5 }, state: null });
  expect(survivor.damage.join()).toMatch(/cannot be applied/);
});

test("inspect describes a backup, and reports a damaged one", async () => {
  const storage = await aMember("n1", { count: 7, snapshotAt: 8 });
  const file = join(root, "backup");
  await backUp(storage, file);
  await storage.close();
  const lines = await inspectBackup(file);
  expect(lines[0]).toBe("backup of cluster c1, by member n1, written by version 0");
  expect(lines[1]).toMatch(/^state: 7 instances and 0 keys at revision 7, at 8@1, \d+ records$/);
  fs.truncateSync(file, 200);
  await expect(inspectBackup(file)).rejects.toThrow(/is not a backup, or it is damaged/);
});
