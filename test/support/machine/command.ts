/** Runs `rollcall COMMAND` as a process of its own. */

import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { compileCache } from "../clusters/member-process.ts";

const entryPoint = fileURLToPath(new URL("../../../src/cli/main.ts", import.meta.url));

export interface CommandResult {
  readonly status: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Resolves whatever the exit status is. Standard output is not a terminal. */
export function rollcall(
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<CommandResult> {
  return new Promise((resolve) => {
    const usual = { PATH: process.env["PATH"] ?? "", NODE_COMPILE_CACHE: compileCache };
    const options = { env: { ...usual, ...env }, timeout: 200_000 };
    const argv = [entryPoint, ...args];
    const child = execFile(process.execPath, argv, options, (_error, stdout, stderr) => {
      resolve({ status: child.exitCode ?? -1, stdout, stderr });
    });
  });
}
