/** Another version of Node, such as the oldest one that a package supports, or that of an earlier release. */

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";

const run = promisify(execFile);

/** Installs it into the folder `prefix`. Resolves with the path of the program. */
export async function nodeFromNpm(version: string, prefix: string): Promise<string> {
  const platform = `${process.platform}-${process.arch}`;
  const name = platform === "darwin-arm64" ? `node-bin-${platform}` : `node-${platform}`;
  const flags = ["--prefer-offline", "--no-audit", "--no-fund"];
  // Without what `npm run` has set for the checkout.
  const env = Object.fromEntries(Object.entries(process.env).filter(([key]) => !/^npm_/i.test(key)));
  await run("npm", ["install", "--prefix", prefix, ...flags, `${name}@${version}`], { env });
  const node = join(prefix, "node_modules", name, "bin/node");
  assert.equal((await run(node, ["--version"])).stdout, `v${version}\n`);
  return node;
}
