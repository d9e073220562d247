/** Sums up the sides and flows of a link as the report that it registers. */

import type { KeysDirection, LinkReport } from "../api/diagnosis/links.ts";
import { compareText, joinNames } from "../base/lib/names.ts";
import { cut, fitted, leftIn, remainsFrom, sampleOf } from "./remains.ts";
import type { Wiring } from "./wiring.ts";

/** `epochOf` turns a time of the link's clock into milliseconds since 1970. */
export function reportOf(
  wiring: Wiring,
  { keysDirection, missingRights }: { keysDirection: KeysDirection; missingRights: readonly string[] | null },
  epochOf: (time: number) => number,
): LinkReport {
  const flows = wiring.flows(keysDirection);
  const failures = [
    ...wiring.sides.map(({ side, listing, wasTried }) => ({
      name: `Reading ${side.name}`,
      failure: wasTried ? listing.outage : null,
    })),
    ...flows.map(({ name, failure }) => ({ name: `Writing ${name}`, failure })),
  ].flatMap(({ name, failure }) =>
    failure ? [{ name, since: epochOf(failure.since), reason: cut(failure.reason) }] : [],
  );
  const plans = flows.flatMap(({ lastPlan }) => lastPlan ?? []);
  const notes = [
    ...plans.flatMap(({ skipped }) => skipped),
    ...plans.flatMap(({ held }) =>
      held.map(({ id }) => ({ id, why: "kept, although its original is missing" })),
    ),
    ...plans.flatMap(({ incomplete }) => incomplete),
  ];
  const counts = flows.map(({ name, lastPlan: plan }) => ({
    name,
    copies: plan?.copies.length ?? 0,
    pending: plan?.pending ?? null,
    held: plan?.held.length ?? 0,
    skipped: plan?.skipped.length ?? 0,
  }));
  const { old, homeKeys } = wiring;
  const isMove = old.instances !== null || old.keys !== null;
  const left = leftIn(wiring, ({ id }) => homeKeys?.listing.entries?.has(id) !== false);
  const foreign = foreignCopiesIn(wiring);
  return fitted((itemsMax) => ({
    failures,
    flows: counts,
    notes: sampleOf(notes, itemsMax, ({ id, why }) => ({ id: cut(id), why: cut(why) })),
    left: isMove
      ? {
          ...remainsFrom(left, itemsMax),
          keysDirection: flows.some(({ name }) => name.startsWith("keys ")) ? keysDirection : null,
        }
      : null,
    missingRights: missingRights?.slice(0, Math.max(1, itemsMax)).map(cut) ?? null,
    foreign: sampleOf(foreign, itemsMax, ([mark, service]) => [cut(mark), cut(service)] as const),
  }));
}

/** They may be left by a link that was renamed, or by a cluster that is gone. In Consul they never expire. */
function foreignCopiesIn({ old }: Wiring): readonly (readonly [mark: string, service: string])[] {
  const found = new Map<string, readonly [string, string]>();
  for (const { owner, mark = "", value } of old.instances?.listing.entries?.values() ?? [])
    if (owner === "another link") found.set(joinNames(mark, value.service), [mark, value.service]);
  return [...found].sort(([left], [right]) => compareText(left, right)).map(([, pair]) => pair);
}
