/** Runs unit tests with a bug planted. `test/vitest.config.ts` replaces the text. */

import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import type { Mutant } from "./mutant.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));

/** `isFound`: whether a test fails. Without the bug they pass, as every run of the unit tests shows. */
export function runPlanted(
  name: string,
  args: readonly string[],
): { readonly isFound: boolean; readonly output: string } {
  const { stdout, stderr } = spawnSync("npm", ["run", "unit", "--", ...args], {
    cwd: root,
    encoding: "utf8",
    env: {
      ...process.env,
      NO_COLOR: "1",
      FORCE_COLOR: undefined,
      PLANTED_MUTANT: name,
      TEST_REPORT: undefined,
    },
  });
  return { isFound: /Tests +\d+ failed/.test(stdout), output: stdout + stderr };
}

export function unitTestFinds({ name, unitTest = "" }: Mutant): boolean {
  return runPlanted(name, [unitTest]).isFound;
}
