/**
 * What a test needs from the machine. Without it the test ends there, and the result lists it as "not run". With
 * `./scripts/test --all` the test fails instead, if the missing thing can be installed.
 */

import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import type { TestContext } from "vitest";
import { ownAddress } from "../../src/client/provider/own-address.ts";

/** The path of the first of these programs that is on the PATH. */
export function findProgram(...names: readonly string[]): string | undefined {
  return (process.env["PATH"] ?? "")
    .split(delimiter)
    .flatMap((folder) => names.map((name) => join(folder, name)))
    .find(existsSync);
}

/** For programs and commits. Nobody can install an operating system or the right to mount. */
function lacksInstallable({ skip }: TestContext, reason: string): void {
  if (process.env["TESTS_MUST_RUN"] === undefined) skip(reason);
  else throw new Error(`./scripts/test --all must run this test, but ${reason}`);
}

/** If CI runs the test, `.ci/run` must install these programs. */
export function needs(context: TestContext, ...programs: readonly string[]): void {
  const missing = programs.find((program) => findProgram(program) === undefined);
  if (missing !== undefined) lacksInstallable(context, `${missing} is not on the PATH`);
}

/** For a server that no package registry has. Returns its `HOST:PORT`. */
export function needsAddressIn({ skip }: TestContext, variable: string): string {
  return process.env[variable] || skip(`${variable} does not name a server`);
}

/** `what`: the behaviour of Linux that the test relies on. */
export function needsLinux({ skip }: TestContext, what: string): void {
  if (process.platform !== "linux") skip(`only Linux ${what}`);
}

/** Resolves with the address at which other machines would reach this one. */
export async function needsOwnAddress({ skip }: TestContext): Promise<string> {
  const host = await ownAddress([]);
  return host === "127.0.0.1" ? skip("this machine has only loopback") : host;
}

/** Power failures are simulated by a C library that Linux loads into the process. */
export function needsPowerShim(context: TestContext): void {
  if (process.platform !== "linux") context.skip("power failures are simulated only on Linux");
  needs(context, "gcc");
}

export function needsMounts(context: TestContext): void {
  needs(context, "mount", "umount");
  const folder = mkdtempSync(join(tmpdir(), "rollcall-mount-"));
  try {
    execFileSync("mount", ["-t", "tmpfs", "tmpfs", folder], { stdio: "ignore" });
    execFileSync("umount", ["-l", folder], { stdio: "ignore" });
  } catch {
    context.skip("this user cannot mount a tmpfs");
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** A shallow clone and an unpacked archive lack the commits of earlier releases. */
export function needsCommits(context: TestContext, ...commits: readonly string[]): void {
  needs(context, "git");
  for (const commit of commits) {
    try {
      // In a container the checkout may belong to another user.
      const args = ["-c", "safe.directory=*", "cat-file", "-e", commit];
      execFileSync("git", args, { cwd: import.meta.dirname, stdio: "ignore" });
    } catch {
      lacksInstallable(
        context,
        `the git history lacks ${commit.slice(0, 7)}: clone it, or run \`git fetch --unshallow\``,
      );
    }
  }
}
