/** Runs unit tests with a bug planted. `test/vitest.config.ts` replaces the text. */

import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import type { Mutant } from "./mutant.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));

/**
 * Ends early if a message matches `error`. `failures`: the message and the difference of each failure, without the
 * source lines that the output quotes. Without the bug the tests pass, as every run of the unit tests shows.
 */
export async function runPlanted(
  name: string,
  error: RegExp,
  args: readonly string[],
): Promise<{ readonly failures: string; readonly output: string }> {
  const env = {
    ...process.env,
    NO_COLOR: "1",
    FORCE_COLOR: undefined,
    PLANTED_MUTANT: name,
    PLANTED_ERROR: error.source,
    TEST_REPORT: undefined,
  };
  const output = await new Promise<string>((resolve) => {
    const done = (_error: unknown, stdout: string, stderr: string): void => resolve(stdout + stderr);
    execFile("npm", ["run", "unit", "--", ...args], { cwd: root, env }, done).stdin?.end();
  });
  // Vitest lists all tests with the same error above that error. Skip their names, which could match `error`.
  const failures = [...output.matchAll(/^(?: FAIL .* > .*\n)+([^]*?)^(?: ❯ |⎯)/gm)].map(([, text]) => text);
  // A property reports the failed assertion as its cause.
  const causes = output.match(/^Caused by: .*\n/gm) ?? [];
  return { failures: [...failures, ...causes].join(""), output };
}

export async function unitTestFinds({ name, unitTest }: Mutant): Promise<boolean> {
  if (unitTest === undefined) return false;
  const { file, only, error } = unitTest;
  return error.test(
    (await runPlanted(name, error, only === undefined ? [file] : [file, "-t", only])).failures,
  );
}
