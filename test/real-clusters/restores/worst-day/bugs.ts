/** The bug that `worst-day.test.ts` must catch. When you change its text in `src/`, change it here too. */

import type { Mutant } from "../../../simulation/mutants/mutant.ts";

export const sessionsGoOn: Mutant = {
  name: "sessions go on after a restore",
  file: "state/machine/restore.ts",
  find: "machine.endSessions();",
  replace: "",
};
