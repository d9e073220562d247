/**
 * An earlier release, from the history of the repository, with the dependencies of its own lock file. So its
 * members, its command line and its client library run beside those of today.
 */

import { execFile } from "node:child_process";
import { existsSync, mkdirSync, mkdtempDisposableSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { homedir, tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { nodeFromNpm } from "../support/machine/node-from-npm.ts";
import commits from "./releases.json" with { type: "json" };

/** The commit of each release, oldest first. `./scripts/release` adds to them. The first three are all called 0.1.0. */
export const releases = commits;
export type ReleaseName = keyof typeof releases;
export const releaseNames = Object.keys(releases) as readonly ReleaseName[];

/** The only release from which a rolling upgrade starts. It moves when the work on the next release begins. */
export const previousRelease: ReleaseName = "1.4.0";

const root = fileURLToPath(new URL("../..", import.meta.url));

/** Not in node_modules, where Node refuses to run TypeScript. */
const installed = join(process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache"), "rollcall", "releases");

/** The Node of the archives up to 1.4.0. Their members run on it, as they do for users. `unpackRelease` installs it. */
const earlierNode = join(installed, "node-24");

/** The Node for the `program` of a release. */
export function nodeOf(program: string): string {
  const upTo = releaseNames.slice(0, releaseNames.indexOf("1.4.0") + 1);
  return upTo.some((name) => program.includes(releases[name])) ? earlierNode : process.execPath;
}

export interface Release {
  readonly folder: string;
  /** The main file of its command line. */
  readonly program: string;
  /** The main file of its client library. */
  readonly client: string;
}

function run(command: string, cwd: string): Promise<unknown> {
  return promisify(execFile)("bash", ["-c", `set -o pipefail; ${command}`], { cwd });
}

/** Returns a new folder with the sources, and without dependencies. Needs git. */
export async function unpackSources(commit: string, parent = tmpdir()): Promise<string> {
  const folder = mkdtempSync(join(parent, "rollcall-release-"));
  // In a container the checkout may belong to another user.
  const git = "git -c safe.directory='*'";
  await run(`${git} cat-file -e ${commit}`, root).catch(() => {
    throw new Error(
      `the history of this clone ends before this release; run \`git fetch --unshallow\` (${commit})`,
    );
  });
  await run(
    `${git} archive ${commit} package.json package-lock.json scripts/node src | tar x -C ${folder}`,
    root,
  );
  return folder;
}

/** The first call for a commit needs git and npm, and takes some seconds. All tests and later runs share the result. */
export async function unpackRelease(commit: string): Promise<Release> {
  const folder = join(installed, commit);
  if (!existsSync(folder)) await install(commit, folder);
  if (!existsSync(earlierNode)) await installEarlierNode();
  return {
    folder,
    program: join(folder, "src/cli/main.ts"),
    client: join(folder, "src/client/registry.ts"),
  };
}

async function install(commit: string, folder: string): Promise<void> {
  mkdirSync(installed, { recursive: true });
  const unfinished = await unpackSources(commit, installed);
  // A release that bundles its libraries has them in devDependencies. The optional packages are binaries of tools.
  const isUnbundled = [releases.first, releases.second, releases.third].includes(commit);
  const packages = isUnbundled ? "--omit=dev" : "--include=dev --omit=optional";
  try {
    await run(
      `npm ci ${packages} --workspaces=false --ignore-scripts --no-audit --no-fund --prefer-offline`,
      unfinished,
    );
    renameSync(unfinished, folder);
  } catch (error) {
    // Another test file may have installed it meanwhile.
    if (!existsSync(folder)) throw error;
  } finally {
    rmSync(unfinished, { recursive: true, force: true });
  }
}

async function installEarlierNode(): Promise<void> {
  using unfinished = mkdtempDisposableSync(join(installed, "rollcall-node-"));
  renameSync(await nodeFromNpm("24.18.1", unfinished.path), earlierNode);
}
