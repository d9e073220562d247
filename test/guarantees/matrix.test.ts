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
    .map((guarantee) => [driver.title, rows[guarantee].sentence, { protocol, driver, guarantee }] as const),
);

test.each(cells)("%s: %s", async (_title, _sentence, { protocol, driver, guarantee }) => {
  expect.hasAssertions();
  await rows[guarantee].check(driver as Parameters<Row["check"]>[0], protocol);
});
