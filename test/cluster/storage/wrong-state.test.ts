// What a start and the tools do with a folder that is marked as differing from the majority.

import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { inspectFolder } from "../../../src/cluster/storage/disaster/inspect.ts";
import { mostKnowing, readSurvivor } from "../../../src/cluster/storage/disaster/survivors.ts";
import { openMemberStorage } from "../../../src/cluster/storage/open-member.ts";
import { markWrongState } from "../../../src/cluster/storage/wrong-state.ts";

const peer = { id: "n1", peerUrl: "http://127.0.0.1:7501" };
const disagreement = { index: 1, own: "a", others: "b", members: ["n2", "n3"], isOddOneOut: true };

async function joined(dir = fs.mkdtempSync(join(tmpdir(), "rollcall-wrong-state-"))): Promise<string> {
  onTestFinished(() => fs.rmSync(dir, { recursive: true, force: true }));
  const storage = await openMemberStorage({ dir, memberId: "n1" });
  const self = { ...peer, clientUrl: "http://127.0.0.1:7401", incarnation: storage.identity.incarnation };
  await storage.join("c1", { voters: ["n1"], outgoing: [], learners: [], members: [self] });
  await storage.close();
  return dir;
}

async function started(dir: string): Promise<object> {
  const storage = await openMemberStorage({ dir, memberId: "n1" });
  await storage.close();
  return { clusterId: storage.identity.clusterId, kept: storage.kept };
}

test("a start sets marked data aside, and touches neither other files nor what it has set aside before", async () => {
  const dir = await joined();
  fs.mkdirSync(join(dir, "backups"));
  for (const name of ["wrong-state.1", "wrong-state.2"]) {
    markWrongState(dir, disagreement, [peer]);
    expect(await started(dir)).toEqual({ clusterId: null, kept: { dir: join(dir, name), peers: [peer] } });
    await expect(readSurvivor(dir)).rejects.toThrow(name);
    expect((await inspectFolder({ dir })).join()).toContain(name);
    expect(await started(await joined(dir))).toEqual({ clusterId: "c1", kept: null });
  }
  expect(fs.readdirSync(dir)).toEqual(expect.arrayContaining(["backups", "wrong-state.1", "wrong-state.2"]));
});

test("an empty mark counts, and an interrupted move is completed", async () => {
  const dir = await joined();
  const kept = join(dir, "wrong-state.1");
  fs.writeFileSync(join(dir, "wrong-state.json"), "");
  fs.mkdirSync(kept);
  fs.renameSync(join(dir, "wal"), join(kept, "wal"));
  expect(await started(dir)).toEqual({ clusterId: null, kept: { dir: kept, peers: [] } });
  expect((await readSurvivor(kept)).damage).toEqual([expect.stringContaining("differed")]);
});

test.for(["identity.json", "wal", "watermark"])(
  "marked data is not used again after a start that stopped before it had moved %s",
  async (name) => {
    const dir = await joined();
    const kept = join(dir, "wrong-state.1");
    markWrongState(dir, disagreement, [peer]);
    // Nothing can be renamed to a folder that is not empty.
    fs.mkdirSync(join(kept, name, "obstacle"), { recursive: true });
    await expect(started(dir)).rejects.toThrow(name);
    fs.rmSync(join(kept, name), { recursive: true });
    expect(await started(dir)).toEqual({ clusterId: null, kept: { dir: kept, peers: [peer] } });
    expect(fs.readdirSync(kept)).toContain(name);
  },
);

test("a recovery begins with a marked folder only if no other is named", async () => {
  const dir = await joined();
  markWrongState(dir, disagreement, [peer]);
  const [marked, other] = [await readSurvivor(dir), await readSurvivor(await joined())];
  expect(mostKnowing([marked, other])).toBe(other);
  expect(mostKnowing([marked])).toBe(marked);
});
