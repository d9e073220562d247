/** Bugs that the model must find. `test/vitest.config.ts` plants the one that PLANTED_MUTANT names. */

import type { Mutant } from "../../simulation/mutants/mutant.ts";

export const clientBugs: readonly (Mutant & { readonly error: RegExp })[] = [
  {
    name: "a status counts as acknowledged when it is sent",
    file: "client/provider/reconciler.ts",
    find: `if (status !== undefined) listed.status = undefined;`,
    replace: `if (status !== undefined) listed.status = status;`,
    error: /the list has not converged/,
  },
  {
    name: "a leadership outlasts its cluster",
    file: "client/provider/election.ts",
    find: `if (cluster !== this.#cluster) return this.#end("the cluster was replaced");`,
    replace: `void cluster;`,
    error: /two processes lead/,
  },
];
