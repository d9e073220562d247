/**
 * What only one protocol knows about an instance is metadata under that protocol's prefix, such as
 * `rollcall.eureka.asgName`, one plain text for each field. Any client of the HTTP API can write these keys, so readers
 * must not trust the values.
 */

import { isReserved } from "../../base/lib/reserved.ts";
import type { Declaration } from "../../state/registry/model.ts";

type Pairs = Declaration["metadata"];

/** The pairs whose keys begin with the prefix, without it. */
export function pairsUnder(prefix: string, metadata: Pairs): Pairs {
  return metadata
    .filter(([key]) => key.startsWith(prefix))
    .map(([key, value]) => [key.slice(prefix.length), value]);
}

/** The inverse of `pairsUnder`. */
export function withPrefix(prefix: string, pairs: Pairs): Pairs {
  return pairs.map(([key, value]) => [prefix + key, value]);
}

/**
 * A client's own metadata. Keys that mean something to Rollcall, or that are among `taken`, move under the prefix. So
 * they have no effect, and the client still reads them back.
 */
export function withReservedKeysMoved(prefix: string, given: Pairs, taken: readonly string[] = []): Pairs {
  return given.map(([key, value]) => [isReserved(key) || taken.includes(key) ? prefix + key : key, value]);
}
