import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { needs } from "../../support/needs.ts";

const script = join(import.meta.dirname, "../../../scripts/bench");

test.for<[string, (pid: number) => unknown]>([
  ["crashes", (pid) => spawnSync("pkill", ["-KILL", "-P", String(pid)])],
  ["is stopped", (pid) => process.kill(pid, "SIGTERM")],
])("a benchmark that %s leaves no member and no data", async ([, end], context) => {
  needs(context, "pgrep", "pkill");
  const folder = mkdtempSync(join(tmpdir(), "rollcall-bench-test-"));
  const members = (): number => spawnSync("pgrep", ["-f", folder]).stdout.toString().split("\n").length - 1;
  const bench = spawn(script, ["baseline"], { env: { ...process.env, TMPDIR: folder }, stdio: "ignore" });
  onTestFinished(() => {
    bench.kill();
    spawnSync("pkill", ["-KILL", "-f", folder]);
    rmSync(folder, { recursive: true });
  });
  await expect.poll(members, { timeout: 60_000 }).toBe(3);
  end(bench.pid!);
  await once(bench, "exit");
  expect(bench.exitCode).not.toBe(0);
  await expect.poll(members).toBe(0);
  expect(readdirSync(folder)).toEqual([]);
});

test("the restart benchmark refuses a --seconds that is no number, which would skip its wait for expiries", () => {
  const args = ["restart", "--seconds", "30s", "--requests", "unknown"];
  const { status, stderr } = spawnSync(script, args, { encoding: "utf8" });
  expect(stderr).toContain("--seconds must be a number");
  expect(status).toBe(2);
});
