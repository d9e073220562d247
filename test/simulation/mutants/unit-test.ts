/** Runs the unit test of a mutant with the bug planted. `test/vitest.config.ts` replaces the text. */

import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import type { Mutant } from "./mutant.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));

/** Whether a test fails because of the bug. Without the bug they pass, as every run of the unit tests shows. */
export function unitTestFinds({ name, unitTest = "" }: Mutant): boolean {
  const { stdout } = spawnSync("npm", ["run", "unit", "--", unitTest], {
    cwd: root,
    encoding: "utf8",
    env: { ...process.env, NO_COLOR: "1", PLANTED_MUTANT: name, TEST_REPORT: undefined },
  });
  return /Tests +\d+ failed/.test(stdout);
}
