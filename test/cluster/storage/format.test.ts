// Data folders of the present format, so that no change of the format goes unnoticed. Each has 20 instances and a
// tail of 30 entries: one with records from before version 5 of the commands, and one with later ones. Members refuse
// any other format, which ends a rolling upgrade. So after the first release only add to the format, and keep
// these folders readable.

import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { decodeCommands } from "../../../src/state/machine/command-codec.ts";
import { must } from "../../../src/base/lib/assert.ts";
import { Machine } from "../../../src/state/machine/machine.ts";
import { openMemberStorage } from "../../../src/cluster/storage/open-member.ts";

const kept = new URL("../../fixtures/data-folders/", import.meta.url);

/** The folder from its file, which holds each file's bytes by its path. */
function unpacked(name: string): string {
  const files = JSON.parse(fs.readFileSync(new URL(name, kept), "utf8")) as Record<string, string>;
  const root = fs.mkdtempSync(join(tmpdir(), "rollcall-kept-"));
  onTestFinished(() => fs.rmSync(root, { recursive: true, force: true }));
  for (const [path, text] of Object.entries(files)) {
    fs.mkdirSync(dirname(join(root, path)), { recursive: true });
    fs.writeFileSync(join(root, path), Buffer.from(text, "base64"));
  }
  return root;
}

test.each([
  { name: "format-4.json", hash: "8f73fe0756062a6f" },
  { name: "format-4-commands-5.json", hash: "003500186892b52d" },
])(
  "a data folder of the present format is read with everything in it, and gives the same state: $name",
  async ({ name, hash }) => {
    const storage = await openMemberStorage({ dir: unpacked(name), memberId: "n1" });
    expect(storage.report).toMatchObject({ damage: [], recovering: null, tornBytes: 0 });
    expect(storage.identity).toMatchObject({ clusterId: "bench", memberId: "n1" });
    const { boot, snapshot } = must(storage.recovered, "a member");
    const registry = Machine.load(snapshot.records);
    expect(registry.instanceCount).toBe(20);
    expect(boot.entries).toHaveLength(30);
    for (const entry of boot.entries) {
      if (entry.kind === "command") registry.apply(decodeCommands(entry.payload), entry.clusterTime);
    }
    expect(registry.instanceCount).toBe(20);
    expect(registry.revision).toBe(50);
    // Members of different releases compare it. So records must be encoded as they always were.
    expect(registry.stateHash()).toBe(hash);
    await storage.close();
  },
);
