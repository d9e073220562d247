/** Another version of Node, for tests of the oldest one that a package supports. */

import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect } from "vitest";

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
  expect((await run(node, ["--version"])).stdout).toBe(`v${version}\n`);
  return node;
}
