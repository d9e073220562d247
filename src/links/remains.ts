/** What the lists of an old registry hold that would be lost if it were switched off. No I/O. */

import type { Remains } from "../api/diagnosis/links.ts";
import { compareText } from "../base/lib/names.ts";
import { foldersIn } from "./key-comparison.ts";
import type { Key } from "./keys.ts";
import type { Entry } from "./side.ts";
import type { Wiring } from "./wiring.ts";

/** `Remains` with whole lists. */
export interface Left {
  /** The service of each provider. */
  readonly providers: readonly string[];
  readonly leased: readonly string[];
  readonly readers: readonly string[];
  readonly uncopied: readonly string[];
}

export const nothingLeft: Left = { providers: [], leased: [], readers: [], uncopied: [] };

/** Dubbo's consumers announce themselves beside the providers. They can move one by one. */
const dubboConsumer = /\/consumers\/[^/]+$/;

/** Filters do not count here. `isKept`: whether a persistent key of the old registry would outlast it. */
export function leftIn({ old: { instances, keys } }: Wiring, isKept: (key: Entry<Key>) => boolean): Left {
  const left = {
    providers: [] as string[],
    leased: [] as string[],
    readers: [] as string[],
    uncopied: [] as string[],
  };
  for (const { owner, value } of instances?.listing.entries?.values() ?? [])
    if (owner === "original") left.providers.push(value.service);
  let folders: ReadonlySet<string> | undefined;
  const isFolder = (name: string): boolean => (folders ??= foldersIn(keys!.listing.entries!)).has(name);
  for (const entry of keys?.listing.entries?.values() ?? []) {
    if (entry.owner !== "original") continue;
    const { name, provider, isLeased } = entry.value;
    if (provider !== null) left.providers.push(provider.service);
    else if (isLeased) (dubboConsumer.test(name) ? left.readers : left.leased).push(name);
    else if (!isKept(entry) && !isFolder(name)) left.uncopied.push(name);
  }
  return left;
}

export function together(parts: readonly Left[]): Left {
  const all = (field: keyof Left): string[] => parts.flatMap((part) => part[field]);
  return {
    providers: all("providers"),
    leased: all("leased"),
    readers: all("readers"),
    uncopied: all("uncopied"),
  };
}

/** A value of metadata can hold 16,384. */
const reportCharsMax = 16_000;
const textCharsMax = 300;

export function cut(text: string): string {
  return text.length <= textCharsMax ? text : `${text.slice(0, textCharsMax - 3).toWellFormed()}...`;
}

export function sampleOf<Item>(items: readonly Item[], itemsMax: number, shorten: (item: Item) => Item) {
  return { total: items.length, items: items.slice(0, itemsMax).map(shorten) };
}

/** The result with the longest lists that fits into a value of metadata. */
export function fitted<Result>(make: (itemsMax: number) => Result): Result {
  for (let itemsMax = 64; ; itemsMax >>= 1) {
    const result = make(itemsMax);
    if (itemsMax === 0 || JSON.stringify(result).length <= reportCharsMax) return result;
  }
}

export function remainsFrom({ providers, leased, readers, uncopied }: Left, itemsMax: number): Remains {
  const services = [...Map.groupBy(providers, (service) => service)]
    .map(([service, all]) => [service, all.length] as const)
    .sort(([left], [right]) => compareText(left, right));
  const names = (all: readonly string[]) => sampleOf(all.toSorted(compareText), itemsMax, cut);
  return {
    providers: providers.length,
    services: sampleOf(services, itemsMax, ([name, count]) => [cut(name), count] as const),
    leased: names(leased),
    readers: names(readers),
    uncopied: names(uncopied),
  };
}
