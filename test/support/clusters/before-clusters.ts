/**
 * Runs once before the test files that start real members. It builds the program for them: a member then starts with a
 * third of the processor time that the sources need, and the tests run the code that users get.
 */

import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../../..", import.meta.url));

function run(program: string, ...args: readonly string[]): void {
  execFileSync(join(root, program), args, { cwd: root });
}

export function setup(): () => void {
  // Two test files that build it at once would empty each other's folder.
  run("scripts/build-console");
  // Not in the checkout, where another run may be using or building its own.
  const folder = mkdtempSync(join(tmpdir(), "rollcall-built-"));
  const config = ["--config", "scripts/vite.program.config.ts", "--logLevel", "warn", "--emptyOutDir"];
  run("node_modules/.bin/vite", "build", ...config, "--outDir", join(folder, "dist/cli"));
  for (const name of ["package.json", "node_modules", "dist/console"])
    symlinkSync(join(root, name), join(folder, name));
  execFileSync(process.execPath, [join(root, "scripts/fill-code-cache.ts"), folder]);
  process.env["BUILT_PROGRAM"] = join(folder, "dist/cli/main.js");
  return () => rmSync(folder, { recursive: true, force: true });
}
