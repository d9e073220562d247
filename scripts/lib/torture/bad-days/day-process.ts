/** The process that plays one day, and sends its report to `run.ts`. Arguments: the day, and "on" or "off" for holds. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Json } from "../../../../src/api/types.ts";
import { Registry } from "../../../../src/client/registry.ts";
import { waitFor } from "../../../../test/support/wait-for.ts";
import { untilReady } from "../../bench/cluster.ts";
import { days } from "./days.ts";
import { startFleet } from "./fleet.ts";
import type { Report } from "./run.ts";
import { startSite } from "./site.ts";

/** The clients are watched for this long after all members are ready again, and also until all holds have ended. */
const aftermathMs = 35_000;
const recoveryMsMax = 150_000;
/** Enough for every consumer to learn what expired at the end of a hold. */
const deliveryMs = 5_000;

for (const event of ["SIGINT", "SIGTERM", "SIGHUP", "disconnect"]) process.once(event, () => process.exit(1));

const [name = "", holds] = process.argv.slice(2);
const day = days[name]!;
const site = await startSite();
const { members, token } = site;

async function ask<Body>(method: string, path: string): Promise<Body> {
  const response = await fetch(members[0]!.clientUrl + path, {
    method,
    headers: { authorization: `Bearer ${token}` },
    signal: AbortSignal.timeout(10_000),
  });
  if (!response.ok) throw new Error(`${method} ${path} failed: ${await response.text()}`);
  return (await response.json()) as Body;
}

if (holds === "off") await ask("POST", "/v1/holds/off");
const fleet = [
  ...startFleet(site, new Registry({ servers: members.map(({ clientUrl }) => clientUrl), token })),
];

async function untilCalm(): Promise<void> {
  const isCalm = async (): Promise<boolean> => {
    const incomplete = fleet.filter(([, { isComplete }]) => !isComplete).map(([title]) => title);
    if (incomplete.length > 0) throw new Error(`incomplete lists: ${incomplete.join(", ")}`);
    return (await ask<Json<"holds">>("GET", "/v1/holds")).holds.length === 0;
  };
  await waitFor(isCalm, { what: "complete lists, and no hold", withinMs: recoveryMsMax, everyMs: 1_000 });
}

// A hold from the start of the cluster would hide the day's losses.
await untilCalm();
const { leader } = await ask<{ readonly leader: string }>("GET", "/v1/cluster");
for (const [, losses] of fleet) losses.forgetGivenUp();
const end = await day.begin(site, {
  leader: members.find(({ id }) => id === leader)!,
  follower: members.find(({ id }) => id !== leader)!,
});
await sleep(day.seconds * 1_000);
await end();
const faultEndMs = performance.now();
await untilReady(members, recoveryMsMax);
await sleep(aftermathMs);
const isCalm = await untilCalm().then(
  () => true,
  () => false,
);
await sleep(deliveryMs);
await untilReady(members);

const report: Report = {
  outcomes: fleet.map(([protocol, losses]) => ({ protocol, ...losses.outcome(faultEndMs) })),
  isCalm,
  log: members.map(({ log }) => log).join(""),
};
process.send?.(report, () => process.exit(0));
