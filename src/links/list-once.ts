/** Reads sides once, for what a link does on demand. */

import { clock, sleep } from "../client/lib/clock.ts";
import { LinkError } from "./link-error.ts";
import { untilFirstEnds } from "./tasks.ts";
import type { Wiring } from "./wiring.ts";

/** Follows these sides, and runs `work` once all are listed anew. Rejects if one fails before. */
export async function whenListed<Result>(
  sides: Readonly<Wiring["sides"]>,
  signal: AbortSignal,
  work: () => Promise<Result>,
): Promise<Result> {
  let result!: Result;
  for (const { listing } of sides) listing.failed("not read yet", clock.now());
  const workWhenListed = async (over: AbortSignal): Promise<void> => {
    let givenUpAt = Number.POSITIVE_INFINITY;
    for (; sides.some(({ listing }) => listing.outage !== null); await sleep(clock, 20, over)) {
      const failed = sides.find(({ hasFailed }) => hasFailed);
      if (failed === undefined) continue;
      // The next attempts go through the other hosts of a URL.
      givenUpAt = Math.min(givenUpAt, clock.now() + 5_000);
      if (clock.now() > givenUpAt)
        throw new LinkError(`${failed.side.name} cannot be read: ${failed.listing.outage?.reason}`);
    }
    result = await work();
  };
  await untilFirstEnds(signal, [
    workWhenListed,
    ...sides.map((side) => (over: AbortSignal) => side.follow(over)),
  ]);
  return result;
}
