/** Every protocol against every guarantee. One protocol: `npm run unit -- guarantees/matrix -t "Nacos gRPC"`. */

import { expect, test } from "vitest";
import { allDrivers } from "./all-drivers.ts";
import type { Driver, Guarantee } from "./driver.ts";
import { lackOf, rows, type Row } from "./guarantees.ts";

const guarantees = Object.keys(rows) as Guarantee[];

/** Why a cell has no test; null if it has one. */
function reasonAgainst(driver: Driver, guarantee: Guarantee): string | null {
  const lacks = rows[guarantee].needs.map((ability) => lackOf(driver, ability));
  return driver.exceptions[guarantee] ?? lacks.find((reason) => reason !== null) ?? null;
}

const cells = allDrivers.flatMap(({ protocol, driver }) =>
  guarantees
    .filter((guarantee) => reasonAgainst(driver, guarantee) === null)
    .flatMap((guarantee) =>
      (rows[guarantee].cases?.(driver) ?? [""]).map((oneCase) => {
        const title = `${driver.title}: ${rows[guarantee].sentence}${oneCase && `: ${oneCase}`}`;
        return [title, { protocol, driver, guarantee, oneCase }] as const;
      }),
    ),
);

test("the page of exceptions has every cell without a test, and its reason", async () => {
  const sections = allDrivers.map(({ driver }) => {
    const untested = guarantees.filter((guarantee) => reasonAgainst(driver, guarantee) !== null);
    const byReason = Map.groupBy(untested, (guarantee) => reasonAgainst(driver, guarantee));
    const lines = [...byReason].map(
      ([reason, names]) => `| ${reason} | ${names.map((name) => `\`${name}\``).join(", ")} |`,
    );
    const table = ["| Reason | Rows that do not apply |", "|---|---|", ...lines].join("\n");
    return `## ${driver.title}\n\n${lines.length === 0 ? "None." : table}\n`;
  });
  const head = `# Exceptions to the guarantees

[\`matrix.test.ts\`](matrix.test.ts) runs every row of [\`guarantees.ts\`](guarantees.ts) with every driver in
[\`drivers/\`](drivers), except for the cells below. \`npm run unit -- guarantees/matrix --update\` writes this page.
`;
  await expect([head, ...sections].join("\n")).toMatchFileSnapshot("exceptions.md");
});

test.for(cells)("%s (long)", async ([, { protocol, driver, guarantee, oneCase }]) => {
  expect.hasAssertions();
  await rows[guarantee].check(driver as Parameters<Row["check"]>[0], protocol, oneCase);
});
