/** Plants each bug of `bugs.ts`, and runs its row. Without the bug the row passes, as the unit tests show. */

import { expect, test } from "vitest";
import { runPlanted } from "../simulation/mutants/unit-test.ts";
import { bugs } from "./bugs.ts";
import { rows } from "./guarantees.ts";
import { readRows } from "./read-rows.ts";

const allRows = { ...rows, ...readRows };

test.concurrent.each(Object.keys(bugs) as (keyof typeof bugs)[])(
  "the row %s catches its bug",
  async (row) => {
    const { name, caughtBy, error } = bugs[row];
    const title = `^${caughtBy}: ${allRows[row].sentence}`;
    const { failures, output } = await runPlanted(name, error, [
      `guarantees/${row in rows ? "matrix" : "reads"}.test`,
      "-t",
      title,
    ]);
    expect(failures, output).toMatch(error);
  },
);
