/** Builds the console before test files run side by side. Two builds at once would empty each other's folder. */

import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";

export function setup(): void {
  execFileSync(fileURLToPath(new URL("../../scripts/build-console", import.meta.url)));
}
