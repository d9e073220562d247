/** Reads sides once, for what a link does on demand. */

import { clock, sleep } from "../client/lib/clock.ts";
import { LinkError } from "./link-error.ts";
import { untilFirstEnds } from "./tasks.ts";
import type { Wiring } from "./wiring.ts";

/** Follows these sides, and runs `work` once all are listed. Rejects if one fails before. */
export async function whenListed(
  sides: Readonly<Wiring["sides"]>,
  signal: AbortSignal,
  work: () => Promise<void>,
): Promise<void> {
  const workWhenListed = async (over: AbortSignal): Promise<void> => {
    let givenUpAt = Number.POSITIVE_INFINITY;
    for (; sides.some(({ listing }) => listing.outage !== null); await sleep(clock, 20, over)) {
      const failed = sides.find(({ listing, wasTried }) => wasTried && listing.outage !== null);
      if (failed === undefined) continue;
      // The next attempts go through the other hosts of a URL.
      givenUpAt = Math.min(givenUpAt, clock.now() + 5_000);
      if (clock.now() > givenUpAt)
        throw new LinkError(`${failed.side.name} cannot be read: ${failed.listing.outage?.reason}`);
    }
    await work();
  };
  await untilFirstEnds(signal, [
    workWhenListed,
    ...sides.map((side) => (over: AbortSignal) => side.follow(over)),
  ]);
}
