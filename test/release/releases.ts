/**
 * An earlier release, from the history of the repository, with the dependencies of its own lock file. So its
 * members, its command line and its client library run beside those of today.
 */

import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

export const releases = {
  first: "4a5cbc3710f4899692347c624acd9b4326123066",
  second: "e047a1e8361c1fa1f2841d5362660d441202cd72",
  last: "b311610cbafa28616b2f2e89d361e3287d22c5c3",
} as const;

const root = fileURLToPath(new URL("../..", import.meta.url));

export interface Release {
  /** The main file of its command line. */
  readonly program: string;
  /** The main file of its client library. */
  readonly client: string;
  readonly remove: () => void;
}

/** Needs git and npm, and takes some seconds. */
export async function unpackRelease(commit: string): Promise<Release> {
  const folder = mkdtempSync(join(tmpdir(), "rollcall-release-"));
  const run = (command: string, cwd: string): Promise<unknown> =>
    promisify(execFile)("bash", ["-c", `set -o pipefail; ${command}`], { cwd });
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
  await run(
    "npm ci --omit=dev --workspaces=false --ignore-scripts --no-audit --no-fund --prefer-offline",
    folder,
  );
  return {
    program: join(folder, "src/cli/main.ts"),
    client: join(folder, "src/client/registry.ts"),
    remove: () => rmSync(folder, { recursive: true, force: true }),
  };
}
