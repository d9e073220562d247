/** Sums up the sides and flows of a link as the report that it registers. */

import type { KeysDirection, LinkReport, Sample } from "../api/diagnosis/links.ts";
import { compareText } from "../base/lib/names.ts";
import type { Wiring } from "./wiring.ts";

/** A value of metadata can hold 16,384. */
const reportCharsMax = 16_000;
const textCharsMax = 300;

/** `epochOf` turns a time of the link's clock into milliseconds since 1970. */
export function reportOf(
  wiring: Wiring,
  keysDirection: KeysDirection,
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
  const left = leftIn(wiring);
  for (let itemsMax = 64; ; itemsMax >>= 1) {
    const sample = <Item>(items: readonly Item[], shorten: (item: Item) => Item): Sample<Item> => ({
      total: items.length,
      items: items.slice(0, itemsMax).map(shorten),
    });
    const report = {
      failures,
      flows: counts,
      notes: sample(notes, ({ id, why }) => ({ id: cut(id), why: cut(why) })),
      left: left && {
        providers: left.services.reduce((sum, [, providers]) => sum + providers, 0),
        services: sample(left.services, ([name, providers]) => [cut(name), providers] as const),
        leased: sample(left.leased, cut),
        uncopied: sample(left.uncopied, cut),
        keysDirection: flows.some(({ name }) => name.startsWith("keys ")) ? keysDirection : null,
      },
    };
    if (itemsMax === 0 || JSON.stringify(report).length <= reportCharsMax) return report;
  }
}

/** Filters do not count here: whatever is left there is lost when the registry is switched off. */
function leftIn({ old: { instances, keys }, homeKeys }: Wiring) {
  if (instances === null && keys === null) return null;
  const providers = new Map<string, number>();
  const count = (service: string): void => void providers.set(service, (providers.get(service) ?? 0) + 1);
  const leased: string[] = [];
  const uncopied: string[] = [];
  for (const { owner, value } of instances?.listing.entries?.values() ?? [])
    if (owner === "original") count(value.service);
  for (const { owner, value } of keys?.listing.entries?.values() ?? []) {
    if (owner !== "original") continue;
    if (value.provider !== null) count(value.provider.service);
    else if (value.isLeased) leased.push(value.name);
    else if (value.isBareNode !== true && homeKeys?.listing.entries?.has(value.name) === false)
      uncopied.push(value.name);
  }
  const services: (readonly [string, number])[] = [...providers].sort(([left], [right]) =>
    compareText(left, right),
  );
  return { services, leased: leased.sort(compareText), uncopied: uncopied.sort(compareText) };
}

function cut(text: string): string {
  return text.length <= textCharsMax ? text : `${text.slice(0, textCharsMax - 3).toWellFormed()}...`;
}
