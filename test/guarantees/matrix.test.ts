/** Every protocol against every guarantee. One protocol: `npm run unit -- guarantees/matrix -t "Nacos gRPC"`. */

import { describe, test } from "vitest";
import { allDrivers } from "./all-drivers.ts";
import type { Driver, Guarantee } from "./driver.ts";
import { lackOf, rows, type Row } from "./guarantees.ts";

const guarantees = Object.keys(rows) as Guarantee[];

/** Why a cell has no test; null if it has one. */
function reasonAgainst(driver: Driver, guarantee: Guarantee): string | null {
  const lacks = rows[guarantee].needs.map((ability) => lackOf(driver, ability));
  return driver.exceptions[guarantee] ?? lacks.find((reason) => reason !== null) ?? null;
}

for (const { protocol, driver } of allDrivers) {
  describe(driver.title, () => {
    for (const guarantee of guarantees.filter((one) => reasonAgainst(driver, one) === null))
      test(rows[guarantee].sentence, () =>
        rows[guarantee].check(driver as Parameters<Row["check"]>[0], protocol),
      );
  });
}
