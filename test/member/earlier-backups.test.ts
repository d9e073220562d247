import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { EarlierBackups } from "../../src/member/earlier-backups.ts";

const named = (prefix: string, day: number): string => `${prefix}-2020010${day}T000000Z.backup`;
const [older, newest, own] = [named("n-1-aaaaaaaa", 1), named("n-2-aaaaaaaa", 2), named("n-1-bbbbbbbb", 3)];

async function beside(names: readonly string[], revision = 5) {
  const dir = mkdtempSync(join(tmpdir(), "rollcall-earlier-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  for (const name of names) writeFileSync(join(dir, name), "");
  const earlier = new EarlierBackups(
    dir,
    { id: "n-1", clusterId: "bbbbbbbb-1234", registry: { revision } },
    Date.parse("2020-01-05"),
  );
  await earlier.look();
  return { dir, earlier };
}

test("a cluster that began empty names the newest backup of the earlier one, until that is dismissed", async () => {
  const { dir, earlier } = await beside([older, newest, own]);
  expect(earlier.checks()).toMatchObject([
    { code: "earlier_backups", detail: expect.stringContaining(join(dir, newest)) as unknown },
  ]);
  writeFileSync(join(dir, `${newest}.dismissed`), "");
  await earlier.look();
  expect(earlier.checks()).toEqual([]);
});

test("after a second empty start, the backup with the data is still named", async () => {
  const { earlier } = await beside([older, named("n-1-cccccccc", 2), own]);
  expect(earlier.checks()[0]?.detail).toContain(older);
});

test.each([
  ["it has only its own backups", [own, "by-hand.backup", `${older}.unfinished`], 5],
  ["the other cluster began after it", [named("n-1-aaaaaaaa", 6), named("n-1-bbbbbbbb", 7)], 5],
  ["it was restored", [older, own], 2 ** 40],
  ["the other cluster has other members", [newest, own], 5],
  ["the other cluster still writes backups", [older, own, named("n-1-aaaaaaaa", 4)], 5],
])("a member reports no earlier backups if %s", async (_, names, revision) => {
  expect((await beside(names, revision)).earlier.checks()).toEqual([]);
});
