/** `rollcall dev --from` on a free port. It ends with the test. */

import { freePortRun } from "../machine/free-ports.ts";
import { ShellProcess } from "../machine/shell-process.ts";

/** `variables`: such as `A=1 B=2`. */
export async function servedBackup(file: string, variables = "") {
  const base = await freePortRun([1]);
  const terminal = new ShellProcess(`env ${variables} ./scripts/rollcall dev --from ${file} --port ${base}`);
  await terminal.printed("Ctrl-C stops it");
  const token = /The token: +(\S+)/.exec(terminal.output)![1]!;
  return { url: `http://127.0.0.1:${base + 1}`, token, terminal };
}
