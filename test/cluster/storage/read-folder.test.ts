// What `recover` and `inspect` see in a data folder, and what they leave in it.

import * as fs from "node:fs";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Entry } from "../../../src/cluster/raft/types.ts";
import { inspectFolder } from "../../../src/cluster/storage/disaster/inspect.ts";
import { readSurvivor } from "../../../src/cluster/storage/disaster/survivors.ts";
import { emptyBase } from "../../../src/cluster/storage/log-base.ts";
import { openMemberStorage } from "../../../src/cluster/storage/open-member.ts";
import { promiseOf, wait } from "../../../src/cluster/storage/steps.ts";
import { labelEnvelope } from "../../../src/state/machine/batch-label.ts";
import { encodeCommands } from "../../../src/state/machine/command-codec.ts";
import { Machine } from "../../../src/state/machine/machine.ts";
import { folderWith } from "../../agent/folder.ts";
import { register } from "../../support/values/commands.ts";
import { rollcall } from "../../cli/commands.ts";
import { needsMounts } from "../../support/needs.ts";
import { membership } from "./machine.ts";

const at = Date.UTC(2020, 0, 1);

/** Its log has a registration at `at`, and ends a minute later. */
async function aFolder({ isCompacted = true } = {}): Promise<string> {
  const dir = join(folderWith({}), "data");
  const storage = await openMemberStorage({ dir, memberId: "n1" });
  await storage.join("c1", membership);
  const envelope = { command: register("a1"), member: "n1", at, idempotencyKey: null, by: null };
  const commands = { version: 1, envelopes: [envelope, labelEnvelope({ sender: "s", number: 7 })] };
  const entries: Entry[] = [
    { kind: "command", term: 1, index: 2, clusterTime: 0, payload: encodeCommands(commands) },
    { kind: "clock", term: 1, index: 3, clusterTime: 60_000 },
  ];
  await promiseOf(
    wait((done) => storage.log!.persist({ hardState: null, truncateAfter: null, entries }, done)),
  );
  const machine = new Machine();
  machine.apply(commands, 0);
  const base = { ...emptyBase, last: { term: 1, index: 2 }, membership, membershipIndex: 1 };
  await promiseOf(wait((done) => storage.state!.write({ ...machine.takeChanges(), base, sync: true }, done)));
  if (isCompacted) await promiseOf(wait((done) => storage.log!.compact(base, done)));
  await storage.close();
  return dir;
}

const namesIn = (dir: string): string[] => fs.readdirSync(dir, { recursive: true, encoding: "utf8" });

test("a folder is dated by its log or its state, and not by its files", async () => {
  const dir = await aFolder({ isCompacted: false });
  expect(await readSurvivor(dir)).toMatchObject({ writtenAtMs: at + 60_000, damage: [] });
  expect((await inspectFolder({ dir })).join()).toMatch(/last write: 2020-01-01T00:01:00Z \(\d+d ago\)/);
  expect(await readSurvivor(await aFolder())).toMatchObject({ writtenAtMs: at });
});

test.for([/state.*\.log/, /state.*CURRENT/, /state.*MANIFEST/, /^state.1$/, /identity/])(
  "a folder without %s is called damaged, even if its log has everything",
  async (pattern) => {
    const dir = await aFolder({ isCompacted: false });
    fs.rmSync(
      join(
        dir,
        namesIn(dir).find((name) => pattern.test(name))!,
      ),
      { recursive: true },
    );
    const { state, damage } = await readSurvivor(dir);
    expect([state?.instances, damage.at(-1)]).toEqual([1, expect.stringContaining("is missing")]);
    expect(await inspectFolder({ dir })).not.toContain("damage: none found");
  },
);

test("a folder that has lost its state stays damaged after a start, and offers no empty state", async () => {
  const dir = await aFolder();
  fs.rmSync(join(dir, "state.1/CURRENT"));
  for (const name of namesIn(dir)) if (name.endsWith(".log")) fs.rmSync(join(dir, name));
  const storage = await openMemberStorage({ dir, memberId: "n1" });
  const empty = { ...new Machine().takeChanges(), base: emptyBase, sync: true };
  await promiseOf(wait((done) => storage.state!.write(empty, done)));
  await storage.close();
  const { state, damage } = await readSurvivor(dir);
  expect([state, damage[0]]).toEqual([null, expect.stringContaining("wal/damaged")]);
  expect(await inspectFolder({ dir })).not.toContain("damage: none found");
});

test("a folder is read without a temporary folder, and no copy of it is left", async () => {
  const dir = await aFolder();
  vi.stubEnv("TMPDIR", "/dev/null/none");
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(await readSurvivor(dir)).toMatchObject({ state: { instances: 1 }, damage: [] });
  expect(namesIn(dirname(dir)).join()).not.toContain("rollcall-inspect");
});

test("root leaves no file of its own in a member's folder", async (context) => {
  // Only root has that right.
  needsMounts(context);
  const dir = await aFolder();
  for (const name of ["", ...namesIn(dir)]) fs.chownSync(join(dir, name), 1234, 1234);
  await readSurvivor(dir);
  await inspectFolder({ dir });
  expect(namesIn(dir).filter((name) => fs.statSync(join(dir, name)).uid !== 1234)).toEqual([]);
});

test("what root restores belongs to the member, and root's other files do not", async (context) => {
  needsMounts(context);
  const dir = await aFolder();
  for (const name of ["", ...namesIn(dir)]) fs.chownSync(join(dir, name), 1234, 1234);
  fs.writeFileSync(join(dir, "notes"), "");
  for (const flags of [
    ["--data", join(dir, "a/b"), "--id", "m1"],
    ["--data", dir],
  ])
    expect(await rollcall("recover", dir, "--i-accept-data-loss", ...flags)).toMatchObject({ status: 0 });
  expect(namesIn(dir).filter((name) => fs.statSync(join(dir, name)).uid !== 1234)).toEqual(["notes"]);
});
