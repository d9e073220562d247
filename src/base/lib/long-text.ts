/** Text that is made in steps, such as the JSON of a long list. */

import { itemsPerStep } from "./steps.ts";

/** The parts in order. Each is a step, and undefined is a step that has no text. */
export type LongText = Iterable<string | undefined>;

/** In `jsonText` this becomes an object. Pairs that are undefined are left out. */
export class JsonPairs {
  readonly pairs: Iterable<readonly [name: string, value: unknown] | undefined>;

  constructor(pairs: JsonPairs["pairs"]) {
    this.pairs = pairs;
  }
}

/**
 * Like `JSON.stringify`, but an iterator becomes an array, of which only a few items exist at a time: write
 * `items.values().map(toJson)`. Its items must be plain JSON. To leave one out, map it to undefined, because `filter`
 * would skip any number of items in one step.
 */
export function* jsonText(value: unknown): LongText {
  if (value instanceof Iterator) yield* within("[", jsonItems(value), "]");
  else if (value instanceof JsonPairs) yield* within("{", inBatches(value.pairs, pairsText), "}");
  else if (Array.isArray(value)) yield* within("[", withCommas(value.values().map(jsonText)), "]");
  else if (typeof value !== "object" || value === null || hasOwnJson(value)) yield JSON.stringify(value);
  else {
    const fields = Object.entries(value).filter(([, field]) => field !== undefined);
    const texts = fields.map(([name, field]) => within(`${JSON.stringify(name)}:`, jsonText(field), ""));
    yield* within("{", withCommas(texts), "}");
  }
}

function hasOwnJson(value: object): boolean {
  return "toJSON" in value && typeof value.toJSON === "function";
}

/** The inside of a JSON array, without the items that are undefined. */
export function jsonItems(items: Iterable<unknown>): LongText {
  return inBatches(items, (batch) => JSON.stringify(batch).slice(1, -1));
}

function pairsText(pairs: readonly (readonly [string, unknown])[]): string {
  return pairs.map(([name, value]) => `${JSON.stringify(name)}:${JSON.stringify(value)}`).join(",");
}

function* inBatches<Item>(items: Iterable<Item | undefined>, write: (batch: Item[]) => string): LongText {
  const batch: Item[] = [];
  let [count, written] = [0, 0];
  const take = (): string =>
    batch.length === 0 ? "" : (written++ === 0 ? "" : ",") + write(batch.splice(0));
  for (const item of items) {
    if (item !== undefined) batch.push(item);
    if ((count += 1) % itemsPerStep === 0) yield take();
  }
  yield take();
}

/** With a comma between those that are not empty. */
export function* withCommas(texts: Iterable<LongText>): LongText {
  let hasAny = false;
  for (const text of texts) {
    let needsComma: boolean = hasAny;
    for (const part of text) {
      yield part && needsComma ? `,${part}` : part;
      if (part) [needsComma, hasAny] = [false, true];
    }
    yield;
  }
}

/** Its first step includes that of `text`, which may read the state there. */
export function* within(before: string, text: LongText, after: string): LongText {
  let head = before;
  for (const part of text) {
    yield head + (part ?? "");
    head = "";
  }
  yield head + after;
}
