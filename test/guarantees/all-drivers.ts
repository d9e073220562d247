/** The drivers of our API and of every gateway. Loading fails if a gateway has none. */

import { gateways } from "../../src/base/config/gateways.ts";
import type { Driver } from "./driver.ts";
import type { Protocol } from "./world.ts";

const protocols: readonly Protocol[] = ["native", ...gateways.map(({ name }) => name)];

async function driversOf(protocol: Protocol): Promise<readonly { protocol: Protocol; driver: Driver }[]> {
  const { drivers } = (await import(`./drivers/${protocol}.ts`)) as { readonly drivers: readonly Driver[] };
  if (drivers.length === 0) throw new Error(`drivers/${protocol}.ts has no driver`);
  return drivers.map((driver) => ({ protocol, driver }));
}

export const allDrivers = (await Promise.all(protocols.map(driversOf))).flat();
