/**
 * The services, keys and paths that the clients of this member watch, in all protocols together. Each protocol limits
 * the names of one connection, but thousands of connections would still fill the heap. Get it with `core.shared`.
 */

import { RollcallError } from "../../base/lib/errors.ts";
import type { Core } from "../contract.ts";
import { Shares, type Holder } from "../overload/shares.ts";

/** What a watch needs beside its name: its places in the tables of its connection and of its protocol. */
const overheadBytes = 256;

export const tooManyNames =
  "This member's clients watch as many names as its memory allows. Ask another member.";

export class WatchedNames {
  readonly shares: Shares;

  constructor(core: Core) {
    this.shares = new Shares(core.limits.watch.namesBytesMax);
  }

  /** All or none of them. `instead`: names that are given back if these are taken. */
  take(holder: Holder, names: Iterable<string>, instead: Iterable<string> = []): boolean {
    return this.shares.take(holder, bytesOf(names) - bytesOf(instead));
  }

  /** The same, but throws `overloaded`. */
  mustTake(holder: Holder, names: Iterable<string>, instead: Iterable<string> = []): void {
    if (!this.take(holder, names, instead))
      throw new RollcallError("overloaded", tooManyNames, { retryAfterMs: 1_000 });
  }

  /** Once for each name that was taken, with the same holder. */
  giveBack(holder: Holder, names: Iterable<string>): void {
    this.shares.giveBack(holder, bytesOf(names));
  }
}

function bytesOf(names: Iterable<string>): number {
  let bytes = 0;
  for (const name of names) bytes += overheadBytes + name.length;
  return bytes;
}
