import { randomBytes } from "node:crypto";
import { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { LevelStores } from "../../../src/cluster/storage/snapshot/level-stores.ts";
import type { RecordStore } from "../../../src/cluster/storage/snapshot/record-store.ts";
import { promiseOf, wait } from "../../../src/cluster/storage/steps.ts";

const mebibyte = 1024 * 1024;

test("large records that were deleted leave the disk (long)", { timeout: 120_000 }, async () => {
  const root = mkdtempSync(join(tmpdir(), "rollcall-compaction-"));
  const store = await promiseOf(wait<RecordStore>((done) => new LevelStores(root).open(1, done)));
  onTestFinished(async () => {
    await promiseOf(wait((done) => store.close(done)));
    rmSync(root, { recursive: true });
  });
  // Random, so that LevelDB cannot compress it.
  const value = randomBytes(4 * mebibyte);
  const keys = Array.from({ length: 32 }, (_, i) => `event/${100 + i}`);
  for (const key of keys) {
    const deletes = key === keys.at(-1) ? keys.slice(0, -1) : [];
    await promiseOf(wait((done) => store.write({ puts: [[key, value]], deletes }, false, done)));
  }

  const folder = join(root, "state.1");
  const sizeOf = (name: string): number => statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0;
  const mebibytes = (): number => readdirSync(folder).reduce((sum, name) => sum + sizeOf(name), 0) / mebibyte;
  await expect.poll(mebibytes, { timeout: 60_000 }).toBeLessThan(10);
});
