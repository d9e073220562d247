// Short runs of ./scripts/torture: what the simulator checks, once more with real disks, sockets and
// processes.

import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { needsPowerShim } from "../../support/needs.ts";

const script = fileURLToPath(new URL("../../../scripts/lib/torture/main.ts", import.meta.url));

/** Resolves with everything that the run printed. */
async function torture(kind: string, count: number): Promise<string> {
  const options = ["--count", String(count), "--seed", "1"];
  const args = [script, kind, ...options];
  return new Promise((resolve) => {
    const run = execFile(process.execPath, args, (_error, stdout, stderr) => resolve(stdout + stderr));
    onTestFinished(() => void run.kill("SIGTERM"));
  });
}

test("members that cannot reach each other, or are paused, lose nothing and serve nothing wrong", async () => {
  expect(await torture("network", 3)).toMatch(/^3 done, 3 noticed, 3 healed, 0 lost, 0 wrong$/m);
});

test("killed members and power failures lose nothing that was acknowledged", async (context) => {
  needsPowerShim(context);
  expect(await torture("power", 3)).toMatch(/done, .* 0 lost, 0 wrong$/m);
});

test("a member whose disk fails says so, and recovers on a repaired disk", async (context) => {
  needsPowerShim(context);
  expect(await torture("broken", 1)).toMatch(/^1 done, 1 noticed, 1 healed, 0 lost, 0 wrong$/m);
});
