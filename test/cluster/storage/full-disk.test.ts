// Fills a real disk: a small tmpfs, if this user may mount one.

import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { afterAll, beforeEach, expect, test } from "vitest";
import { must } from "../../../src/base/lib/assert.ts";
import type { StorageFailure } from "../../../src/cluster/replica/ports.ts";
import type { StateRecord } from "../../../src/state/common/record-format.ts";
import { freeBytesIn, NodeDiskVolume } from "../../../src/cluster/storage/disk/disk-space.ts";
import { openMemberStorage } from "../../../src/cluster/storage/open-member.ts";
import { needsMounts } from "../../support/needs.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { anEntry, baseAt, membership } from "./machine.ts";
import { changesOf, contentsOf, recordOf } from "../../support/values/records.ts";

const root = fs.mkdtempSync(join(tmpdir(), "rollcall-full-"));
const dir = join(root, "data");
const megabyte = 1024 * 1024;

beforeEach((context) => {
  needsMounts(context);
  execFileSync("mount", ["-t", "tmpfs", "-o", "size=8m", "tmpfs", root]);
  return () => void execFileSync("umount", ["-l", root]);
});

afterAll(() => fs.rmSync(root, { recursive: true, force: true }));

function ended(start: (done: (failure: StorageFailure | null) => void) => void): Promise<string> {
  return new Promise((resolve) => start((failure) => resolve(failure?.kind ?? "done")));
}

test("log and snapshot stop at a full disk, go on once there is free space, and lose nothing of either", async () => {
  const storage = await openMemberStorage({ dir, memberId: "n1" });
  await storage.join("c1", membership);
  const { log, state } = { log: must(storage.log, "a member"), state: must(storage.state, "a member") };
  let index = 1;
  const append = (bytes: number): Promise<string> =>
    ended((done) =>
      log.persist({ hardState: null, truncateAfter: null, entries: [anEntry(index + 1, 1, bytes)] }, done),
    );
  const written = new Map<string, Uint8Array>();
  let pending: StateRecord[] = [];
  const writeSnapshot = async (key: string, text: string): Promise<string> => {
    pending = [...pending.filter(([other]) => other !== key), recordOf(key, text)];
    const puts = pending;
    const result = await ended((done) =>
      state.write({ ...changesOf(written, puts), base: baseAt(index, 1), sync: true }, done),
    );
    if (result === "done") {
      for (const [name, value] of puts) written.set(name, value);
      pending = [];
    }
    return result;
  };
  expect(await append(100)).toBe("done");
  index += 1;
  expect(await writeSnapshot("a", "before")).toBe("done");

  const ballast = join(root, "ballast");
  const fill = (): void => {
    const file = fs.openSync(ballast, "a");
    try {
      for (;;) fs.writeSync(file, Buffer.alloc(4096));
    } catch {
      fs.closeSync(file);
    }
  };
  for (let round = 0; round < 3; round += 1) {
    fill();
    expect(await append(200_000)).toBe("full");
    expect(await writeSnapshot(`round-${round}`, "x".repeat(100_000))).toBe("full");
    expect(await writeSnapshot("b", `of round ${round}`)).toBe("full");
    fs.rmSync(ballast);
    expect(await append(2_000)).toBe("done");
    index += 1;
    expect(await writeSnapshot("c", `after round ${round}`)).toBe("done");
  }
  await storage.close();

  const again = await openMemberStorage({ dir, memberId: "n1" });
  const { boot, snapshot } = must(again.recovered, "a member");
  expect(boot.entries.at(-1)?.index).toBe(index);
  expect(boot.recovering).toBe(false);
  expect(contentsOf(snapshot.records)).toEqual(contentsOf(written));
  expect(written.size).toBe(6);
  await again.close();
});

test("the reserve takes disk space, is freed, and is set aside again", async () => {
  fs.mkdirSync(dir);
  const volume = new NodeDiskVolume(dir, 2 * megabyte);
  const free = (): Promise<number | null> => new Promise((resolve) => volume.measure(resolve));
  const before = must(await free(), "free space");
  volume.restoreReserve();
  await waitFor(async () => ((await free()) ?? before) <= before - 2 * megabyte, { what: "it is set aside" });
  volume.restoreReserve();
  volume.releaseReserve();
  await waitFor(async () => (await free()) === before, { what: "it is given back" });
  // There is not enough space for it, and nothing of it is left behind.
  fs.writeFileSync(join(root, "ballast"), Buffer.alloc(7 * megabyte));
  volume.restoreReserve();
  await waitFor(() => !fs.existsSync(join(dir, "reserve")), { what: "what could not be set aside is gone" });
  expect(await free()).toBeGreaterThan(0);
});

test("a reserve that takes no space, or was deleted, is replaced by one that cannot be compressed", async () => {
  const reserve = join(root, "reserve");
  fs.writeFileSync(reserve, "");
  fs.truncateSync(reserve, 2 * megabyte);
  const volume = new NodeDiskVolume(root, 2 * megabyte);
  const restored = (): number => {
    volume.restoreReserve();
    return fs.statSync(reserve).blocks * 512;
  };
  await expect.poll(restored).toBe(2 * megabyte);
  expect(gzipSync(fs.readFileSync(reserve)).length).toBeGreaterThan(2 * megabyte);
  fs.rmSync(reserve);
  await expect.poll(restored).toBe(2 * megabyte);
});

test("free space is what df shows, and is counted in fragments where they differ from blocks", async () => {
  fs.writeFileSync(join(root, "ballast"), Buffer.alloc(megabyte));
  const [, shown] = execFileSync("df", ["-B1", "--output=avail", root], { encoding: "utf8" }).split("\n");
  expect(await new Promise((resolve) => new NodeDiskVolume(root, 0).measure(resolve))).toBe(Number(shown));
  expect(freeBytesIn({ bavail: 10, bsize: megabyte, frsize: 4_096 })).toBe(40_960);
  expect(freeBytesIn({ bavail: 10, bsize: 512 })).toBe(5_120);
});

/** A snapshot whose first record is only in its log file, and whose second one has met a full disk. */
async function aFullSnapshot() {
  const storage = await openMemberStorage({ dir, memberId: "n1" });
  await storage.join("c1", membership);
  const records = ["a", "b"].map((key) => recordOf(key, randomBytes(50_000).toString("hex")));
  const write = (at: number): Promise<string> => {
    const changes = changesOf(records.slice(0, at), [records[at]!]);
    return ended((done) => storage.state!.write({ ...changes, base: baseAt(1, 1), sync: true }, done));
  };
  await write(0);
  expect(() => fs.writeFileSync(join(root, "ballast"), Buffer.alloc(8 * megabyte))).toThrow("ENOSPC");
  expect(await write(1)).toBe("full");
  const cleanUp = (): void => void execFileSync("find", [dir, "-name", "*.log", "-delete"]);
  return { storage, records, retry: () => write(1), cleanUp };
}

test("a snapshot that loses its log file on a full disk stays open, and is written anew once there is space", async () => {
  const { storage, records, retry, cleanUp } = await aFullSnapshot();
  cleanUp();
  expect(await retry()).toBe("full");
  await expect(storage.replaceLostFiles()).rejects.toThrow(/no space/i);
  expect(await storage.lostFiles()).toEqual(["state.1/*.log"]);
  fs.rmSync(join(root, "ballast"));
  await storage.replaceLostFiles();
  expect(await retry()).toBe("done");
  await storage.close();
  const again = await openMemberStorage({ dir, memberId: "n1" });
  expect(contentsOf(again.recovered!.snapshot.records)).toEqual(contentsOf(records));
  await again.close();
});

test.each(["goes on", "restarts"])(
  "a snapshot that loses its log file while a full disk keeps it closed has its records if the member %s",
  async (next) => {
    const { storage, records, retry, cleanUp } = await aFullSnapshot();
    expect(await retry()).toBe("full");
    cleanUp();
    expect(await retry()).toBe("full");
    cleanUp();
    fs.rmSync(join(root, "ballast"));
    if (next === "goes on") await retry();
    await storage.close();
    const again = await openMemberStorage({ dir, memberId: "n1" });
    const written = next === "goes on" ? records : records.slice(0, 1);
    expect(contentsOf(again.recovered!.snapshot.records)).toEqual(contentsOf(written));
    expect(fs.globSync("state.*/*.link", { cwd: dir })).toEqual([]);
    await again.close();
  },
);

test("a closed snapshot that loses its log file and the link to it counts as failed", async () => {
  const { storage, retry, cleanUp } = await aFullSnapshot();
  expect(await retry()).toBe("full");
  cleanUp();
  execFileSync("find", [dir, "-name", "*.link", "-delete"]);
  fs.rmSync(join(root, "ballast"));
  expect(await retry()).toBe("failed");
  await storage.close();
});
