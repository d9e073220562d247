/**
 * What a test needs from the machine. Without it the test ends there, and the result lists it as "not run". With
 * `./scripts/test --all` the test fails instead, if the missing thing can be installed. In CI it also fails without
 * a feature of Linux.
 */

import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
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

/** For features of Linux, and rights. `.ci/run` sets the variable. */
function lacksFeature({ skip }: TestContext, reason: string): void {
  if (process.env["LINUX_TESTS_MUST_RUN"] === undefined) skip(reason);
  else throw new Error(`CI must run this test, but ${reason}`);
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
export function needsLinux(context: TestContext, what: string): void {
  if (process.platform !== "linux") lacksFeature(context, `only Linux ${what}`);
}

/** Linux has all of 127.0.0.0/8. By default, macOS has only 127.0.0.1. */
export async function needsSecondLoopback(context: TestContext): Promise<void> {
  const server = createServer().listen(0, "127.0.0.2");
  try {
    await once(server, "listening");
  } catch {
    lacksFeature(context, "this machine lacks 127.0.0.2, which Linux has");
  } finally {
    server.close();
  }
}

/** Resolves with the address at which other machines would reach this one. */
export async function needsOwnAddress({ skip }: TestContext): Promise<string> {
  const host = await ownAddress([]);
  return host === "127.0.0.1" ? skip("this machine has only loopback") : host;
}

/** Power failures are simulated by a C library that Linux loads into the process. */
export function needsPowerShim(context: TestContext): void {
  needsLinux(context, "loads the library that simulates power failures");
  needs(context, "gcc");
}

/** `script` provides the terminal. */
export function needsTerminal(context: TestContext): void {
  needsLinux(context, "has `script -c`");
  needs(context, "script");
}

export function needsMounts(context: TestContext): void {
  needsLinux(context, "mounts a tmpfs of a given size");
  needs(context, "mount", "umount");
  const folder = mkdtempSync(join(tmpdir(), "rollcall-mount-"));
  try {
    execFileSync("mount", ["-t", "tmpfs", "tmpfs", folder], { stdio: "ignore" });
    execFileSync("umount", ["-l", folder], { stdio: "ignore" });
  } catch {
    lacksFeature(context, "this user cannot mount a tmpfs");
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
